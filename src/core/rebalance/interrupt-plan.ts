import { KvError } from '../errors.js';
import type { ChangeOf, ClusterMetadata } from '../metadata/cluster-metadata.js';
import { forgottenBy } from './forgotten.js';
import { planRunningError, requirePlan, withLeaving } from './plan-entries.js';
import { isUrgent, jobOf, type TopologyPlan } from './topology-plan.js';

/**
 * Starts the staged removals and replacements of dead nodes ahead of the running plan.
 *
 * The running plan's own removals and replacements go with them, because no range can move to a
 * dead node. Its other changes wait. If it has no others, it keeps its id.
 * @throws KvError KV_EPOCH_CHANGED, KV_PLAN_REFUSED
 */
export function interruptPlan(
  state: ClusterMetadata,
  { plan: id }: ChangeOf<'interrupt-plan'>,
): ClusterMetadata {
  const plan = requirePlan(state, id);
  const { staged = [], ...rest } = state;
  if (!staged.some(isUrgent)) throw planRunningError(plan);
  refuseUninterruptible(state, plan);
  const epoch = state.epoch + 1;
  const changes = [...plan.changes, ...staged].filter(isUrgent);
  const waiting = plan.changes.filter((one) => !isUrgent(one));
  const paused = plan.paused && plan.pausedFor === undefined;
  const interrupted = waiting.length === 0 ? plan.interrupted : { id, changes: waiting, paused };
  const left = staged.filter((one) => !isUrgent(one));
  return {
    ...rest,
    ...(left.length === 0 ? {} : { staged: left }),
    members: withLeaving(state.members, changes),
    plan: {
      id: waiting.length === 0 ? id : epoch,
      step: 'prepare',
      stepEpoch: epoch,
      changes,
      paused: false,
      origin: plan.origin ?? id,
      ...(interrupted === undefined ? {} : { interrupted }),
    },
    placementEpoch: epoch,
  };
}

/**
 * Refuses to interrupt a plan whose ranges can no longer return to their old owners. An
 * interruption returns them all, as a cancellation does.
 */
function refuseUninterruptible(state: ClusterMetadata, plan: TopologyPlan): void {
  const job = jobOf(plan);
  if (plan.step !== 'prepare' && forgottenBy(state, plan.changes).size > 0)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `plan ${job} forgets nodes, so it cannot be interrupted: wait for it, or forget this node too`,
      { hints: [`kv job watch ${job}`, 'kv help node remove'] },
    );
  if (plan.step === 'read-new')
    throw new KvError(
      'KV_PLAN_REFUSED',
      `plan ${job} has moved all its data and is about to finish: try again when it has`,
      { hints: [`kv job watch ${job}`] },
    );
}
