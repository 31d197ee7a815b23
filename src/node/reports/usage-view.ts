import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { UsageView } from '../../core/views/usage-views.js';
import type { Metrics } from '../../env/metrics.js';
import { safeSum } from '../../stdx/size.js';
import type { KeyCounts, NoteLog } from '../../store/api/access.js';

/** Returns what this node stores of each namespace, or undefined if it has counted none. */
export function localUsage(
  view: ClusterView | undefined,
  counts: Pick<KeyCounts, 'of'>,
  notes?: Pick<NoteLog, 'sizes'>,
): UsageView | undefined {
  const sizes = notes?.sizes();
  const namespaces = userNamespaces(view?.metadata.namespaces ?? []).flatMap(
    ({ id, name, feed }) => {
      const tally = counts.of(id);
      const own = feed && { feedBytes: sizes?.get(feed.id) ?? 0 };
      return tally === undefined ? [] : [{ name, ...tally, ...own }];
    },
  );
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
  const feeds = new Map<string, { readonly feedBytes: number }>();
  for (const { nodeId, usage } of reports)
    for (const { name, keys, bytes, feedBytes } of usage?.namespaces ?? []) {
      if (feedBytes !== undefined)
        feeds.set(name, { feedBytes: safeSum(feeds.get(name)?.feedBytes ?? 0, feedBytes) });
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
      ...feeds.get(name),
    }));
  return namespaces.length === 0 ? undefined : { namespaces };
}

/** Returns the share of the ring for which each node has all data of a namespace. */
function readShares(view: ClusterView, namespace: Namespace): ReadonlyMap<string, number> {
  const read = (view.metadata.plan?.step === 'read-new' ? view.planned : undefined) ?? view;
  return read.placementOf(namespace).shares().holds;
}
