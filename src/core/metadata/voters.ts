import type { ClusterMetadata, Member, NodeId } from './cluster-metadata.js';

/** Returns the smallest number that is more than half of `voters`. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * Returns the number of voters for a cluster size. Below three members, extra voters add no fault
 * tolerance.
 */
export function voterCountFor(members: number): number {
  if (members >= 5) return 5;
  return members >= 3 ? 3 : 1;
}

/**
 * Returns the desired voters, sorted by id. They are spread over data centres, then racks, then
 * hosts, with older members preferred. The result ignores the current voters, so all nodes converge
 * on the same set.
 */
export function targetVoters(members: readonly Member[]): readonly NodeId[] {
  const candidates = members.filter((member) => member.state === 'normal');
  const count = Math.min(voterCountFor(candidates.length), candidates.length);
  const chosen: Member[] = [];
  while (chosen.length < count) {
    const rest = candidates.filter((member) => !chosen.includes(member));
    const ranked = rest.map((member) => ({ member, rank: rankOf(member, chosen) }));
    chosen.push(ranked.reduce((best, next) => (isBetter(next, best) ? next : best)).member);
  }
  return chosen.map((member) => member.nodeId).sort();
}

/**
 * Returns the voters after a recovery. If every live member is leaving, they vote, so that their
 * plan can be cancelled.
 */
export function recoveryVoters(live: readonly Member[]): readonly NodeId[] {
  const voters = targetVoters(live);
  if (voters.length > 0) return voters;
  const leaving = live.filter((one) => one.state === 'leaving' && one.isForgotten !== true);
  return targetVoters(leaving.map((one) => ({ ...one, state: 'normal' })));
}

/**
 * Returns the voter set one change closer to the target, or undefined if no change is needed or
 * possible yet. A node that is not up is excluded from the target unless it is already a voter.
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
  const going = droppableVoters({ members, voters }, target, isUp);
  if (missing.length + going.length === 0) return undefined;
  // Swap a new voter for an outgoing one, so that an odd count stays odd.
  const choices =
    going.length === 0 ? [voters] : going.map((gone) => voters.filter((id) => id !== gone));
  return choices
    .map((kept) => [...kept, ...missing].sort())
    .find((next) => next.filter(isUp).length >= majority(next.length));
}

/**
 * Returns the voters that may be dropped, best choice first: members that are not `normal`, then
 * badly placed ones. If a member that is not `normal` cannot be dropped because too few others are
 * up, a voter that is down is dropped first.
 */
function droppableVoters(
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

interface RankedMember {
  readonly member: Member;
  readonly rank: readonly number[];
}

/** Counts the chosen voters in a member's data centre, rack and host. Lower is better. */
function rankOf({ dc, rack, host, joinedEpoch }: Member, chosen: readonly Member[]): number[] {
  const rank = [0, 0, 0, joinedEpoch];
  for (const other of chosen) {
    if (other.dc === dc) rank[0]! += 1;
    if (other.dc === dc && other.rack === rack) rank[1]! += 1;
    if (other.host === host) rank[2]! += 1;
  }
  return rank;
}

function isBetter(a: RankedMember, b: RankedMember): boolean {
  const at = a.rank.findIndex((value, i) => value !== b.rank[i]);
  return at === -1 ? a.member.nodeId < b.member.nodeId : a.rank[at]! < b.rank[at]!;
}
