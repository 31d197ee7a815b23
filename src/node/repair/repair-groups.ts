import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ClusterMetadata, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { ownedRanges, type OwnedRange, type RangeView } from '../../core/topology/owner-ranges.js';
import { isMovingToken, type Owners } from '../../core/topology/owners.js';
import { perView } from '../../core/topology/per-view.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';

/** Slots of one namespace that have the same owners: what one repair goes over. */
export interface RepairGroup {
  readonly namespace: number;
  /** Sorted; of slots that move the old ones and the next ones. */
  readonly owners: readonly NodeId[];
  readonly runs: readonly LeafRun[];
  /** Ranges of the ring that these are. */
  readonly ranges: number;
  /** Present when a plan moves the slots: nothing of them may be forgotten then, for some owners have only a part of them. */
  readonly isMoving?: boolean | undefined;
  /** Owners that gain them, and held nothing of them when that began. */
  readonly gainers?: readonly NodeId[] | undefined;
}

/** Runs of slots that are repaired together at most: more of them with the same owners are another group. */
const RUNS_MOST = 64;

/** Which slots are meant: all that are named must hold. */
export interface GroupScope {
  readonly owner?: NodeId | undefined;
  /** Ascending. */
  readonly within?: readonly LeafRun[] | undefined;
}

interface OpenGroup extends Omit<RepairGroup, 'namespace'> {
  readonly runs: LeafRun[];
  ranges: number;
}

/** The slots of a namespace, by their owners, in the order of the ring; while they move their owners are all that writes go to. */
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
 * The groups that the slots of one belong to now: others when a plan has given them other owners since it was made, none when their
 * namespace was dropped.
 */
export function groupsNow(
  view: RangeView & { readonly metadata: Pick<ClusterMetadata, 'namespaces'> },
  { namespace: id, runs }: RepairGroup,
): readonly RepairGroup[] {
  const namespace = view.metadata.namespaces.find((one) => one.id === id);
  return namespace === undefined ? [] : repairGroups(view, namespace, { within: runs });
}

/** Whether all slots of a group still have the owners that it names, and move if it says so. */
export function isCurrent(view: Parameters<typeof groupsNow>[0], group: RepairGroup): boolean {
  const { owners, isMoving = false } = group;
  const now = groupsNow(view, group);
  const isSame = (one: RepairGroup): boolean =>
    one.owners.join() === owners.join() && (one.isMoving ?? false) === isMoving;
  return now.length > 0 && now.every(isSame);
}

/**
 * Who of the owners that are alive drives the repair of a group: one that all of them agree on, another one for each group,
 * so that nobody does it twice and the work is shared.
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
 * The ranges of the ring as it is, in its order; one of which parts move, or move in different ways, in its parts. So while a plan is only
 * prepared, and where it changes nothing, the ranges are the same as without one.
 */
const repairRanges = perView((view: RangeView, namespace): readonly OwnedRange[] => {
  const pieces = ownedRanges(view, namespace);
  if (view.planned === undefined) return pieces;
  const starts = new Set(view.ring.ranges().map(({ start }) => start));
  // Beginning with a range of the ring: parts of the last one, which wraps, come last.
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

/** Of two parts of one range: whether neither moves, or both in the same way. */
function isAlike(a: Owners, b: Owners): boolean {
  return a === b || (!isMovingToken(a) && !isMovingToken(b));
}
