import type { PlannedChangeView } from '../../core/rebalance/topology-views.js';

/** A node's pending transition: gaining ranges or giving up all of them. */
export type PendingTransition = 'joining' | 'leaving';

/** Returns the pending transition of the named node, if any. */
export function transitionOf(
  changes: readonly PlannedChangeView[],
  name: string,
): PendingTransition | undefined {
  for (const { kind, node, replaces } of changes) {
    if (kind === 'replace' && replaces === name) return 'leaving';
    if (node === name && kind !== 'rebalance')
      return kind === 'leave' || kind === 'remove' ? 'leaving' : 'joining';
  }
  return undefined;
}
