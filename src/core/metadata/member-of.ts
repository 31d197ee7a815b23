import type { ClusterMetadata, Member, NodeId } from './cluster-metadata.js';

/** Cached per member list. Lists are immutable, and most epochs reuse the previous one. */
const byList = new WeakMap<readonly Member[], ReadonlyMap<NodeId, Member>>();

/** Looks up a member in any state, including removed. Runs on every peer request. */
export function memberOf(
  { members }: Pick<ClusterMetadata, 'members'>,
  nodeId: NodeId,
): Member | undefined {
  let byId = byList.get(members);
  if (byId === undefined) {
    byId = new Map(members.map((member) => [member.nodeId, member]));
    byList.set(members, byId);
  }
  return byId.get(nodeId);
}
