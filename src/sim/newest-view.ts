import type { ClusterView } from '../core/metadata/cluster-view.js';
import { memberOf } from '../core/metadata/member-of.js';
import { decodeDataKey } from '../core/version/data-key.js';
import type { SimCluster } from './sim-cluster.js';

/** The newest cluster view that any running node has applied. */
export function newestViewOf(cluster: SimCluster): ClusterView | undefined {
  let newest: ClusterView | undefined;
  for (const { node } of cluster.running()) {
    const view = node.metadata.current();
    if (view !== undefined && view.metadata.epoch > (newest?.metadata.epoch ?? 0)) newest = view;
  }
  return newest;
}

/**
 * Names of a record's write replicas in the newest view. A dropped namespace has none. Undefined if
 * there is no view, or the namespace is newer.
 */
export function ownersOfData(
  cluster: SimCluster,
  dataKey: Uint8Array,
): readonly string[] | undefined {
  const view = newestViewOf(cluster);
  const { namespace: id, token } = decodeDataKey(dataKey);
  const namespace = view?.metadata.namespaces.find((one) => one.id === id);
  if (view === undefined || id > view.metadata.epoch) return undefined;
  if (namespace === undefined) return [];
  return view
    .ownersOf(namespace, token)
    .write.map((nodeId) => memberOf(view.metadata, nodeId)?.name ?? nodeId);
}
