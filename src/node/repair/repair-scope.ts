import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { unknownNamespace } from '../../core/metadata/namespaces.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { PACE } from '../../core/pace-limits.js';
import type { RepairPlanView, RepairScope } from '../../core/repair/repair-views.js';
import { RING_SIZE, SLOT_SIZE, slotOf, tokenOf } from '../../core/ring/token.js';
import type { Steps } from '../../stdx/steps.js';
import { GROUPS_AT_ONCE, groupingSteps, type RepairGroup, RangeCount } from './repair-groups.js';

/**
 * Returns the groups in a scope.
 * @throws KvError KV_USAGE for an unknown node, KV_NAMESPACE_UNKNOWN for an unknown namespace
 */
export function* groupsInScope(
  view: ClusterView,
  scope: RepairScope,
): Steps<readonly RepairGroup[]> {
  const { metadata } = view;
  const owner = scope.node === undefined ? undefined : nodeIdOf(metadata, scope.node);
  const within = slotsOf(scope);
  const named = metadata.namespaces.filter(
    ({ name }) => scope.namespace === undefined || name === scope.namespace,
  );
  if (named.length === 0)
    throw unknownNamespace(
      metadata.namespaces.map(({ name }) => name),
      scope.namespace ?? '',
    );
  let groups: readonly RepairGroup[] = [];
  for (const namespace of named)
    groups = groups.concat(yield* groupingSteps(view, namespace, { owner, within }));
  return groups;
}

/** Previews a repair of these groups, given the owners that are alive now. */
export function* planOf(
  groups: readonly RepairGroup[],
  isAlive: (nodeId: NodeId) => boolean,
  nameOf: (nodeId: NodeId) => string,
): Steps<RepairPlanView> {
  const all = new RangeCount();
  const partial = new RangeCount();
  const blocked = new RangeCount();
  const ends = new Map<number, number>();
  const byOwner = new Map<NodeId, { node: string; ranges: RangeCount; alive: boolean }>();
  for (const [at, group] of groups.entries()) {
    const { owners, runs } = group;
    if ((at + 1) % GROUPS_AT_ONCE === 0) yield;
    let alive = 0;
    for (const nodeId of owners) {
      const owner = byOwner.getOrInsertComputed(nodeId, () => ({
        node: nameOf(nodeId),
        ranges: new RangeCount(),
        alive: isAlive(nodeId),
      }));
      owner.ranges.add(group);
      if (owner.alive) alive += 1;
    }
    all.add(group);
    for (const { from, to } of runs) ends.set(from, Math.max(to, ends.get(from) ?? 0));
    if (alive < owners.length) partial.add(group);
    // A live sole owner is trivially in sync. Any other range needs two live owners.
    if (alive < Math.min(2, owners.length)) blocked.add(group);
  }
  return {
    ranges: all.size,
    slots: coveredSlots(ends),
    partial: partial.size,
    blocked: blocked.size,
    owners: [...byOwner.values()]
      .map((one) => ({ ...one, ranges: one.ranges.size }))
      .sort((a, b) => (a.node < b.node ? -1 : 1)),
    bytesPerSecond: PACE.repair.max,
  };
}

/** Counts each slot once, although the runs of namespaces overlap. `ends` maps a run's start to its end. */
function coveredSlots(ends: ReadonlyMap<number, number>): number {
  let slots = 0;
  let reached = 0;
  for (const from of Uint32Array.from(ends.keys()).sort()) {
    const to = Math.max(reached, ends.get(from) ?? 0);
    slots += to - Math.max(from, reached);
    reached = to;
  }
  return slots;
}

function nodeIdOf({ members }: ClusterMetadata, name: string): NodeId {
  const present = members.filter(({ state }) => state !== 'removed');
  const found = present.find((member) => member.name === name || member.nodeId === name);
  if (found !== undefined) return found.nodeId;
  throw unknownNode(
    name,
    present.map((member) => member.name),
  );
}

/** Returns the slots selected by a range or a key, or their intersection if both are given. */
function slotsOf({ range, key }: RepairScope): readonly LeafRun[] | undefined {
  const ofRange = range && slotsIn(range);
  if (key === undefined) return ofRange;
  const slot = slotOf(tokenOf(key));
  const matches =
    ofRange === undefined || ofRange.some(({ from, to }) => from <= slot && slot < to);
  return matches ? [{ from: slot, to: slot + 1 }] : [];
}

/** Returns all slots that overlap a range. */
function slotsIn({ start, end }: NonNullable<RepairScope['range']>): readonly LeafRun[] {
  const first = slotStart(start);
  const last = slotEnd(end);
  // A range that wraps around into its starting slot covers the whole ring.
  return end <= start && first < last ? leafRunsOf(0, 0) : leafRunsOf(first, last);
}

function slotStart(token: number): number {
  return token - (token % SLOT_SIZE);
}

function slotEnd(token: number): number {
  return slotStart(token + SLOT_SIZE - 1) % RING_SIZE;
}
