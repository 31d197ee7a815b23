import type { ClusterMetadata, Member, NodeId } from './cluster-metadata.js';

/** By the list that the members are in: lists are never changed, and most epochs share theirs with the one before. */
const byList = new WeakMap<readonly Member[], ReadonlyMap<NodeId, Member>>();

/** The member with this id in any state, removed included; asked for with every request of a peer. */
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
