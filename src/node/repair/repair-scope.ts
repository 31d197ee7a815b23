import { leafRunsOf, leavesIn, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNamespace } from '../../core/metadata/namespaces.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { RING_SIZE, SLOT_SIZE, slotOf, tokenOf } from '../../core/ring/token.js';
import type { RepairPlanView, RepairScope } from '../../core/views/repair-views.js';
import type { ClusterView } from '../services.js';
import { repairGroups, type RepairGroup } from './repair-groups.js';
import { REPAIR_LIMITS } from './repair-limits.js';

/**
 * Returns the groups in a scope.
 * @throws KvError KV_USAGE for an unknown node, KV_NAMESPACE_UNKNOWN for an unknown namespace
 */
export function groupsInScope(view: ClusterView, scope: RepairScope): readonly RepairGroup[] {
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
  return named.flatMap((namespace) => repairGroups(view, namespace, { owner, within }));
}

/** Previews a repair of these groups, given the owners that are alive now. */
export function planOf(
  groups: readonly RepairGroup[],
  isAlive: (nodeId: NodeId) => boolean,
  nameOf: (nodeId: NodeId) => string,
): RepairPlanView {
  const ranges = (some: readonly RepairGroup[]): number =>
    some.reduce((sum, group) => sum + group.ranges, 0);
  const alive = ({ owners }: RepairGroup): number => owners.filter(isAlive).length;
  const owners = [...new Set(groups.flatMap((group) => group.owners))].map((nodeId) => ({
    node: nameOf(nodeId),
    ranges: ranges(groups.filter((group) => group.owners.includes(nodeId))),
    alive: isAlive(nodeId),
  }));
  return {
    ranges: ranges(groups),
    slots: groups.reduce((sum, { runs }) => sum + leavesIn(runs), 0),
    partial: ranges(groups.filter((group) => alive(group) < group.owners.length)),
    // A live sole owner is trivially in sync. Any other range needs two live owners.
    blocked: ranges(groups.filter((group) => alive(group) < Math.min(2, group.owners.length))),
    owners: owners.sort((a, b) => (a.node < b.node ? -1 : 1)),
    bytesPerSecond: REPAIR_LIMITS.bytesPerSecond,
  };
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
  const isMeant =
    ofRange === undefined || ofRange.some(({ from, to }) => from <= slot && slot < to);
  return isMeant ? [{ from: slot, to: slot + 1 }] : [];
}

/** Returns all slots that overlap a range. */
function slotsIn({ start, end }: NonNullable<RepairScope['range']>): readonly LeafRun[] {
  const [first, last] = [slotStart(start), slotEnd(end)];
  // A range that wraps around into its starting slot covers the whole ring.
  return end <= start && first < last ? leafRunsOf(0, 0) : leafRunsOf(first, last);
}

function slotStart(token: number): number {
  return token - (token % SLOT_SIZE);
}

function slotEnd(token: number): number {
  return slotStart(token + SLOT_SIZE - 1) % RING_SIZE;
}
