import type { CountedLevel } from '../../core/consistency-level.js';
import { KvError } from '../../core/errors.js';
import { majority } from '../../core/metadata/voters.js';
import { mapped } from '../../stdx/filled.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { OwnerSet, ReplicaPlan } from './replica-plan.js';

/** A set of replicas and the number of them that must reply. */
export interface QuorumGroup {
  /** The group's data centre, or undefined if it spans all of them. */
  readonly dc: string | undefined;
  readonly needed: number;
  /** Positions in the plan. */
  readonly members: readonly number[];
  /** The group's owner set; undefined unless the key is moving. */
  readonly of?: OwnerSet | undefined;
}

/** A consistency level applied to a plan. Every group must be satisfied. */
export interface Requirement {
  readonly level: CountedLevel;
  readonly groups: readonly QuorumGroup[];
}

/** The purpose of a requirement. `repair` is a read's write-back of a record or a timestamp. */
export type RequirementUse = 'read' | 'write' | 'repair';

export interface RequirementQuery {
  /** The coordinator's data centre. */
  readonly localDc: string;
  readonly use: RequirementUse;
}

/**
 * Returns the requirement of `level` for `plan`, or KV_LEVEL_UNREACHABLE if the plan has too few
 * replicas.
 *
 * While a key is moving, writes and write-backs must meet the level separately among the old owners
 * and the new owners. Reads use the set with complete data: first the old owners, later the new
 * ones.
 *
 * **While reads use the old owners, a multi-replica read must also meet its level among the new
 * owners.** Otherwise it could return an unacknowledged write that reached only the old owners. No
 * data moves after the last comparison, so a later read from the new owners would miss that write.
 * A record that both sets agree on is on a quorum of each, so reads in either step see it.
 *
 * A node that keeps the key counts in both sets, so this usually costs no extra request. A
 * single-replica read compares nothing and has no such guarantee, so it uses only the complete set.
 */
export function requirementOf(
  level: CountedLevel,
  plan: ReplicaPlan,
  { localDc, use }: RequirementQuery,
): Requirement | KvError {
  const groups = countedSets(level, plan, use).flatMap((set) =>
    groupsOf(level, { plan, use, ...set }, localDc),
  );
  const short = groups.find((group) => group.needed > group.members.length);
  if (short !== undefined) return unreachableLevel(level, short);
  return requirementWith(level, groups);
}

/** Copies the groups, so that their arrays are of one kind in V8, however they were made. */
export function requirementWith(level: CountedLevel, groups: readonly QuorumGroup[]): Requirement {
  const copy = ({ dc, needed, members, of }: QuorumGroup): QuorumGroup => ({
    dc,
    needed,
    members: mapped(members, Number),
    of,
  });
  return { level, groups: mapped(groups, copy) };
}

/**
 * Returns the number of replicas a level needs. With two owner sets, which mostly overlap, returns
 * the larger number.
 */
export function neededIn({ groups }: Requirement): number {
  const sumOf = (matches: (group: QuorumGroup) => boolean): number =>
    groups.filter(matches).reduce((sum, { needed }) => sum + needed, 0);
  return Math.max(
    sumOf((group) => group.of === 'next'),
    sumOf((group) => group.of !== 'next'),
  );
}

/** Whether one reply meets each group, so that no replica vouches for another. */
export function needsOne({ groups }: Requirement): boolean {
  return groups.every(({ needed }) => needed === 1);
}

/** Returns the replicas in both owner sets; undefined if only one set counts. */
export function countingTwice(
  { move }: ReplicaPlan,
  { groups }: Requirement,
): readonly number[] | undefined {
  const isCounted = (set: OwnerSet): boolean => groups.some(({ of }) => of === set);
  if (move === undefined || !isCounted('old') || !isCounted('next')) return undefined;
  return move.old.filter((replica) => move.next.includes(replica));
}

/**
 * Extends the quorum that heals corrupt records, so that it also meets every `local-quorum` write
 * that they acknowledged. A majority of all replicas need not include any of their neighbours.
 */
export function withNeighbours(
  { level, groups }: Requirement,
  { replicas }: ReplicaPlan,
  corrupt: readonly string[],
): Requirement {
  const dcs = new Set(
    replicas.filter(({ nodeId }) => corrupt.includes(nodeId)).map(({ dc }) => dc),
  );
  const local = groups.flatMap((group) =>
    [...dcs].flatMap((dc): readonly QuorumGroup[] => {
      const there = group.members.filter((index) => replicas[index]!.dc === dc);
      const members = there.filter(
        (index) =>
          !corrupt.includes(replicas[index]!.nodeId) && replicas[index]!.isForgotten !== true,
      );
      const needed = Math.min(there.length - majority(there.length) + 1, members.length);
      const isImplied = needed === 0 || there.length === group.members.length;
      return isImplied ? [] : [{ dc, needed, members, of: group.of }];
    }),
  );
  return requirementWith(level, [...local, ...groups]);
}

