import { formatAddress } from '../../stdx/address.js';
import { KvError } from '../errors.js';
import { holderOf } from '../rebalance/in-place.js';
import type {
  ChangeOf,
  ClusterMetadata,
  Member,
  NodeDescriptor,
  NodeId,
} from './cluster-metadata.js';
import { memberOf } from './member-of.js';
import { checkDescriptor, checkRoom, checkTokens } from './member-rules.js';

/** Checks a new member's descriptor and name, and that the member list has room. @throws KvError */
export function checkJoiner(state: ClusterMetadata, member: NodeDescriptor): void {
  checkDescriptor(member);
  checkAdmission(state, member);
  if (memberOf(state, member.nodeId) !== undefined)
    throw new KvError('KV_JOIN_REFUSED', `${member.name} is already a member`);
  checkRoom(state);
}

/**
 * Adds a member directly in state `normal`, which is safe because no node holds data before `open`.
 */
export function joinAtOnce(state: ClusterMetadata, change: ChangeOf<'join'>): ClusterMetadata {
  checkJoiner(state, change.member);
  if (state.opened)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `cluster ${state.clusterName} holds data, so ${change.member.name} must be staged and join through a plan`,
    );
  checkTokens(change.tokens, state.members);
  const epoch = state.epoch + 1;
  const member: Member = {
    ...change.member,
    state: 'normal',
    tokens: change.tokens,
    joinedEpoch: epoch,
  };
  return { ...state, members: [...state.members, member], placementEpoch: epoch };
}

/**
 * Checks that the cluster can admit this node now.
 * @throws KvError KV_JOIN_REFUSED, KV_IDENTITY_REMOVED
 */
export function checkAdmission(state: ClusterMetadata, joiner: NodeDescriptor): void {
  if (memberOf(state, joiner.nodeId)?.state === 'removed') throw removedIdentity(state, joiner);
  const taken = holderOf(state, joiner.name);
  if (taken !== undefined && taken.nodeId !== joiner.nodeId)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `the name ${joiner.name} belongs to the member at ${formatAddress({ host: taken.addresses.host, port: taken.addresses.clientPort })}: ` +
        'give the new node another --name, or stop that member to replace it in place',
      { hints: ['kv node list', 'kv help node replace'] },
    );
}

/** Returns the error for a member that may never run again: a removed or a forgotten one. */
export function refuseRetired(
  state: ClusterMetadata,
  member: Member | undefined,
): KvError | undefined {
  if (member?.isForgotten !== true)
    return member?.state === 'removed' ? removedIdentity(state, member) : undefined;
  return new KvError(
    'KV_IDENTITY_REMOVED',
    `${member.name} (${member.nodeId}) was forgotten by cluster ${state.clusterName}, which has continued without its data: keep this directory, which may hold the only copy of some keys, and join with an empty one`,
  );
}

/** Builds the error for a node that was removed from the cluster. */
function removedIdentity(
  state: ClusterMetadata,
  node: Pick<Member, 'nodeId' | 'name' | 'isHealed'>,
): KvError {
  const rest =
    node.isHealed === true
      ? ' by healing, because it was down for too long: to use the machine again, move this directory aside, and join with an empty one'
      : ', and its identity cannot be reused';
  return new KvError(
    'KV_IDENTITY_REMOVED',
    `${node.name} (${node.nodeId}) was removed from cluster ${state.clusterName}${rest}`,
  );
}

/**
 * Updates a member's descriptor.
 * @throws KvError KV_CONFIG_INVALID if the name changes, or if the location changes once the
 * cluster holds data
 */
export function updateMember(state: ClusterMetadata, descriptor: NodeDescriptor): ClusterMetadata {
  checkDescriptor(descriptor);
  const before = requireMember(state, descriptor.nodeId);
  if (before.name !== descriptor.name)
    throw new KvError('KV_CONFIG_INVALID', `the name of ${before.name} cannot change`);
  const moved = !sameLocation(before, descriptor);
  if (moved && state.opened)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `${before.name} cannot move from ${locationOf(before)} to ${locationOf(descriptor)}: the cluster holds data`,
    );
  const member: Member = { ...before, ...descriptor };
  const epoch = state.epoch + 1;
  return {
    ...state,
    members: state.members.map((m) => (m === before ? member : m)),
    placementEpoch: moved ? epoch : state.placementEpoch,
  };
}

/** Whether two descriptors are equivalent for replica placement. */
export function sameLocation(a: NodeDescriptor, b: NodeDescriptor): boolean {
  return a.host === b.host && a.rack === b.rack && a.dc === b.dc;
}

function locationOf(node: NodeDescriptor): string {
  return `host ${node.host}, rack ${node.rack}, data centre ${node.dc}`;
}

/** Turns a member's maintenance mode on or off. Also drops removed members from the list. */
export function maintainMember(
  state: ClusterMetadata,
  { nodeId, on }: ChangeOf<'maintain'>,
): ClusterMetadata {
  const { maintenance: before = [], ...rest } = state;
  requireMember(state, nodeId);
  const there = before.filter((id) => id !== nodeId && memberOf(state, id)?.state !== 'removed');
  const maintenance = on ? [...there, nodeId] : there;
  return maintenance.length === 0 ? rest : { ...rest, maintenance };
}

/**
 * Removes a member whose data is stored elsewhere, and retires its identity.
 * @throws KvError KV_CONFIG_INVALID
 */
export function removeMember(state: ClusterMetadata, nodeId: NodeId): ClusterMetadata {
  const gone = requireMember(state, nodeId);
  const members = state.members.map((m) =>
    m === gone ? { ...m, state: 'removed' as const, tokens: [] } : m,
  );
  if (members.every((m) => m.state === 'removed'))
    throw new KvError('KV_CONFIG_INVALID', `${gone.name} is the last member: stop it instead`);
  const alive = state.voters.filter((id) =>
    members.some((m) => m.nodeId === id && m.state !== 'removed'),
  );
  // The remaining voters must be a majority, or the next change would wait for voters that will
  // never reply.
  if (alive.length <= state.voters.length / 2)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `${gone.name} is a voter, and removing it would leave no majority: move its vote first`,
    );
  return { ...state, members, placementEpoch: state.epoch + 1 };
}

/** Returns the member with this id. @throws KvError KV_CONFIG_INVALID, KV_IDENTITY_REMOVED */
export function requireMember(state: ClusterMetadata, nodeId: NodeId): Member {
  const member = memberOf(state, nodeId);
  if (member === undefined)
    throw new KvError('KV_CONFIG_INVALID', `no member has the id ${nodeId}`);
  if (member.state === 'removed') throw removedIdentity(state, member);
  return member;
}
