import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ClusterMetadata, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  rangesWithin,
  type OwnedRange,
  type RangeView,
} from '../../core/rebalance/owner-ranges.js';
import { isMovingToken, type OwnerMap, type Owners } from '../../core/rebalance/owners.js';
import { RingPieces, type RingPiece } from '../../core/ring/ring-pieces.js';
import { RING_SIZE, SLOT_SIZE } from '../../core/ring/token.js';
import { mapped } from '../../pacing/incremental.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { allSteps, type Steps } from '../../stdx/steps.js';

/** The unit of repair: slots of one namespace that have the same owners. */
export interface RepairGroup {
  readonly namespace: number;
  /** Sorted. Includes both old and new owners of moving slots. */
  readonly owners: readonly NodeId[];
  readonly runs: readonly LeafRun[];
  /** Number of ring ranges in the group. */
  readonly ranges: number;
  /** Their indexes in the ring, which groups of other namespaces share. */
  readonly indexes?: readonly number[] | undefined;
  /**
   * Set while a rebalance moves the slots. No tombstones may be purged then, because some owners
   * have only part of the data.
   */
  readonly isMoving?: boolean | undefined;
  /** Owners that are gaining the slots and had none of their data when the move started. */
  readonly gainers?: readonly NodeId[] | undefined;
}

/** Maximum slot runs per group. Further runs with the same owners start a new group. */
const MAX_RUNS = 64;

/** Groups or ranges that a node plans in one turn of its event loop. */
export const GROUPS_AT_ONCE = 4_096;

/** Selects slots. The filters are combined with AND. */
export interface GroupScope {
  readonly owner?: NodeId | undefined;
  /** In ascending order. */
  readonly within?: readonly LeafRun[] | undefined;
}

interface OpenGroup extends Omit<RepairGroup, 'namespace'> {
  readonly runs: LeafRun[];
  readonly indexes: number[];
  ranges: number;
}

/** The latest groups of each owner map, which namespaces with equal replication share. */
const latest = new WeakMap<OwnerMap, { owner: NodeId | undefined; groups: readonly OpenGroup[] }>();

/**
 * Groups a namespace's slots by owners, in ring order. The owners of a moving slot are all its
 * write targets.
 */
export function repairGroups(
  view: RangeView,
  namespace: Namespace,
  scope: GroupScope,
): readonly RepairGroup[] {
  return allSteps(groupingSteps(view, namespace, scope));
}

/** `repairGroups` in batches: the whole ring of a large cluster takes seconds. */
export function* groupingSteps(
  view: RangeView,
  namespace: Namespace,
  { owner, within, atOnce = GROUPS_AT_ONCE }: GroupScope & { readonly atOnce?: number },
): Steps<readonly RepairGroup[]> {
  const map = view.ownerMapOf(namespace);
  const known = within === undefined ? latest.get(map) : undefined;
  const isKnown = known !== undefined && known.owner === owner;
  const groups = isKnown ? known.groups : yield* groupsOf(map, { owner, within }, atOnce);
  if (within === undefined) latest.set(map, { owner, groups });
  return yield* mapped(groups, atOnce, (group) => ({ namespace: namespace.id, ...group }));
}

function* groupsOf(
  map: OwnerMap,
  { owner, within }: GroupScope,
  atOnce: number,
): Steps<OpenGroup[]> {
  const open = new Map<string, OpenGroup>();
  const groups: OpenGroup[] = [];
  const ranges = rangesFor(map, { owner, within });
  const parts = yield* mapped(ranges, atOnce, (range) => partsOf(map, range));
  for (const [at, { start, end, owners: held }] of parts.flat().entries()) {
    if ((at + 1) % atOnce === 0) yield;
    if (owner !== undefined && !held.write.includes(owner)) continue;
    const runs = cutTo(leafRunsOf(start, end), within);
    if (runs.length === 0) continue;
    const isMoving = isMovingToken(held);
    const owners = held.write.toSorted();
    const key = `${owners.join()} ${isMoving}`;
    let group = open.get(key);
    if (group === undefined || group.runs.length >= MAX_RUNS) {
      group = { owners, runs: [], indexes: [], ranges: 0, ...(isMoving ? { isMoving } : {}) };
      open.set(key, group);
      groups.push(group);
    }
    group.runs.push(...runs);
    group.indexes.push(map.now.ring.rangeIndexOf(start));
    group.ranges += 1;
  }
  return groups;
}

/** Returns the indexes of each set of several groups that differ only in their slots. */
export function alikeGroups(
  groups: readonly RepairGroup[],
  indexes: readonly number[],
): readonly (readonly number[])[] {
  const alike = new Map<string, number[]>();
  // Only a full group is followed by another with its owners, and a large cluster has none.
  for (const index of indexes) {
    const { namespace, owners, runs, isMoving = false } = groups[index]!;
    if (alike.size === 0 && runs.length < MAX_RUNS) continue;
    const key = `${namespace} ${owners.join()} ${isMoving}`;
    if (alike.has(key) || runs.length >= MAX_RUNS) alike.getOrInsert(key, []).push(index);
  }
  return [...alike.values()].filter(({ length }) => length > 1);
}

