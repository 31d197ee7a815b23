import type { HealingView } from '../../core/rebalance/healing-view.js';
import type { AlertView } from '../../core/views/status-views.js';
import type { ViewContext } from '../reports/view-context.js';

/** Returns the verdict of the node that decides, or undefined if healing is off. */
export function healingView({ view, results, ownId }: ViewContext): HealingView | undefined {
  const { healing, voters } = view.metadata;
  if (healing === undefined) return undefined;
  const { afterMs } = healing;
  const verdicts = [...voters, ownId].map((nodeId) => results.get(nodeId)?.report?.healing);
  const message = 'the node in charge of healing has not reported yet';
  const unknown = { afterMs, state: 'unknown', nodes: [], message };
  return verdicts.find((one) => one?.afterMs === afterMs) ?? unknown;
}

/** Alerts on an outage that has outlasted the wait, and needs an operator after all. */
export function healingAlerts(context: ViewContext): AlertView[] {
  const shown = healingView(context);
  if (shown?.state !== 'blocked' || shown.dueInMs !== 0 || shown.reason === 'maintenance')
    return [];
  const message = `healing is overdue, and ${shown.message}`;
  const hints = ['kv help cluster heal'];
  return [{ severity: 'warn', code: 'KV_HEAL_BLOCKED', node: undefined, message, hints }];
}
