import type { ClusterMetadata, Member, NodeId } from './cluster-metadata.js';

/** How many of so many voters decide: more than half. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** How many voters a cluster of so many members should have: one until a third member makes a majority of many useful. */
export function voterCountFor(members: number): number {
  if (members >= 5) return 5;
  return members >= 3 ? 3 : 1;
}

/**
 * The voters that the membership asks for, sorted by id: spread over data centres, then racks, then hosts, elders first.
 * It does not depend on who votes now, so that all nodes aim at the same set and reach it.
 */
export function targetVoters(members: readonly Member[]): readonly NodeId[] {
  const candidates = members.filter((member) => member.state === 'normal');
  const count = Math.min(voterCountFor(candidates.length), candidates.length);
  const chosen: Member[] = [];
  while (chosen.length < count) {
    const rest = candidates.filter((member) => !chosen.includes(member));
    chosen.push(rest.reduce((best, next) => (isBetter(next, best, chosen) ? next : best)));
  }
  return chosen.map((member) => member.nodeId).sort();
}

/**
 * The voters of the next entry on the way to the target, one voter changed; undefined when there is nothing to do, or nothing that can be done yet.
 * Who is not up gets no vote: the target is that of the others until it is. Who votes already may be away for a while.
 */
export function nextVoters(
  { members, voters }: Pick<ClusterMetadata, 'members' | 'voters'>,
  isUp: (nodeId: NodeId) => boolean = () => true,
): readonly NodeId[] | undefined {
  const target = targetVoters(
    members.filter(({ nodeId }) => voters.includes(nodeId) || isUp(nodeId)),
  );
  if (target.length === 0) return undefined;
  const missing = target.filter((id) => !voters.includes(id)).slice(0, 1);
  const going = goingVoters({ members, voters }, target, isUp);
  if (missing.length + going.length === 0) return undefined;
  // A newcomer takes the place of one that goes, so that an odd number stays odd.
  const choices =
    going.length === 0 ? [voters] : going.map((gone) => voters.filter((id) => id !== gone));
  return choices
    .map((kept) => [...kept, ...missing].sort())
    .find((next) => next.filter(isUp).length >= majority(next.length));
}

/**
 * The voters that may be given up, the best choice first: those that are no normal members, then those that are only placed badly. When one of the first
 * cannot go, since too few of the others are up, one of those that are not goes before it.
 */
function goingVoters(
  { members, voters }: Pick<ClusterMetadata, 'members' | 'voters'>,
  target: readonly NodeId[],
  isUp: (nodeId: NodeId) => boolean,
): readonly NodeId[] {
  const normal = new Set(
    members.filter((member) => member.state === 'normal').map((member) => member.nodeId),
  );
  const surplus = voters.filter((id) => !target.includes(id));
  const leaving = surplus.filter((id) => !normal.has(id));
  const away = leaving.length === 0 ? [] : target.filter((id) => voters.includes(id) && !isUp(id));
  return [...leaving, ...surplus.filter((id) => normal.has(id)), ...away];
}

function isBetter(a: Member, b: Member, chosen: readonly Member[]): boolean {
  const crowding = (member: Member): readonly number[] => [
    chosen.filter((other) => other.dc === member.dc).length,
    chosen.filter((other) => other.dc === member.dc && other.rack === member.rack).length,
    chosen.filter((other) => other.host === member.host).length,
    member.joinedEpoch,
  ];
  const [left, right] = [crowding(a), crowding(b)];
  const at = left.findIndex((value, i) => value !== right[i]);
  if (at === -1) return a.nodeId < b.nodeId;
  return left[at]! < right[at]!;
}
