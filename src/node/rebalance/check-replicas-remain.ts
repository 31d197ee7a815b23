import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { stateAfter } from '../../core/topology/planned-state.js';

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
  return after.namespaces.every((namespace) => lackOf(after, namespace) === undefined);
}

/**
 * Rejects a new namespace if all nodes that could store it are about to leave.
 * @throws KvError KV_PLAN_REFUSED
 */
export function checkReplicasExist(
  state: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
): void {
  refuseWithoutCopies(afterAll(state), namespace, ['kv cluster plan']);
}

function afterAll(state: ClusterMetadata): ClusterMetadata {
  return stateAfter(state, state.plan?.changes ?? state.staged ?? []);
}

function refuseWithoutCopies(
  after: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
  hints: readonly string[],
): void {
  const lack = lackOf(after, namespace);
  if (lack !== undefined) throw new KvError('KV_PLAN_REFUSED', lack, { hints });
}

function lackOf(
  after: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
): string | undefined {
  const { name, home } = namespace;
  const kept = effectiveReplication(after, namespace);
  if (home !== undefined && (kept[home] ?? 0) === 0)
    return `namespace ${name} would have no replicas in its home data centre, ${home}: move its home first`;
  if (Object.values(kept).some((count) => count > 0)) return undefined;
  return `namespace ${name} would have no replicas: no nodes remain in its data centres`;
}
