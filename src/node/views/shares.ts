import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView, PlannedView } from '../../core/metadata/cluster-view.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import type { Placement } from '../../core/ring/placement.js';
import type { Ring, RingMember } from '../../core/ring/ring.js';
import { RING_SIZE } from '../../core/ring/token.js';
import type { RingView } from '../../core/views/ring-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { Clock } from '../../env/clock.js';
import { Incremental, inForeground } from '../../pacing/incremental.js';
import type { Steps } from '../../stdx/steps.js';
import { movesOf } from '../rebalance/plan-preview.js';

/** Width of the ring diagram in cells, chosen to fit an 80-column table. */
const STRIP_CELLS = 40;
const CELL_SIZE = RING_SIZE / STRIP_CELLS;

/** How one placement divides the ring. Shares are fractions of the token space. */
export interface Shares {
  readonly primary: ReadonlyMap<NodeId, number>;
  readonly holds: ReadonlyMap<NodeId, number>;
  /** Each node's share, as primary replica, of every 1/40 of the token space. */
  readonly strips: ReadonlyMap<NodeId, readonly number[]>;
  readonly replicaSets: RingView['replicaSets'];
}

/** A placement is immutable, and outlives the epochs that do not change ownership. */
const sharesByPlacement = new WeakMap<Placement, Incremental<Shares>>();

/** Returns the shares in the default namespace. */
export function sharesOf(view: ClusterView): Shares {
  return sharesIn(view, defaultNamespace(view)).get();
}

/** Computes the shares and moves that views read, without blocking the event loop. */
export async function prepareShares(view: ClusterView, clock: Clock): Promise<void> {
  await inForeground(clock, movesOf(view));
  for (const namespace of view.metadata.namespaces)
    await inForeground(clock, view.placementOf(namespace).summed.steps());
  await sharesIn(view, defaultNamespace(view)).prepare(clock);
}

export function defaultNamespace({ metadata }: ClusterView): Namespace {
  return namespaceNamed(metadata.namespaces, DEFAULT_NAMESPACE.name);
}

function sharesIn(view: PlannedView, namespace: Namespace): Incremental<Shares> {
  const placement = view.placementOf(namespace);
  return sharesByPlacement.getOrInsertComputed(
    placement,
    () => new Incremental(computeShares(view.ring, placement)),
  );
}

function* computeShares(ring: Ring, placement: Placement): Steps<Shares> {
  const { members } = ring;
  const racks = placesOf(members, 'rack');
  const hosts = placesOf(members, 'host');
  const strips = members.map(() => new Array<number>(STRIP_CELLS).fill(0));
  // One set for each lowest member, because a single large set stalls when it grows.
  const distinct = members.map(() => new Set<string>());
  const replicas = new Uint16Array(placement.width);
  let spanningRacks = 0;
  let spanningHosts = 0;
  for (let index = 0; index < ring.size; index++) {
    if (index > 0 && index % VIEW_LIMITS.rangesAtOnce === 0) yield;
    for (let at = 0; at < replicas.length; at++) replicas[at] = placement.memberAt(index, at);
    const end = index + 1 < ring.size ? ring.tokenAt(index + 1) : ring.tokenAt(0) + RING_SIZE;
    if (replicas.length > 0) addToStrip(strips[replicas[0]!]!, ring.tokenAt(index), end);
    if (areApart(replicas, racks)) spanningRacks += 1;
    if (areApart(replicas, hosts)) spanningHosts += 1;
    let key = '';
    for (const member of replicas.sort()) key += String.fromCharCode(member);
    distinct[replicas[0] ?? 0]!.add(key);
  }
  const { primary, holds } = placement.shares();
  const sets = distinct.reduce((sum, { size }) => sum + size, 0);
  return {
    primary,
    holds,
    strips: new Map(
      members.flatMap(({ nodeId }, at) => (primary.has(nodeId) ? [[nodeId, strips[at]!]] : [])),
    ),
    replicaSets: { distinct: sets, spanningRacks, spanningHosts, total: ring.size },
  };
}

/** Numbers the members' racks, or their hosts. */
function placesOf(members: readonly RingMember[], by: 'rack' | 'host'): readonly number[] {
  const numbers = new Map(members.map((member, at) => [`${member.dc}/${member[by]}`, at]));
  return members.map((member) => numbers.get(`${member.dc}/${member[by]}`) ?? 0);
}

/** Whether no two of the replicas share a place. */
function areApart(replicas: Uint16Array, places: readonly number[]): boolean {
  for (let a = 1; a < replicas.length; a++)
    for (let b = 0; b < a; b++) if (places[replicas[a]!] === places[replicas[b]!]) return false;
  return true;
}

function addToStrip(strip: number[], start: number, end: number): void {
  // Increment the cell index instead of recomputing it: a boundary divided by the cell size can
  // round down to the previous cell.
  let cell = Math.floor(start / CELL_SIZE);
  for (let at = start; at < end; cell++) {
    const cellEnd = Math.min(end, (cell + 1) * CELL_SIZE);
    strip[cell % STRIP_CELLS]! += (cellEnd - at) / CELL_SIZE;
    at = cellEnd;
  }
}
