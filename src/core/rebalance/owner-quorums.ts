import type { ClusterMetadata, Namespace, NodeId } from '../metadata/cluster-metadata.js';
import { majority } from '../metadata/voters.js';
import { byCentre } from './fencing.js';
import { forgottenMembers } from './forgotten.js';
import type { Owners } from './owners.js';
import { homeAfter } from './planned-state.js';

/** A group of owners and how many of them must be available. */
export interface OwnerQuorum {
  readonly nodeIds: readonly NodeId[];
  /** The full old or next owner set, across all data centres. */
  readonly owners: readonly NodeId[];
  readonly needed: number;
}

/** Whether a namespace's default level counts quorums per data centre. */
export function isCountedByCentre({ defaultLevel }: Pick<Namespace, 'defaultLevel'>): boolean {
  return defaultLevel === 'local-quorum' || defaultLevel === 'each-quorum';
}

/**
 * Returns a function that lists the quorums a token needs to stay readable and writable everywhere.
 * That is one quorum of all owners, or one per data centre if the default level requires it. A
 * moving token needs quorums of both old and next owners, capped at the owners that the plan does
 * not forget.
 */
export function ownerQuorums({
  members,
  plan,
}: Pick<ClusterMetadata, 'members' | 'plan'>): (
  namespace: Pick<Namespace, 'defaultLevel' | 'home'> & Partial<Pick<Namespace, 'id'>>,
  owners: Pick<Owners, 'old' | 'next'>,
) => readonly OwnerQuorum[] {
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const dcOf = (nodeId: NodeId): string => dcs.get(nodeId) ?? '';
  const forgotten = forgottenMembers({ members });
  return (namespace, { old, next }) => {
    const sets = old === next ? [old] : [old, next];
    return sets.flatMap((owners) => {
      const home = owners === old ? namespace.home : homeAfter(plan, namespace);
      // With a home data centre, only its owners vote.
      const voters = home === undefined ? owners : owners.filter((id) => dcOf(id) === home);
      const counted = isCountedByCentre(namespace) ? byCentre(owners, { dcOf }) : [voters];
      return counted.map((nodeIds) => {
        const left = old === next ? nodeIds : nodeIds.filter((nodeId) => !forgotten.has(nodeId));
        // Forgotten nodes lower the quorum of the next owners to one at the least. With zero, a
        // range whose next owners are all forgotten would count as available.
        const max = owners === old ? left.length : Math.max(left.length, Math.sign(nodeIds.length));
        return { nodeIds, owners, needed: Math.min(majority(nodeIds.length), max) };
      });
    });
  };
}
