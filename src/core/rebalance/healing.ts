import { formatDuration } from '../../stdx/duration.js';
import { namesText } from '../../stdx/wording.js';
import { badUsage, KvError } from '../errors.js';
import { LIMITS } from '../limits.js';
import type { ChangeOf, ClusterMetadata, NodeId } from '../metadata/cluster-metadata.js';
import { requireMember } from '../metadata/member-changes.js';
import { beginPlan, stageLeave, stepPlan } from './plan-entries.js';
import { healingPlan } from './topology-plan.js';

export type HealingChange = ChangeOf<'set-healing' | 'begin-healing' | 'end-healing'>;

/** Checks how long a machine may be down before healing removes it. @throws KvError KV_USAGE */
export function checkHealAfter(afterMs: number): void {
  const min = LIMITS.healMinAfterMs;
  const max = LIMITS.healMaxAfterMs;
  if (Number.isInteger(afterMs) && afterMs >= min && afterMs <= max) return;
  throw badUsage(
    `the wait before healing must be ${formatDuration(min)} to ${formatDuration(max)}: use a time such as 30m`,
  );
}

/** Applies an entry about healing. @throws KvError KV_USAGE, KV_PLAN_REFUSED */
export function changeHealing(state: ClusterMetadata, change: HealingChange): ClusterMetadata {
  const { healing, ...rest } = state;
  if (change.kind === 'set-healing') {
    if (change.afterMs === undefined) return rest;
    checkHealAfter(change.afterMs);
    return { ...rest, healing: { afterMs: change.afterMs, spared: [] } };
  }
  if (change.kind === 'end-healing') {
    const plan = healingPlan(state)?.id;
    const next =
      plan === undefined ? state : stepPlan(state, { kind: 'step-plan', plan, to: 'cancelled' });
    if (healing === undefined) return next;
    const spared = healing.spared.filter((nodeId) => !change.nodeIds.includes(nodeId));
    return { ...next, healing: { ...healing, spared } };
  }
  if (healing === undefined || state.staged !== undefined)
    throw new KvError('KV_PLAN_REFUSED', 'healing is off, or an operator has staged changes');
  const begun = beginPlan(
    change.nodeIds.reduce(
      (next, nodeId) => stageLeave(next, requireMember(next, nodeId), { isDead: true }),
      state,
    ),
  );
  return { ...begun, plan: begun.plan && { ...begun.plan, isHealing: true } };
}

/** Describes an entry about healing in one line. */
export function describeHealing(change: HealingChange, nameOf: (id: NodeId) => string): string {
  if (change.kind === 'set-healing')
    return change.afterMs === undefined
      ? 'healing is off'
      : `healing removes a machine that is down for ${formatDuration(change.afterMs)}`;
  const names = namesText(change.nodeIds.map(nameOf));
  return change.kind === 'begin-healing'
    ? `healing starts a plan that removes ${names}`
    : `${names} came back, and will stay in the cluster`;
}
