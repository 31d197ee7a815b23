import type { NodeId } from '../metadata/cluster-metadata.js';
import { majority } from '../metadata/voters.js';
import type { Owners } from './owners.js';

/** The per-node facts that the fencing checks need. */
export interface OwnerFacts {
  readonly dcOf: (nodeId: NodeId) => string;
  /**
   * Whether a node meets the condition being checked: it has applied an epoch, or takes part in a
   * repair.
   */
  readonly does: (nodeId: NodeId) => boolean;
  /** Whether a node is dead and forgotten by the plan. */
  readonly isForgotten: (nodeId: NodeId) => boolean;
}

/**
 * Whether the owners that fail `does` are too few to form a quorum. Checked separately for the old
 * and next owners, in each data centre.
 *
 * When `does` means "has applied the epoch", this is a step's barrier: a request planned earlier
 * can no longer reach a global or local quorum. The check also passes if only forgotten dead nodes
 * fail `does`, because the plan gives up whatever they might still do.
 */
export function isFenced(owners: Owners, facts: OwnerFacts): boolean {
  const isSettled = (nodeId: NodeId): boolean => facts.does(nodeId) || facts.isForgotten(nodeId);
  // A plan for a data centre asks this of every range, and usually no owner is missing.
  return [owners.old, owners.next].every(
    (set) =>
      set.every(isSettled) ||
      byCentre(set, facts).every((nodes) => {
        const missing = nodes.filter((nodeId) => !facts.does(nodeId) || facts.isForgotten(nodeId));
        return missing.length < majority(nodes.length) || missing.every(facts.isForgotten);
      }),
  );
}

/**
 * Whether a repair among the nodes that satisfy `does` gives every quorum of next owners all writes
 * acknowledged by a quorum of old owners. This requires that:
 *
 * - Every node that gains the range takes part, unless it is forgotten.
 * - Every quorum of old owners includes a participant, so the participants together hold every
 *   acknowledged write.
 * - The next owners that do not take part cannot form a quorum.
 *
 * The last condition matters when replication is reduced. If five owners become three, two absent
 * ones form a quorum, and neither has a write acknowledged by the other three.
 */
export function isCovered(owners: Owners, facts: OwnerFacts): boolean {
  const gainers = owners.next.filter((nodeId) => !owners.old.includes(nodeId));
  return (
    gainers.every((nodeId) => facts.does(nodeId) || facts.isForgotten(nodeId)) &&
    isFenced(owners, facts)
  );
}

/** Groups owners by data centre. */
export function byCentre(
  set: readonly NodeId[],
  { dcOf }: Pick<OwnerFacts, 'dcOf'>,
): readonly (readonly NodeId[])[] {
  const centres = [...new Set(set.map(dcOf))];
  return centres.map((dc) => set.filter((nodeId) => dcOf(nodeId) === dc));
}
