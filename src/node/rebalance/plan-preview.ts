import type { Namespace, NodeId, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import type { PlanNodeView, PlanPreview } from '../../core/rebalance/topology-views.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { Placement } from '../../core/ring/placement.js';
import { changedPieces } from '../../core/ring/ring-pieces.js';
import { distanceBetween, RING_SIZE } from '../../core/ring/token.js';
import type { LivenessState, NodeReport } from '../../core/views/node-views.js';
import { perPair } from '../../stdx/per-pair.js';
import { safeSum } from '../../stdx/size.js';
import { clusterUsage } from '../admin/usage-view.js';
import type { ClusterView } from '../services.js';
import { streamRateOf } from './planned-views.js';

/** A part of a range, with its owners before and after the plan. */
export interface MovedPiece {
  /** The index of its range in the current ring. */
  readonly range: number;
  /** Share of the ring, 0..1. */
  readonly share: number;
  readonly old: readonly NodeId[];
  readonly next: readonly NodeId[];
}

/** The ranges whose owners a plan changes, and the namespaces in which they change alike. */
export interface Move {
  readonly namespaces: readonly Namespace[];
  readonly pieces: readonly MovedPiece[];
}

const piecesBetween = perPair((now: Placement, next: Placement): readonly MovedPiece[] =>
  changedPieces(now, next).map(({ start, end }) => ({
    range: now.ring.rangeIndexOf(start),
    share: distanceBetween(start, end) / RING_SIZE,
    old: now.replicaSetOf(start),
    next: next.replicaSetOf(start),
  })),
);

/**
 * Returns what the view's plan moves, in any step. A plan for a data centre moves every range, so
 * namespaces with equal replication share the work of examining them.
 */
export function movesOf(view: ClusterView): readonly Move[] {
  const { planned } = view;
  if (planned === undefined) return [];
  const moves = new Map<readonly MovedPiece[], readonly Namespace[]>();
  for (const namespace of view.metadata.namespaces) {
    const pieces = piecesBetween(view.placementOf(namespace), planned.placementOf(namespace));
    moves.set(pieces, [...(moves.get(pieces) ?? []), namespace]);
  }
  return [...moves].map(([pieces, namespaces]) => ({ pieces, namespaces }));
}

/** Counts the ranges that have a matching piece in any namespace. */
export function countRanges(
  moves: readonly Move[],
  matches: (piece: MovedPiece) => boolean = () => true,
): number {
  return new Set(moves.flatMap(({ pieces }) => pieces.filter(matches).map(({ range }) => range)))
    .size;
}

/** Whether a range gains an owner, so that its data must be copied. */
function isCopied({ old, next }: MovedPiece): boolean {
  return next.some((nodeId) => !old.includes(nodeId));
}

/** Node reports and liveness, used to preview and check a plan. */
export interface PlanInputs {
  readonly reports: ReadonlyMap<NodeId, NodeReport>;
  readonly stateOf: (nodeId: NodeId) => LivenessState;
  /** The new nodes that wait for a member's name. They give no report until they are staged. */
  readonly claimants?: readonly NodeDescriptor[];
}

/** Estimates how much data the view's plan moves. Does not run the checks. */
export function previewOf(
  view: ClusterView,
  { reports, stateOf }: PlanInputs,
): Omit<PlanPreview, 'checks'> {
  const moves = movesOf(view);
  const { namespaces } = view.metadata;
  const defaultNamespace =
    namespaces.find(({ id }) => id === DEFAULT_NAMESPACE.id) ?? DEFAULT_NAMESPACE;
  const { holds } = view.placementOf(defaultNamespace).shares();
  const after = (view.planned ?? view).placementOf(defaultNamespace).shares();
  const gained = gainedShares(
    moves.find((one) => one.namespaces.includes(defaultNamespace))?.pieces ?? [],
  );
  const hasData = view.metadata.opened;
  const bytes = gainedBytes(view, reports);
  const nodes = view.metadata.members
    .filter(({ state }) => state !== 'removed')
    .map(({ nodeId, name, state }): PlanNodeView => {
      const gains = gained.get(nodeId) ?? 0;
      const report = reports.get(nodeId);
      return {
        node: name,
        membership: state,
        liveness: stateOf(nodeId),
        holds: holds.get(nodeId) ?? 0,
        holdsAfter: after.holds.get(nodeId) ?? 0,
        gains,
        gainsBytes: bytes.get(nodeId) ?? 0,
        loadBytes: report?.loadBytes,
        diskFreeBytes: report?.diskFreeBytes,
        report: report?.planReport,
      };
    });
  const movedBytes = nodes.reduce((sum, { gainsBytes }) => safeSum(sum, gainsBytes), 0);
  const max = nodes.reduce((top, { gainsBytes }) => Math.max(top, gainsBytes), 0);
  return {
    ranges: view.ring.size,
    movingRanges: countRanges(moves),
    copiedRanges: hasData ? countRanges(moves, isCopied) : 0,
    movedBytes,
    // Nodes receive their ranges in parallel.
    movedMs: (max * 1000) / streamRateOf(view.metadata),
    nodes,
  };
}

/**
 * Estimates the bytes that each node gains. The loads give the amount, and the key counts divide it
 * among the namespaces. Without counts, all data is taken to be in `default`.
 */
export function gainedBytes(
  view: ClusterView,
  reports: PlanInputs['reports'],
): ReadonlyMap<NodeId, number> {
  const owners = [...reports].filter(([nodeId]) => view.ring.indexOf(nodeId) >= 0);
  const usage =
    clusterUsage(
      view,
      owners.map(([, report]) => report),
    )?.namespaces ?? [];
  const sizes = new Map(usage.map((one) => [one.name, storedBytes(one)]));
  if (usage.every(({ keys }) => keys === 0)) sizes.set(DEFAULT_NAMESPACE.name, 1);
  const gains = new Map<NodeId, number>();
  let held = 0;
  for (const { namespaces, pieces } of movesOf(view))
    for (const namespace of namespaces) {
      const size = sizes.get(namespace.name) ?? 0;
      if (size === 0) continue;
      const { holds } = view.placementOf(namespace).shares();
      for (const [nodeId] of owners) held += size * (holds.get(nodeId) ?? 0);
      for (const [nodeId, share] of gainedShares(pieces))
        gains.set(nodeId, (gains.get(nodeId) ?? 0) + size * share);
    }
  // The loads grow by what the owners gain. An unopened cluster has only store overhead.
  const load = owners.reduce(
    (sum, [, { loadBytes, planReport }]) => sum + loadBytes - (planReport?.movedBytes ?? 0),
    0,
  );
  const scale = view.metadata.opened && held > 0 ? Math.max(0, load) / held : 0;
  return new Map([...gains].map(([nodeId, size]) => [nodeId, Math.round(size * scale)]));
}

const knownGains = new WeakMap<readonly MovedPiece[], ReadonlyMap<NodeId, number>>();

/** Returns the share of the ring that each node gains through these ranges of one namespace. */
export function gainedShares(pieces: readonly MovedPiece[]): ReadonlyMap<NodeId, number> {
  const known = knownGains.get(pieces);
  if (known !== undefined) return known;
  const gains = new Map<NodeId, number>();
  knownGains.set(pieces, gains);
  for (const { share, old, next } of pieces)
    for (const nodeId of next)
      if (!old.includes(nodeId)) gains.set(nodeId, (gains.get(nodeId) ?? 0) + share);
  return gains;
}
