import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ClusterMetadata, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { ownedRanges, type OwnedRange, type RangeView } from '../../core/topology/owner-ranges.js';
import { isMovingToken, type Owners } from '../../core/topology/owners.js';
import { perView } from '../../core/topology/per-view.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';

/** The unit of repair: slots of one namespace that have the same owners. */
export interface RepairGroup {
  readonly namespace: number;
  /** Sorted. Includes both old and new owners of moving slots. */
  readonly owners: readonly NodeId[];
  readonly runs: readonly LeafRun[];
  /** Number of ring ranges in the group. */
  readonly ranges: number;
  /**
   * Set while a rebalance moves the slots. No tombstones may be purged then, because some owners
   * have only part of the data.
   */
  readonly isMoving?: boolean | undefined;
  /** Owners that are gaining the slots and had none of their data when the move started. */
  readonly gainers?: readonly NodeId[] | undefined;
}

/** Maximum slot runs per group. Further runs with the same owners start a new group. */
const RUNS_MOST = 64;

/** Selects slots. The filters are combined with AND. */
export interface GroupScope {
  readonly owner?: NodeId | undefined;
  /** In ascending order. */
  readonly within?: readonly LeafRun[] | undefined;
}

interface OpenGroup extends Omit<RepairGroup, 'namespace'> {
  readonly runs: LeafRun[];
  ranges: number;
}

/**
 * Groups a namespace's slots by owners, in ring order. The owners of a moving slot are all its
 * write targets.
 */
export function repairGroups(
  view: RangeView,
  namespace: Namespace,
  { owner, within }: GroupScope,
): readonly RepairGroup[] {
  const open = new Map<string, OpenGroup>();
  const groups: OpenGroup[] = [];
  for (const { start, end, owners: held } of repairRanges(view, namespace)) {
    if (owner !== undefined && !held.write.includes(owner)) continue;
    const runs = cutTo(leafRunsOf(start, end), within);
    if (runs.length === 0) continue;
    const isMoving = isMovingToken(held);
    const owners = held.write.toSorted();
    const key = `${owners.join()} ${isMoving}`;
    let group = open.get(key);
    if (group === undefined || group.runs.length >= RUNS_MOST) {
      group = { owners, runs: [], ranges: 0, ...(isMoving ? { isMoving } : {}) };
      open.set(key, group);
      groups.push(group);
    }
    group.runs.push(...runs);
    group.ranges += 1;
  }
  return groups.map((group) => ({ namespace: namespace.id, ...group }));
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
  const now = groupsNow(view, group);
  const isSame = (one: RepairGroup): boolean =>
    one.owners.join() === owners.join() && (one.isMoving ?? false) === isMoving;
  return now.length > 0 && now.every(isSame);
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
  const lot = murmur3_x86_32(utf8Encode(`${owners.join()} ${runs[0]?.from ?? 0}`), 0);
  return alive[lot % Math.max(1, alive.length)];
}

function cutTo(
  runs: readonly LeafRun[],
  within: readonly LeafRun[] | undefined,
): readonly LeafRun[] {
  if (within === undefined) return runs;
  return runs.flatMap((run) =>
    within.flatMap((one) => {
      const [from, to] = [Math.max(run.from, one.from), Math.min(run.to, one.to)];
      return from < to ? [{ from, to }] : [];
    }),
  );
}

/**
 * Returns the current ring's ranges in order, split where parts of a range move differently. A
 * rebalance plan has no effect during `prepare`, or on ranges it does not change.
 */
const repairRanges = perView((view: RangeView, namespace): readonly OwnedRange[] => {
  const pieces = ownedRanges(view, namespace);
  if (view.planned === undefined) return pieces;
  const starts = new Set(view.ring.ranges().map(({ start }) => start));
  // Start at a range boundary, so that the parts of the wrapping range come last.
  const first = pieces.findIndex(({ start }) => starts.has(start));
  const ranges: OwnedRange[] = [];
  for (const piece of [...pieces.slice(first), ...pieces.slice(0, first)]) {
    const before = ranges.at(-1);
    if (before === undefined || starts.has(piece.start) || !isAlike(before.owners, piece.owners))
      ranges.push(piece);
    else ranges[ranges.length - 1] = { ...before, end: piece.end };
  }
  return ranges;
});

/** Whether two parts of a range move in the same way, or neither moves. */
function isAlike(a: Owners, b: Owners): boolean {
  return a === b || (!isMovingToken(a) && !isMovingToken(b));
}
