import { memberOf } from '../../core/metadata/member-of.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { namesText } from '../../stdx/wording.js';
import { clusterViewOf } from '../metadata/cluster-view.js';
import type { ClusterView } from '../services.js';
import { gainedShares, piecesOf, type MovedPiece } from './plan-preview.js';

/** Removal is advised if it is at least this many times faster. */
const MIN_SPEED_UP = 2;

/**
 * Advises removing dead nodes instead of replacing them, if that restores their replicas sooner.
 * Nodes receive in parallel, so a plan takes as long as its largest gain.
 */
export function removalAdvice(
  { metadata }: ClusterView,
  pieces: readonly MovedPiece[],
): readonly PlanCheck[] {
  const { plan, namespaces } = metadata;
  const dead = plan?.changes.flatMap((one) => (one.kind === 'join' ? (one.replaces ?? []) : []));
  if (plan === undefined || dead === undefined || dead.length === 0) return [];
  const changes = plan.changes.map((one): PlannedChange =>
    one.kind === 'join' && one.replaces !== undefined
      ? { kind: 'leave', nodeId: one.replaces, isDead: true }
      : one,
  );
  const after = stateAfter(metadata, changes);
  const keepsReplicas = namespaces.every((namespace) => {
    const left = effectiveReplication(after, namespace);
    const now = Object.entries(effectiveReplication(metadata, namespace));
    return now.every(([dc, count]) => (left[dc] ?? 0) >= count);
  });
  if (!keepsReplicas) return [];
  const removal = gainsOf(piecesOf(clusterViewOf({ ...metadata, plan: { ...plan, changes } })));
  const times = Math.max(...gainsOf(pieces)) / Math.max(...removal);
  if (removal.length === 0 || times < MIN_SPEED_UP) return [];
  const names = namesText(dead.map((nodeId) => memberOf(metadata, nodeId)?.name ?? nodeId));
  const message = `removing ${names} restores the replicas about ${Math.round(times)} times faster, because ${removal.length} nodes share the work; a new node can join afterwards`;
  return [{ name: 'nodes', passed: false, message }];
}

/** Returns the share of the ring that each gaining node receives, summed over the namespaces. */
function gainsOf(pieces: readonly MovedPiece[]): readonly number[] {
  return [...gainedShares(pieces).values()];
}
