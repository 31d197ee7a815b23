import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { UsageView } from '../../core/views/usage-views.js';
import type { Metrics } from '../../env/metrics.js';
import { safeSum } from '../../stdx/size.js';
import type { KeyCounts } from '../../store/api/access.js';

/** Returns what this node stores of each namespace, or undefined if it has counted none. */
export function localUsage(
  view: ClusterView | undefined,
  counts: Pick<KeyCounts, 'of'>,
): UsageView | undefined {
  const namespaces = userNamespaces(view?.metadata.namespaces ?? []).flatMap(({ id, name }) => {
    const tally = counts.of(id);
    return tally === undefined ? [] : [{ name, ...tally }];
  });
  return namespaces.length === 0 ? undefined : { namespaces };
}

/** Registers the gauges of `localUsage`. */
export function usageMetrics(metrics: Metrics, usage: () => UsageView | undefined): void {
  const byNamespace = (field: 'keys' | 'bytes') => (): ReadonlyMap<string, number> =>
    new Map(usage()?.namespaces.map((one) => [one.name, one[field]]));
  metrics.gaugesFrom(
    { name: 'kv_namespace_keys', help: 'Live keys that this node stores.', label: 'namespace' },
    byNamespace('keys'),
  );
  metrics.gaugesFrom(
    {
      name: 'kv_namespace_bytes',
      help: 'Bytes of the live keys and values that this node stores.',
      label: 'namespace',
    },
    byNamespace('bytes'),
  );
}

/**
 * Estimates one copy of each namespace: what the reporting nodes store, divided by how many times
 * they cover the ring. The figure therefore holds while nodes are down.
 */
export function clusterUsage(
  view: ClusterView,
  reports: readonly NodeReport[],
): UsageView | undefined {
  const sums = new Map(
    userNamespaces(view.metadata.namespaces).map((namespace) => [
      namespace.name,
      { shares: readShares(view, namespace), keys: 0, bytes: 0, rings: 0 },
    ]),
  );
  for (const { nodeId, usage } of reports)
    for (const { name, keys, bytes } of usage?.namespaces ?? []) {
      const sum = sums.get(name);
      const share = sum?.shares.get(nodeId);
      if (sum === undefined || share === undefined) continue;
      sum.keys += keys;
      sum.bytes = safeSum(sum.bytes, bytes);
      sum.rings += share;
    }
  const namespaces = [...sums]
    .filter(([, { rings }]) => rings > 0)
    .map(([name, { keys, bytes, rings }]) => ({
      name,
      keys: Math.round(keys / rings),
      bytes: Math.round(bytes / rings),
    }));
  return namespaces.length === 0 ? undefined : { namespaces };
}

/** Returns the share of the ring for which each node has all data of a namespace. */
function readShares(view: ClusterView, namespace: Namespace): ReadonlyMap<string, number> {
  const read = (view.metadata.plan?.step === 'read-new' ? view.planned : undefined) ?? view;
  return read.placementOf(namespace).shares().holds;
}
