import { Box, useIsScreenReaderEnabled } from 'ink';
import type { ReactNode } from 'react';
import { scheduleStateText } from '../../../core/backup/backup-views.js';
import { healingText } from '../../../core/rebalance/healing-view.js';
import { hintsByTarget } from '../../../core/views/hint-backlog.js';
import type { NodeView } from '../../../core/views/node-views.js';
import type { AlertView, StatusView } from '../../../core/views/status-views.js';
import { usageTexts } from '../../../core/views/usage-views.js';
import { textWidth } from '../../../host/text-width.js';
import { cleanupsText } from '../../../wording/cleanup-job.js';
import { failureLines } from '../../../wording/failure-text.js';
import { trendOf } from '../../state/history.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { isChanging } from '../../state/planned.js';
import { overviewRows, shownEvents } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { clean, span, type Span } from '../../text/span.js';
import { wrap } from '../../text/wrap.js';
import { Line, Paragraph } from '../../widgets/Boxes.js';
import { EventList } from '../../widgets/EventList.js';
import { Table } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { nodeMark } from '../node-state.js';
import { PlanLine } from '../PlanLine.js';
import { EntryPoints, hasEntryPoints } from '../Routers.js';
import { listSelector, type ViewProps } from '../view.js';
import { alertRows, Alerts } from './Alerts.js';
import { nodeColumns } from './overview-columns.js';
import { SpokenOverview } from './SpokenOverview.js';
import { TREND_ROWS, Trends } from './Trends.js';
import { Verdict, verdictRows } from './Verdict.js';

const EVENTS = 3;
const HEALING_ROWS = 2;
const FAILURE_ROWS = 4;

export const overviewList = listSelector<NodeView>('overview', (state) => {
  const { tick, history } = shownFacts(state);
  const nodes = tick?.status.nodes ?? [];
  const rows = overviewRows(state);
  return {
    rows,
    columns: nodeColumns({
      nodes,
      hints: new Map(hintsByTarget({ nodes }).map(({ nodeId, count }) => [nodeId, count])),
      elapsedMs: elapsedMs(state),
      isWide: bodyArea(state).width >= MIN_WIDE_COLUMNS,
      trend: (name) => trendOf(history, name),
    }),
    idOf: ({ name }) => name,
    visible: tick === undefined ? 1 : heights(state, tick.status, rows.length).table,
  };
});

/** Shows cluster health, nodes, alerts and recent events. */
export function Overview({ state, tick }: ViewProps): ReactNode {
  const isSpoken = useIsScreenReaderEnabled();
  const { all, current, table } = overviewList(state);
  if (isSpoken) return <SpokenOverview state={state} tick={tick} selected={current} />;
  const { status } = tick;
  const { backup, healing } = status;
  const cleanups = cleanupsText(status.nodes);
  const { width, tall } = bodyArea(state);
  const { alerts, events } = heights(state, status, all.length);
  return (
    <>
      {failureRows(state, status).map(({ text, role }, at) => (
        <Line key={at} role={role}>
          {text}
        </Line>
      ))}
      <Verdict status={status} width={width} />
      {hasEntryPoints(status) && <EntryPoints status={status} />}
      <Usage texts={usageTexts(status.usage)} width={width} />
      {backup && (
        <Line>
          backup:{' '}
          <Text role={backup.overdue ? 'warn' : undefined}>
            {scheduleStateText(backup, status.atMs)}
          </Text>
        </Line>
      )}
      {healing && (
        <Box paddingLeft={1}>
          <Paragraph
            text={healingText(healing)}
            role={healing.state === 'idle' ? undefined : 'warn'}
            width={width - 1}
            maxRows={HEALING_ROWS}
          />
        </Box>
      )}
      <PlanLine status={status} />
      {cleanups !== undefined && (
        <Line>
          cleanup: <Text role="info">{clean(cleanups)}</Text>
        </Line>
      )}
      <Table {...table} mark={nodeMark} />
      <Alerts state={state} alerts={status.alerts} rows={alerts} />
      {tall && (
        <Trends cluster={shownFacts(state).history.cluster} nodes={status.nodes} width={width} />
      )}
      <EventList events={shownEvents(state)} rows={events} width={width} />
    </>
  );
}

function failureRows(state: State, status: StatusView): readonly Span[] {
  const { width, height } = bodyArea(state);
  return failureLines(status)
    .flatMap(({ text, role }) => wrap(clean(text), width - 2).map((row) => span(row, role)))
    .slice(0, height < 14 ? 2 : FAILURE_ROWS);
}

/** Lists as many of the largest namespaces as fit on one line. */
function Usage({ texts, width }: { readonly texts: readonly string[]; readonly width: number }) {
  const listed = (count: number): string => texts.slice(0, count).join('   ');
  const rest = (count: number): string =>
    count < texts.length ? `   and ${texts.length - count} more` : '';
  const fits = (count: number): boolean =>
    textWidth(` data ${listed(count)}${rest(count)}`) <= width;
  let count = 1;
  while (count < texts.length && fits(count + 1)) count += 1;
  return (
    texts.length > 0 && (
      <Line>
        <Text role="dim">data</Text> {listed(count)}
        <Text role="dim">{rest(count)}</Text>
      </Line>
    )
  );
}

/** Divides the rows. The node table has priority, then the alerts. Events get what remains. */
function heights(
  state: State,
  status: StatusView,
  nodes: number,
): Readonly<Record<'table' | 'alerts' | 'events', number>> {
  const { width, height, tall } = bodyArea(state);
  const { usage, backup, healing } = status;
  const alerts = status.alerts.slice(0, height);
  const isOutage = alerts.some(isOutageAlert);
  const lines = [
    hasEntryPoints(status),
    usageTexts(usage).length > 0,
    backup,
    isChanging(status),
    cleanupsText(status.nodes),
  ];
  const others =
    failureRows(state, status).length +
    verdictRows(status) +
    lines.filter(Boolean).length +
    (healing ? Math.min(HEALING_ROWS, wrap(healingText(healing), width - 1).length) : 0) +
    1 +
    (tall ? TREND_ROWS : 0);
  const wanted = alerts.flatMap((alert) => alertRows(alert, state, true)).length;
  const assured = height < 14 ? 1 : height < 25 && !isOutage ? 3 : 6;
  const spare = height - others - nodes - (height < 14 ? 1 : 2 + EVENTS);
  const forAlerts = wanted === 0 ? 0 : 1 + Math.min(wanted, Math.max(assured, spare));
  const fixed = others + forAlerts;
  // The events of an outage only repeat its alert, so they give way to the nodes.
  const isTight = isOutage && height - fixed - 1 - EVENTS < nodes;
  const forEvents = height < 14 || isTight ? 0 : 1 + EVENTS;
  const room = Math.max(1, height - fixed - forEvents);
  if (forEvents === 0) return { table: room, alerts: forAlerts, events: 0 };
  const table = Math.min(room, Math.max(1, nodes));
  return { table, alerts: forAlerts, events: forEvents + room - table };
}

/** Whether an alert says at its end what still works, or what to do. */
function isOutageAlert({ dc, rack, links }: AlertView): boolean {
  return (dc ?? rack ?? links) !== undefined;
}
