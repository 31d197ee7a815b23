import type { NodeId } from '../metadata/cluster-metadata.js';
import type { PlannedChange } from './topology-plan.js';

/**
 * Returns the dead nodes that a plan proceeds without, even where too few owners remain. Data that
 * only they held is lost.
 */
export function forgottenIn(changes: readonly PlannedChange[] = []): ReadonlySet<NodeId> {
  return new Set(
    changes.flatMap((one) =>
      one.kind === 'leave' && one.isForgotten === true ? [one.nodeId] : [],
    ),
  );
}
