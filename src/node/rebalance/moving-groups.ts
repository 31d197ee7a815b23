import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { OwnedRange } from '../../core/rebalance/owner-ranges.js';
import type { Owners } from '../../core/rebalance/owners.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { each, type Steps } from '../../stdx/steps.js';
import { neighboursJoined } from '../repair/repair-groups.js';

/** Slots of one namespace that have the same old owners and the same new owners. */
export interface MovingGroup extends MovingRuns {
  readonly key: string;
  /** The keys of the groups that were merged into this one. */
  readonly merged?: readonly string[];
  readonly namespace: number;
}

export interface MovingRuns {
  readonly owners: Owners;
  readonly runs: readonly LeafRun[];
  /** Number of ring ranges in the group. */
  readonly ranges: number;
}

/** Maximum slot runs per group. It bounds the work between the points at which a move can stop. */
const MAX_RUNS = 64;

/**
 * Groups a namespace's moving ranges, in ring order. Nodes of every release must find the same groups,
 * because each takes its share by `moverOf`.
 */
export function* movingGroups(
  ranges: readonly OwnedRange[],
  isOwn: (group: MovingRuns) => boolean,
) {
  const open = new Map<Owners, { runs: LeafRun[]; ranges: number }>();
  const groups: { owners: Owners; runs: LeafRun[]; ranges: number }[] = [];
  yield* each(ranges, ({ start, end, owners }) => {
    if (owners.old === owners.next) return;
    let group = open.get(owners);
    if (group === undefined || group.runs.length >= MAX_RUNS) {
      const fresh = { owners, runs: [], ranges: 0 };
      open.set(owners, fresh);
      groups.push(fresh);
      group = fresh;
    }
    group.runs.push(...leafRunsOf(start, end));
    group.ranges += 1;
  });
  const own: MovingRuns[] = [];
  yield* each(groups, (group) => isOwn(group) && own.push(group));
  return own;
}

/** Returns the new owners that were not owners before the plan. */
export function gainersOf({ old, next }: Owners): readonly NodeId[] {
  return next.filter((nodeId) => !old.includes(nodeId));
}

/**
 * Picks the same one of the candidates on every node. A gaining node moves a group if there is one,
 * so that most data crosses the network only once.
 */
export function moverOf({ runs }: MovingRuns, candidates: readonly NodeId[]): NodeId | undefined {
  if (candidates.length === 0) return undefined;
  const sorted = candidates.toSorted();
  const hash = murmur3_x86_32(utf8Encode(`${sorted.join()} ${runs[0]?.from ?? 0}`), 0);
  return sorted[hash % sorted.length];
}

/** Collects the groups that differ only in their slots and in the order of their owners. */
export function* alikeSets(
  groups: readonly MovingGroup[],
): Steps<readonly (readonly MovingGroup[])[]> {
  const sets = new Map<string, MovingGroup[]>();
  yield* each(groups, (group) => {
    const { old, next } = group.owners;
    const name = `${group.namespace} ${old.toSorted().join()} ${next.toSorted().join()}`;
    sets.getOrInsert(name, []).push(group);
  });
  return [...sets.values()];
}

/** Merges one of the `alikeSets`. No condition of a transfer depends on the order of the owners. */
export function mergedGroup(alike: readonly MovingGroup[]): MovingGroup {
  return {
    ...alike[0]!,
    merged: alike.map(({ key }) => key),
    runs: neighboursJoined(alike.flatMap(({ runs }) => runs)),
    ranges: sumOf(alike),
  };
}

/** Counts the ranges of the groups. */
export function sumOf(groups: readonly MovingGroup[]): number {
  return groups.reduce((sum, { ranges }) => sum + ranges, 0);
}
