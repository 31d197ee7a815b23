import { LIMITS } from '../../core/limits.js';
import type { Namespace, NodeId, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { placeRings, type ClusterView } from '../../core/metadata/cluster-view.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { streamRateOf } from '../../core/rebalance/plan-entries.js';
import type { PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { PlanNodeView, PlanPreview } from '../../core/rebalance/topology-views.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { Placement } from '../../core/ring/placement.js';
import { changedPieces } from '../../core/ring/ring-pieces.js';
import { distanceBetween, RING_SIZE } from '../../core/ring/token.js';
import type { LivenessState, NodeReport } from '../../core/views/node-views.js';
import { memoizeLazyPair } from '../../stdx/memoize-pair.js';
import { safeSum } from '../../stdx/size.js';
import { each, type Steps } from '../../stdx/steps.js';
import { clusterUsage } from '../reports/usage-view.js';

/** A part of a range, with its owners before and after the plan. */
export interface MovedPiece {
  /** The index of its range in the current ring. */
  readonly range: number;
  readonly old: readonly NodeId[];
  readonly next: readonly NodeId[];
}

/** The ranges whose owners a plan changes, and the namespaces in which they change alike. */
export interface Move {
  readonly namespaces: readonly Namespace[];
  readonly pieces: readonly MovedPiece[];
  /** The share of the ring that each node gains, in one namespace. */
  readonly gains: ReadonlyMap<NodeId, number>;
}

const moveBetween = memoizeLazyPair(function* (now: Placement, after: Placement) {
  const pieces: MovedPiece[] = [];
  const gains = new Map<NodeId, number>();
  yield* each(yield* changedPieces(now, after).steps(), ({ start, end }) => {
    const [old, next] = [now.replicaSetOf(start), after.replicaSetOf(start)];
    const share = distanceBetween(start, end) / RING_SIZE;
    pieces.push({ range: now.ring.rangeIndexOf(start), old, next });
    for (const id of next) if (!old.includes(id)) gains.set(id, (gains.get(id) ?? 0) + share);
  });
  // Sum the shares in steps now, because every caller reads them next.
  for (const placement of [now, after]) yield* placement.summed.steps();
  return { pieces, gains };
});

/**
 * Returns what the view's plan moves, in any step. A plan for a data centre moves every range, so
 * namespaces with equal replication share the work of examining them.
 */
export function* movesOf(view: ClusterView): Steps<readonly Move[]> {
  const { planned } = view;
  if (planned === undefined) return [];
  yield* placeRings(view);
  const moves = new Map<Omit<Move, 'namespaces'>, readonly Namespace[]>();
  for (const one of view.metadata.namespaces) {
    const move = yield* moveBetween(view.placementOf(one), planned.placementOf(one)).steps();
    moves.set(move, [...(moves.get(move) ?? []), one]);
  }
  return [...moves].map(([move, namespaces]) => ({ namespaces, ...move }));
}

/** Counts the ranges that have a matching piece in any namespace. */
export function* countRanges(
  moves: readonly Move[],
  matches: (piece: MovedPiece) => boolean = () => true,
): Steps<number> {
  const seen = new Uint8Array(LIMITS.ringTokens);
  let count = 0;
  for (const { pieces } of moves)
    yield* each(pieces, (piece) => {
      if (!matches(piece) || seen[piece.range] === 1) return;
      seen[piece.range] = 1;
      count += 1;
    });
  return count;
}

/** Whether a range gains an owner, so that its data must be copied. */
function isCopied({ old, next }: MovedPiece): boolean {
  return next.some((nodeId) => !old.includes(nodeId));
}

/** The input to the checks that run before a plan starts. */
export interface CheckedPlan {
  /** The cluster view as it would be in the plan's `prepare` step. */
  readonly view: ClusterView;
  readonly changes: readonly PlannedChange[];
  /** The id of the plan that is already running. */
  readonly running: number | undefined;
  /** The data centre that the operator asked to retire or abandon. */
  readonly removedDc?: string | undefined;
}

/** Node reports and liveness, used to preview and check a plan. */
export interface PlanInputs {
  readonly reports: ReadonlyMap<NodeId, NodeReport>;
  readonly stateOf: (nodeId: NodeId) => LivenessState;
  /** The new nodes that wait for a member's name. They give no report until they are staged. */
  readonly claimants?: readonly NodeDescriptor[];
}

/** Estimates how much data the view's plan moves. Does not run the checks. */
export function* previewOf(
  view: ClusterView,
  { reports, stateOf }: PlanInputs,
): Steps<Omit<PlanPreview, 'checks'>> {
  const moves = yield* movesOf(view);
  const { namespaces } = view.metadata;
  const defaultNamespace =
    namespaces.find(({ id }) => id === DEFAULT_NAMESPACE.id) ?? DEFAULT_NAMESPACE;
  const { holds } = view.placementOf(defaultNamespace).shares();
  const after = (view.planned ?? view).placementOf(defaultNamespace).shares();
  const gained = moves.find((one) => one.namespaces.includes(defaultNamespace))?.gains;
  const hasData = view.metadata.opened;
  const bytes = yield* gainedBytes(view, reports);
  yield;
  const nodes = view.metadata.members
    .filter(({ state }) => state !== 'removed')
    .map(({ nodeId, name, state }): PlanNodeView => {
      const gains = gained?.get(nodeId) ?? 0;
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
    movingRanges: yield* countRanges(moves),
    copiedRanges: hasData ? yield* countRanges(moves, isCopied) : 0,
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
export function* gainedBytes(
  view: ClusterView,
  reports: PlanInputs['reports'],
): Steps<ReadonlyMap<NodeId, number>> {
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
  for (const { namespaces, gains: shares } of yield* movesOf(view))
    for (const namespace of namespaces) {
      const size = sizes.get(namespace.name) ?? 0;
      if (size === 0) continue;
      yield;
      const { holds } = view.placementOf(namespace).shares();
      for (const [nodeId] of owners) held += size * (holds.get(nodeId) ?? 0);
      for (const [nodeId, share] of shares)
        gains.set(nodeId, (gains.get(nodeId) ?? 0) + size * share);
    }
  // Subtract what the plan has already moved, or the estimate would grow as the plan runs. An
  // unopened cluster has only store overhead.
  const load = owners.reduce(
    (sum, [, { loadBytes, planReport }]) => sum + loadBytes - (planReport?.movedBytes ?? 0),
    0,
  );
  const scale = view.metadata.opened && held > 0 ? Math.max(0, load) / held : 0;
  return new Map([...gains].map(([nodeId, size]) => [nodeId, Math.round(size * scale)]));
}
