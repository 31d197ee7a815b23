import type { Namespace, NodeId, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import type { PlanNodeView, PlanPreview } from '../../core/rebalance/topology-views.js';
import { bytesOfRing } from '../../core/ring/bytes-of-ring.js';
import type { Placement } from '../../core/ring/placement.js';
import { changedPieces, RingPieces } from '../../core/ring/ring-pieces.js';
import { distanceBetween, RING_SIZE } from '../../core/ring/token.js';
import type { LivenessState, NodeReport } from '../../core/views/node-views.js';
import { perPair } from '../../stdx/per-pair.js';
import { safeSum } from '../../stdx/size.js';
import type { ClusterView } from '../services.js';
import { streamRateOf } from './planned-views.js';

/** A range of the ring, with its owners before and after the plan. */
export interface MovedPiece {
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

/** Counts the matching ranges of all namespaces. */
export function countPieces(
  moves: readonly Move[],
  matches: (piece: MovedPiece) => boolean = () => true,
): number {
  return moves.reduce(
    (sum, one) => sum + one.namespaces.length * one.pieces.filter(matches).length,
    0,
  );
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
  const kept = [...reports].map(([nodeId, { loadBytes }]) => ({
    holds: holds.get(nodeId) ?? 0,
    loadBytes,
  }));
  // An unopened cluster has no data to move, only store overhead.
  const hasData = view.metadata.opened;
  const density = hasData ? (bytesOfRing(kept) ?? 0) : 0;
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
        gainsBytes: Math.round(gains * density),
        loadBytes: report?.loadBytes,
        diskFreeBytes: report?.diskFreeBytes,
        report: report?.planReport,
      };
    });
  const movedBytes = nodes.reduce((sum, { gainsBytes }) => safeSum(sum, gainsBytes), 0);
  const max = nodes.reduce((bytes, { gainsBytes }) => Math.max(bytes, gainsBytes), 0);
  return {
    ranges: RingPieces.of(view.ring, view.planned?.ring).size * namespaces.length,
    movingRanges: countPieces(moves),
    copiedRanges: hasData ? countPieces(moves, isCopied) : 0,
    movedBytes,
    // Nodes receive their ranges in parallel.
    movedMs: (max * 1000) / streamRateOf(view.metadata),
    nodes,
  };
}

/** Returns the share of the ring that each node gains through these ranges of one namespace. */
export function gainedShares(pieces: readonly MovedPiece[]): ReadonlyMap<NodeId, number> {
  const gains = new Map<NodeId, number>();
  for (const { share, old, next } of pieces)
    for (const nodeId of next)
      if (!old.includes(nodeId)) gains.set(nodeId, (gains.get(nodeId) ?? 0) + share);
  return gains;
}
