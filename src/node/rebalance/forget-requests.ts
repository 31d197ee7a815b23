import { KvError } from '../../core/errors.js';
import type { ChangeOf, ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { forgottenBy, forgottenMembers } from '../../core/rebalance/forgotten.js';
import { refusedAsFinal } from '../../core/rebalance/plan-entries.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import { jobOf, type TopologyPlan } from '../../core/rebalance/topology-plan.js';
import { deadCheck } from './plan-checks.js';
import type { PlanInputs } from './plan-preview.js';
import { memberNamed } from './request-entries.js';

/**
 * Returns the entry with which the running plan continues without dead nodes.
 * @throws KvError KV_PLAN_REFUSED, KV_USAGE for an unknown node
 */
export function forgetDuringPlan(
  state: ClusterMetadata,
  { plan, nodes, commit }: { plan: TopologyPlan; nodes: readonly string[]; commit: boolean },
  inputs: PlanInputs,
): ChangeOf<'forget'> {
  const job = jobOf(plan);
  const members = nodes.map((name) => memberNamed(state, name));
  const node = nodes.join(' ');
  if (plan.step === 'prepare')
    throw refused(`plan ${job} has moved no data yet: cancel it, then forget ${node}`, job);
  if (!commit)
    throw refused(
      `forgetting takes effect at once while ${job} runs: omit --stage to forget ${node}`,
      job,
    );
  const failed = members
    .map((one) => deadCheck(one, inputs, 'stop it first'))
    .find(({ passed }) => !passed);
  if (failed !== undefined) throw refused(failed.message, job);
  const nodeIds = [
    ...new Set([...forgottenBy(state, plan.changes), ...members.map(({ nodeId }) => nodeId)]),
  ];
  const alive = { ...state, members: state.members.filter((one) => !nodeIds.includes(one.nodeId)) };
  const after = stateAfter(alive, plan.changes);
  const stranded = state.namespaces.find(
    (namespace, at) => hasReplicas(alive, namespace) && !hasReplicas(after, after.namespaces[at]!),
  );
  if (stranded !== undefined)
    throw refused(
      `without ${node}, ${job} would move namespace ${stranded.name} from live nodes to dead ones: start ${node}, or export and drop the namespace`,
      job,
    );
  return { kind: 'forget', plan: plan.id, nodeIds };
}

/** Whether a `forget` entry would change nothing, as when an operator repeats the command. */
export function isForgotten(state: ClusterMetadata, { nodeIds }: ChangeOf<'forget'>): boolean {
  const forgotten = forgottenMembers(state);
  return state.plan?.isFinal === true && nodeIds.every((nodeId) => forgotten.has(nodeId));
}

/**
 * Refuses to cancel a stored plan that reached `write-both` without becoming final. Its nodes may
 * have acknowledged writes without the forgotten owners. The log cannot refuse this entry, because
 * older logs contain it.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseLossyCancel(state: ClusterMetadata): void {
  const { plan } = state;
  if (plan?.step === 'write-both' && forgottenBy(state, plan.changes).size > 0)
    throw refusedAsFinal(state, plan);
}

function hasReplicas(...of: Parameters<typeof effectiveReplication>): boolean {
  return Object.values(effectiveReplication(...of)).some((count) => count > 0);
}

function refused(message: string, job: string): KvError {
  return new KvError('KV_PLAN_REFUSED', message, { hints: [`kv job show ${job}`] });
}
