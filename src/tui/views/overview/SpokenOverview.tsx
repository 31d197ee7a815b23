import { useMemo, type ReactNode } from 'react';
import { scheduleStateText } from '../../../core/backup/backup-views.js';
import { healingText } from '../../../core/rebalance/healing-view.js';
import { jobOf } from '../../../core/rebalance/topology-plan.js';
import { countByWord, shownWord, type NodeView } from '../../../core/views/node-views.js';
import type { AlertView } from '../../../core/views/status-views.js';
import { countOf } from '../../../stdx/wording.js';
import { failureCause } from '../../../wording/failure-text.js';
import { cleanupsText } from '../../../wording/cleanup-job.js';
import { changesText, waitingText } from '../../../wording/plan-text.js';
import { operationsVerdict } from '../../../wording/verdict.js';
import { pasted } from '../../text/advice.js';
import { Text } from '../../widgets/Text.js';
import type { StateProps, ViewProps } from '../view.js';
import { alertText } from './Alerts.js';

const MAX_ALERTS = 8;
/** An alert's message counts seconds, so it is renewed only this often while the alerts stay the same. */
const RENEW_MS = 60_000;

/**
 * The overview for a screen reader, in sentences. It leaves out rates and latencies, because each
 * change would have the reader start again.
 */
export function SpokenOverview(
  props: ViewProps & { readonly selected: NodeView | undefined },
): ReactNode {
  const { state, tick, selected } = props;
  const { status } = tick;
  const { nodes, ranges, plan, staged, backup, healing, failures, rejections } = status;
  const cleanups = cleanupsText(nodes);
  const topics = status.alerts.map(({ code, node }) => [code, node]).join();
  const alerts = useMemo(() => status.alerts, [topics, Math.floor(status.atMs / RENEW_MS)]);
  const states = countByWord(nodes).map(([word, count]) => `${count} ${word}`);
  const verdict = operationsVerdict(status);
  return (
    <>
      {failures && <Text>Requests fail {failureCause(failures)}.</Text>}
      {rejections && <Text>Requests are rejected {failureCause(rejections)}.</Text>}
      <Text>
        It has {countOf(nodes.length, 'node')}: {states.join(', ')}.
      </Text>
      <Text>
        Of {ranges.total} ranges, {ranges.full} have all replicas, {ranges.degraded} miss a replica,
        and {ranges.noQuorum} have no quorum.
      </Text>
      {ranges.readOnly > 0 && <Text>{ranges.readOnly} ranges refuse writes.</Text>}
      {verdict.role !== 'ok' && <Text>Requests are affected: {verdict.text}.</Text>}
      {plan && (
        <Text>
          Plan {jobOf(plan)} is {plan.paused ? 'paused' : 'running'}: {changesText(plan.changes)}.
        </Text>
      )}
      {staged.length > 0 && <Text>{waitingText(staged)}.</Text>}
      {cleanups !== undefined && <Text>Cleanup: {cleanups}.</Text>}
      {backup && <Text>Backup: {scheduleStateText(backup, status.atMs)}.</Text>}
      {healing && <Text>{healingText(healing)}.</Text>}
      <Text>
        There {alerts.length === 1 ? 'is' : 'are'}{' '}
        {alerts.length === 0 ? 'no alerts' : countOf(alerts.length, 'alert')}.
      </Text>
      {alerts.slice(0, MAX_ALERTS).map((alert, at) => (
        <SpokenAlert key={at} state={state} alert={alert} />
      ))}
      {selected && (
        <Text>
          The selected node is {selected.name}, which is {shownWord(selected)}.
        </Text>
      )}
    </>
  );
}

function SpokenAlert({ state, alert }: StateProps & { readonly alert: AlertView }): ReactNode {
  const [command] = alert.hints;
  return (
    <Text>
      {alert.severity === 'bad' ? 'Problem' : 'Warning'}: {alertText(alert)}.
      {command !== undefined && ` Try: ${pasted(command, state)}`}
    </Text>
  );
}
