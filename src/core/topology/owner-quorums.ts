import type { ClusterMetadata, Namespace, NodeId } from '../metadata/cluster-metadata.js';
import { majority } from '../metadata/voters.js';
import { byCentre } from './fencing.js';
import { forgottenIn } from './forgotten.js';
import type { Owners } from './owners.js';

/** Owners of which so many must serve. */
export interface OwnerQuorum {
  readonly nodeIds: readonly NodeId[];
  /** These, and those in other data centres: the old owners or the next ones. */
  readonly owners: readonly NodeId[];
  readonly needed: number;
}

/** Whether a namespace is as a rule asked for a quorum in a data centre, not for one of all owners. */
export function isCountedByCentre({ defaultLevel }: Pick<Namespace, 'defaultLevel'>): boolean {
  return defaultLevel === 'local-quorum' || defaultLevel === 'each-quorum';
}

/**
 * Tells what must serve of the owners of a token for reads and writes to go on everywhere: a quorum of them, or one in each data centre where the namespace is
 * asked for that. While the token moves, it is needed of the old owners and of the next ones, without those that the plan forgets.
 */
export function ownerQuorums({
  members,
  plan,
}: Pick<ClusterMetadata, 'members' | 'plan'>): (
  namespace: Pick<Namespace, 'defaultLevel'>,
  owners: Pick<Owners, 'old' | 'next'>,
) => readonly OwnerQuorum[] {
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const dcOf = (nodeId: NodeId): string => dcs.get(nodeId) ?? '';
  const forgotten = forgottenIn(plan?.changes);
  return (namespace, { old, next }) => {
    const sets = old === next ? [old] : [old, next];
    return sets.flatMap((owners) => {
      const counted = isCountedByCentre(namespace) ? byCentre(owners, { dcOf }) : [owners];
      return counted.map((nodeIds) => {
        const left = old === next ? nodeIds : nodeIds.filter((nodeId) => !forgotten.has(nodeId));
        return { nodeIds, owners, needed: Math.min(majority(nodeIds.length), left.length) };
      });
    });
  };
}