/**
 * Merges adjacent runs. Sorts them into key order first, because a range may wrap around the ring.
 */
export function neighboursJoined(runs: readonly LeafRun[]): readonly LeafRun[] {
  const joined: LeafRun[] = [];
  for (const run of runs.toSorted((a, b) => a.from - b.from)) {
    const last = joined.at(-1);
    if (last?.to === run.from) joined[joined.length - 1] = { from: last.from, to: run.to };
    else joined.push(run);
  }
  return joined;
}

/** Counts ranges, each once however many namespaces it is added for. */
export class RangeCount {
  readonly #seen = new Set<number>();
  size = 0;

  /** Returns how many of the group's ranges are new. */
  add({ indexes, ranges }: RepairGroup): number {
    const before = this.#seen.size;
    for (const index of indexes ?? []) this.#seen.add(index);
    const added = indexes === undefined ? ranges : this.#seen.size - before;
    this.size += added;
    return added;
  }
}

/** Counts the ranges of the ring that the groups touch. */
export function rangesOf(groups: readonly RepairGroup[]): number {
  const count = new RangeCount();
  for (const group of groups) count.add(group);
  return count.size;
}

/**
 * Regroups a group's slots by their current owners. Returns no groups if the namespace was dropped.
 */
export function groupsNow(
  view: RangeView & { readonly metadata: Pick<ClusterMetadata, 'namespaces'> },
  { namespace: id, runs }: RepairGroup,
): readonly RepairGroup[] {
  const namespace = view.metadata.namespaces.find((one) => one.id === id);
  return namespace === undefined ? [] : repairGroups(view, namespace, { within: runs });
}

/** Whether a group's owners and moving state are still correct for all its slots. */
export function isCurrent(view: Parameters<typeof groupsNow>[0], group: RepairGroup): boolean {
  const { owners, isMoving = false } = group;
  const namespace = view.metadata.namespaces.find(({ id }) => id === group.namespace);
  if (namespace === undefined) return false;
  const ranges = rangesWithin(view, namespace, group.runs.map(tokensOf));
  const isSame = (now: Owners): boolean =>
    now.write.toSorted().join() === owners.join() && isMovingToken(now) === isMoving;
  return ranges.length > 0 && [...new Set(ranges.map((range) => range.owners))].every(isSame);
}

/**
 * Picks the live owner that drives a group's repair. The choice is a hash of the group, so owners
 * agree on it and share the work without duplicating it.
 */
export function driverOf(
  { owners, runs }: RepairGroup,
  isAlive: (nodeId: NodeId) => boolean,
): NodeId | undefined {
  const alive = owners.filter(isAlive);
  const hash = murmur3_x86_32(utf8Encode(`${owners.join()} ${runs[0]?.from ?? 0}`), 0);
  return alive[hash % Math.max(1, alive.length)];
}

/** Returns the tokens of a run of slots. */
export function tokensOf({ from, to }: LeafRun): RingPiece {
  return { start: from * SLOT_SIZE, end: (to * SLOT_SIZE) % RING_SIZE };
}

function cutTo(
  runs: readonly LeafRun[],
  within: readonly LeafRun[] | undefined,
): readonly LeafRun[] {
  if (within === undefined) return runs;
  const cut: LeafRun[] = [];
  for (const { from, to } of runs)
    for (const one of within)
      if (one.from < to && from < one.to)
        cut.push({ from: Math.max(from, one.from), to: Math.min(to, one.to) });
  return cut;
}

/** Looks up the ranges of the current ring that may have slots in the scope, in ring order. */
function rangesFor({ now, planned }: OwnerMap, scope: GroupScope): readonly RingPiece[] {
  const { owner, within } = scope;
  const ranges = RingPieces.of(now.ring);
  if (within !== undefined) return ranges.within(within.map(tokensOf));
  if (owner === undefined) return ranges.all();
  return ranges.within([...now.rangesOf(owner), ...(planned?.placement.rangesOf(owner) ?? [])]);
}

/**
 * Splits a range where its parts move differently. A plan has no effect during `prepare`, or on
 * ranges it does not change.
 */
function partsOf(map: OwnerMap, range: RingPiece): readonly OwnedRange[] {
  const pieces = map.pieces();
  const parts: OwnedRange[] = [];
  for (const index of pieces.overlapping(range)) {
    const { start, end } = pieces.at(index);
    const owners = map.ownersOf(start);
    const before = parts.at(-1);
    if (before === undefined || !isAlike(before.owners, owners)) parts.push({ start, end, owners });
    else parts[parts.length - 1] = { ...before, end };
  }
  return parts;
}

/** Whether two parts of a range move in the same way, or neither moves. */
function isAlike(a: Owners, b: Owners): boolean {
  return a === b || (!isMovingToken(a) && !isMovingToken(b));
}
