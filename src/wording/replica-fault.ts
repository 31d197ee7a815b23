import type { NodeView } from '../core/views/node-views.js';

/**
 * Says why no quorum can count on a node, as far as its liveness and its own report show. The text
 * follows the node's name. Every verdict on stopping another node uses this rule.
 */
export function replicaFault({
  liveness,
  report,
}: Pick<NodeView, 'liveness' | 'report'>): string | undefined {
  if (report === undefined) return liveness === 'up' ? 'does not respond' : `is ${liveness}`;
  if (!report.ready) return `is not ready (${report.notReadyReason})`;
  if (report.writesRefused !== '') return 'has a full disk';
  const { recovery } = report;
  return recovery !== undefined && recovery.back < recovery.ranges ? 'is recovering' : undefined;
}