/** A set of replicas in which the level must be met. */
type CountedSet = Pick<QuorumGroup, 'members' | 'of'>;

function countedSets(
  level: CountedLevel,
  { replicas, move }: ReplicaPlan,
  use: RequirementUse,
): readonly CountedSet[] {
  if (move === undefined) return [{ members: replicas.map((_, index) => index), of: undefined }];
  const old: CountedSet = { members: move.old, of: 'old' };
  const next: CountedSet = { members: move.next, of: 'next' };
  const whole = move.reads === 'old' ? old : next;
  switch (use) {
    case 'write':
      return [old, next];
    case 'repair':
      return isOfOne(level) ? [whole] : [old, next];
    case 'read':
      return isOfOne(level) || whole === next ? [whole] : [old, next];
    default:
      return unreachable(use);
  }
}

/**
 * Whether the level needs only one replica. Such reads compare nothing and need not be monotonic.
 */
function isOfOne(level: CountedLevel): boolean {
  return level === 'one' || level === 'local-one' || level === 'any';
}

/** A counted set with its plan. */
interface PlannedSet extends CountedSet {
  readonly plan: ReplicaPlan;
  readonly use: RequirementUse;
}

function groupsOf(level: CountedLevel, set: PlannedSet, localDc: string): readonly QuorumGroup[] {
  const { members, of } = set;
  const anywhere = (needed: number): readonly QuorumGroup[] => [
    { dc: undefined, needed, members, of },
  ];
  switch (level) {
    // The write path also accepts durable hints for `any`.
    case 'any':
    case 'one':
      return anywhere(oneOf(set, members));
    case 'two':
      return anywhere(leftOf(set, members, 2));
    case 'three':
      return anywhere(leftOf(set, members, 3));
    case 'quorum':
      return anywhere(leftOf(set, members, majority(members.length)));
    case 'all':
      // A plan with no replicas must not satisfy the level trivially.
      return anywhere(leftOf(set, members, Math.max(1, members.length)));
    case 'local-one': {
      const local = membersIn(set, localDc);
      return [{ dc: localDc, needed: oneOf(set, local), members: local, of }];
    }
    case 'local-quorum':
      return [quorumIn(set, localDc)];
    case 'each-quorum':
      return eachQuorum(set, localDc);
    default:
      return unreachable(level);
  }
}

function eachQuorum(set: PlannedSet, localDc: string): readonly QuorumGroup[] {
  const dcs = [...new Set(set.members.map((index) => set.plan.replicas[index]!.dc))];
  return (dcs.length === 0 ? [localDc] : dcs).map((dc) => quorumIn(set, dc));
}

function quorumIn(set: PlannedSet, dc: string): QuorumGroup {
  const members = membersIn(set, dc);
  return { dc, needed: leftOf(set, members, majority(members.length)), members, of: set.of };
}

/**
 * A single-replica read uses one set and always needs a reply from it. A write can rely on the
 * next owners if every old one is forgotten.
 */
function oneOf(set: PlannedSet, members: readonly number[]): number {
  return set.use === 'write' ? leftOf(set, members, 1) : 1;
}

/**
 * Caps `needed` at the number of members that are not being forgotten. Data held only by forgotten
 * nodes is lost. One next owner is always needed, so that no level is met without any replica.
 */
function leftOf({ plan, of }: PlannedSet, members: readonly number[], needed: number): number {
  const forgotten = members.filter((index) => plan.replicas[index]!.isForgotten === true);
  if (forgotten.length === 0) return needed;
  return Math.min(needed, Math.max(members.length - forgotten.length, of === 'next' ? 1 : 0));
}

function membersIn({ plan, members }: PlannedSet, dc: string): readonly number[] {
  return members.filter((index) => plan.replicas[index]!.dc === dc);
}

function unreachableLevel(level: CountedLevel, { dc, needed, members, of }: QuorumGroup): KvError {
  const [where, there] = dc === undefined ? ['', ''] : [` in data centre ${dc}`, ' there'];
  const copies = members.length === 1 ? '1 replica' : `${members.length} replicas`;
  const when = of === undefined ? '' : WHEN[of];
  // Without any replica here, a lower local level would fail too.
  const isAbsent = dc !== undefined && members.length === 0;
  const advice = isAbsent
    ? 'use a level that is not local, or a node in a data centre with replicas'
    : 'use a lower level, or add nodes';
  return new KvError(
    'KV_LEVEL_UNREACHABLE',
    `level ${level} needs ${needed} replicas${where}, but a key has ${copies}${there}${when}; ${advice}`,
  );
}

const WHEN: Readonly<Record<OwnerSet, string>> = {
  old: ' until the rebalance finishes',
  next: ' after the rebalance',
};
