import type { HotKeyReport } from '../../core/hot/hot-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatRate } from '../../stdx/figures.js';

/** Alerts once for each namespace, because every coordinator of a busy key reports it. */
export function hotKeyAlerts(reports: readonly NodeReport[]): AlertView[] {
  const found = reports.flatMap(({ hotKey }) => hotKey ?? []);
  const busiest = new Map<string, HotKeyReport>();
  for (const one of found.sort((a, b) => b.loadPerSecond - a.loadPerSecond))
    busiest.getOrInsert(one.namespace, one);
  return [...busiest.values()].map(({ namespace, isTag, operationsPerSecond, loadPerSecond }) => {
    const size = loadPerSecond > 1.5 * operationsPerSecond ? ' with large values' : '';
    const rate = `${formatRate(operationsPerSecond)} operations a second${size}`;
    return {
      severity: 'warn',
      code: 'KV_HOT_KEY',
      node: undefined,
      message: `a ${isTag ? 'hash tag' : 'key'} in namespace ${namespace} is hot: ${rate}`,
      hints: [`kv hot --namespace ${namespace}`],
    };
  });
}
