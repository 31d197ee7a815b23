import { memoize } from '../../stdx/memoize.js';
import type { ClusterMetadata, Member, NodeId, NodeDescriptor } from './cluster-metadata.js';

/** Cached per member list. Lists are immutable, and most epochs reuse the previous one. */
const byId = memoize(
  (members: readonly Member[]) => new Map(members.map((one) => [one.nodeId, one])),
);

/** Looks up a member in any state, including removed. Runs on every peer request. */
export function memberOf(
  { members }: Pick<ClusterMetadata, 'members'>,
  nodeId: NodeId,
): Member | undefined {
  return byId(members).get(nodeId);
}

/** Returns what a member has said of itself, without what the cluster has decided. */
export function descriptorOf(member: Member): NodeDescriptor {
  const { nodeId, name, host, rack, dc, addresses, release } = member;
  return { nodeId, name, host, rack, dc, addresses, release };
}
