import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { stateAfter } from '../../core/topology/planned-state.js';

/**
 * Refuses what is staged, or a plan, after which no node would keep a copy of a namespace: its data would be on nodes that have left. It is asked before
 * anything is proposed, and not when an entry of the log is applied, so that every version applies the same entries.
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

/** The same of a namespace that is to be made: it may be meant for where all nodes are about to leave. @throws KvError KV_PLAN_REFUSED */
export function checkReplicasExist(
  state: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication'>,
): void {
  refuseWithoutCopies(afterAll(state), namespace, ['kv cluster plan']);
}

function afterAll(state: ClusterMetadata): ClusterMetadata {
  return stateAfter(state, state.plan?.changes ?? state.staged ?? []);
}

function refuseWithoutCopies(
  after: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication'>,
  hints: readonly string[],
): void {
  const copies = Object.values(effectiveReplication(after, namespace));
  if (copies.some((count) => count > 0)) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `namespace ${namespace.name} would have no copy: no node is left where it is kept`,
    { hints },
  );
}
