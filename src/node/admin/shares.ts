import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import type { Placement } from '../../core/ring/placement.js';
import type { Ring, RingMember } from '../../core/ring/ring.js';
import { RING_SIZE } from '../../core/ring/token.js';
import type { RingView } from '../../core/views/ring-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { Clock } from '../../env/clock.js';
import { Incremental, type Steps } from '../../env/incremental.js';
import type { ClusterView, PlannedView } from '../services.js';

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

/** Returns the share of the ring for which each node has all data of a namespace. */
export function readShares(view: ClusterView, namespace: Namespace): Shares['holds'] {
  return sharesIn(readRing(view), namespace).get().holds;
}

/** Computes what `sharesOf` and `readShares` return, without blocking the event loop. */
export async function prepareShares(view: ClusterView, clock: Clock): Promise<void> {
  await sharesIn(view, defaultNamespace(view)).prepare(clock);
  for (const namespace of view.metadata.namespaces)
    await sharesIn(readRing(view), namespace).prepare(clock);
}

export function defaultNamespace({ metadata }: ClusterView): Namespace {
  return namespaceNamed(metadata.namespaces, DEFAULT_NAMESPACE.name);
}

function readRing(view: ClusterView): PlannedView {
  return (view.metadata.plan?.step === 'read-new' ? view.planned : undefined) ?? view;
}

function sharesIn(view: PlannedView, namespace: Namespace): Incremental<Shares> {
  const placement = view.placementOf(namespace);
  const shares =
    sharesByPlacement.get(placement) ?? new Incremental(computeShares(view.ring, placement));
  sharesByPlacement.set(placement, shares);
  return shares;
}

function* computeShares(ring: Ring, placement: Placement): Steps<Shares> {
  const members = new Map(ring.members.map((member) => [member.nodeId, member]));
  const positions = new Map(ring.members.map(({ nodeId }, at) => [nodeId, at]));
  const primary = new Map<NodeId, number>();
  const holds = new Map<NodeId, number>();
  const strips = new Map<NodeId, number[]>();
  // One set for each lowest member, because a single large set stalls when it grows.
  const distinct = ring.members.map(() => new Set<string>());
  let [spanningRacks, spanningHosts] = [0, 0];
  for (let index = 0; index < ring.size; index++) {
    if (index > 0 && index % VIEW_LIMITS.rangesAtOnce === 0) yield;
    const start = ring.tokenAt(index);
    const end = index + 1 < ring.size ? ring.tokenAt(index + 1) : ring.tokenAt(0) + RING_SIZE;
    const replicas = placement.replicaSetAt(index);
    const places = replicas.map((id) => members.get(id)!);
    const sorted = replicas.map((id) => positions.get(id)!).sort((a, b) => a - b);
    distinct[sorted[0] ?? 0]!.add(String.fromCharCode(...sorted));
    if (areApart(places, 'rack')) spanningRacks += 1;
    if (areApart(places, 'host')) spanningHosts += 1;
    const share = (end - start) / RING_SIZE;
    for (const id of replicas) holds.set(id, (holds.get(id) ?? 0) + share);
    const [first] = replicas;
    if (first === undefined) continue;
    primary.set(first, (primary.get(first) ?? 0) + share);
    const strip = strips.get(first) ?? new Array<number>(STRIP_CELLS).fill(0);
    strips.set(first, strip);
    addToStrip(strip, start, end);
  }
  const sets = distinct.reduce((sum, { size }) => sum + size, 0);
  const replicaSets = { distinct: sets, spanningRacks, spanningHosts, total: ring.size };
  return { primary, holds, strips, replicaSets };
}

/** Whether no two of the members share a rack, or a host. */
function areApart(members: readonly RingMember[], by: 'rack' | 'host'): boolean {
  return members.every(
    (one, at) => members.findIndex((other) => other.dc === one.dc && other[by] === one[by]) === at,
  );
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
