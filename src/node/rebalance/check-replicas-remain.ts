import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { lackOfReplicas } from '../../core/rebalance/later-changes.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';

/**
 * Rejects staged changes or a plan that would leave a namespace without replicas, stranding its
 * data on departed nodes. The check runs before proposing, not when an entry is applied, so that
 * all releases apply the same entries.
 * @throws KvError KV_PLAN_REFUSED
 */
export function checkReplicasRemain(state: ClusterMetadata): void {
  const after = afterAll(state);
  for (const namespace of after.namespaces)
    refuseWithoutCopies(after, namespace, [
      `kv namespace show ${namespace.name}`,
      'kv help namespace alter',
      'kv cluster plan',
    ]);
}

/** Whether `checkReplicasRemain` would pass. */
export function keepsReplicas(state: ClusterMetadata): boolean {
  const after = afterAll(state);
  return after.namespaces.every((namespace) => lackOfReplicas(after, namespace) === undefined);
}

/**
 * Rejects a new namespace if all nodes that could store it are about to leave, or if it names a
 * data centre that the running plan empties.
 * @throws KvError KV_PLAN_REFUSED
 */
export function checkReplicasExist(
  state: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
): void {
  refuseWithoutCopies(afterAll(state), namespace, ['kv cluster plan']);
  const left = ringMembers(stateAfter(state, state.plan?.changes ?? []));
  const gone = Object.keys(namespace.replication ?? {}).find((dc) =>
    left.every((one) => one.dc !== dc),
  );
  if (gone !== undefined)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `data centre ${gone} is leaving the cluster: leave it out of the replication of ${namespace.name}`,
      { hints: ['kv cluster plan'] },
    );
}

function afterAll(state: ClusterMetadata): ClusterMetadata {
  return stateAfter(state, state.plan?.changes ?? state.staged ?? []);
}

function refuseWithoutCopies(
  after: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
  hints: readonly string[],
): void {
  const lack = lackOfReplicas(after, namespace);
  if (lack !== undefined) throw new KvError('KV_PLAN_REFUSED', lack, { hints });
}
