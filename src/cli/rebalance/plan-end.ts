import { sameCopies } from '../../core/metadata/replication.js';
import type { PlannedChangeView } from '../../core/rebalance/topology-views.js';
import type { DescribedNode } from '../../core/views/describe-views.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { unreachable } from '../../stdx/unreachable.js';

export type PlanEnd = 'done' | 'cancelled';

/** The cluster state after a plan has finished. */
export interface AfterPlan {
  readonly nodes: readonly Pick<DescribedNode, 'name' | 'membership'>[];
  readonly namespaces: readonly Pick<NamespaceView, 'name' | 'replication' | 'home'>[];
}

/**
 * Infers the outcome of a plan that is not in the history. It is done if all its changes are in
 * effect.
 */
export function planEnd(changes: readonly PlannedChangeView[], after: AfterPlan): PlanEnd {
  return changes.every((change) => isMade(change, after)) ? 'done' : 'cancelled';
}

function isMade(change: PlannedChangeView, { nodes, namespaces }: AfterPlan): boolean {
  const states = nodes
    .filter(({ name }) => name === change.node)
    .map(({ membership }) => membership);
  switch (change.kind) {
    case 'join':
    case 'replace':
      return states.includes('normal');
    case 'leave':
    case 'remove':
      // A new node that is waiting to join may have reused the name.
      return !states.includes('normal') && !states.includes('leaving');
    case 'rebalance':
      // Nodes that support rebalance plans also record their outcomes.
      return true;
    case 'replication': {
      const found = namespaces.find(({ name }) => name === change.namespace);
      if (found === undefined) return true;
      return (
        (change.home ?? found.home) === found.home &&
        sameCopies(found.replication ?? {}, change.replication)
      );
    }
    default:
      return unreachable(change.kind);
  }
}
