import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { moveBetween } from '../../core/rebalance/move-between.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { TombstoneUsage, UsageView } from '../../core/views/usage-views.js';
import type { Metrics } from '../../env/metrics.js';
import { safeSum } from '../../stdx/size.js';
import { allSteps } from '../../stdx/steps.js';
import type { KeyCounts, NoteLog } from '../../store/api/access.js';

/** Splits a store's count of tombstones by their cause. */
export function tombstoneUsage({
  keys,
  expired,
  bytes,
}: Readonly<Record<'keys' | 'expired' | 'bytes', number>>): TombstoneUsage {
  return { expired, deletes: Math.max(0, keys - expired), bytes };
}

export function scaled(
  { expired, deletes, bytes }: TombstoneUsage,
  factor: number,
): TombstoneUsage {
  const times = (value: number): number => Math.round(value * factor);
  return { expired: times(expired), deletes: times(deletes), bytes: times(bytes) };
}

/** Returns what this node stores of each namespace, or undefined if it has counted none. */
export function localUsage(
  view: ClusterView | undefined,
  counts: Pick<KeyCounts, 'of'> & { tombstonesOf(namespace: number): TombstoneUsage | undefined },
  notes?: Pick<NoteLog, 'sizes'>,
): UsageView | undefined {
  const sizes = notes?.sizes();
  const namespaces = userNamespaces(view?.metadata.namespaces ?? []).flatMap(
    ({ id, name, feed }) => {
      const tally = counts.of(id);
      const own = feed && { feedBytes: sizes?.get(feed.id) ?? 0 };
      return tally === undefined
        ? []
        : [{ name, ...tally, ...own, tombstones: counts.tombstonesOf(id) }];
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
  const counted = (): readonly (TombstoneUsage & { readonly name: string })[] =>
    (usage()?.namespaces ?? []).flatMap(({ name, tombstones }) =>
      tombstones === undefined ? [] : [{ name, ...tombstones }],
    );
  metrics.seriesFrom(
    {
      name: 'kv_namespace_tombstones',
      help: 'Tombstones that this node stores, by their cause: expiry or delete.',
      labelNames: ['namespace', 'cause'],
    },
    () =>
      counted().flatMap(({ name, expired, deletes }) => [
        { labels: [name, 'expiry'], value: expired },
        { labels: [name, 'delete'], value: deletes },
      ]),
  );
  metrics.gaugesFrom(
    {
      name: 'kv_namespace_tombstone_bytes',
      help: 'Disk space of the tombstones that this node stores.',
      label: 'namespace',
    },
    () => new Map(counted().map(({ name, bytes }) => [name, bytes])),
  );
}

/**
 * Estimates one copy of each namespace: what the reporting nodes store, divided by how many times
 * they cover the ring. The figure therefore holds while nodes are down.
 */
export function clusterUsage(view: ClusterView, all: readonly NodeReport[]): UsageView | undefined {
  // A node on the other side of a plan's end counts by another ring.
  const inStep = all.filter(({ planReport }) => planReport?.plan === view.metadata.plan?.id);
  const isPreview = view.metadata.plan?.step === 'prepare';
  const reports = isPreview || inStep.length === 0 ? all : inStep;
  const sums = new Map(
    userNamespaces(view.metadata.namespaces).map((namespace) => [
      namespace.name,
      { shares: storedShares(view, namespace, reports), keys: 0, bytes: 0, rings: 0 },
    ]),
  );
  const feeds = new Map<string, { readonly feedBytes: number }>();
  const dead = new Map<string, TombstoneUsage & { readonly rings: number }>();
  for (const { nodeId, usage } of reports)
    for (const { name, keys, bytes, feedBytes, tombstones } of usage?.namespaces ?? []) {
      if (feedBytes !== undefined)
        feeds.set(name, { feedBytes: safeSum(feeds.get(name)?.feedBytes ?? 0, feedBytes) });
      const sum = sums.get(name);
      const share = sum?.shares.get(nodeId);
      if (sum === undefined || share === undefined) continue;
      sum.keys += keys;
      sum.bytes = safeSum(sum.bytes, bytes);
      sum.rings += share;
      if (tombstones === undefined || share === 0) continue;
      const before = dead.get(name) ?? { expired: 0, deletes: 0, bytes: 0, rings: 0 };
      dead.set(name, {
        expired: before.expired + tombstones.expired,
        deletes: before.deletes + tombstones.deletes,
        bytes: safeSum(before.bytes, tombstones.bytes),
        rings: before.rings + share,
      });
    }
  const tombstonesOf = (name: string): TombstoneUsage | undefined => {
    const sum = dead.get(name);
    return sum && scaled(sum, 1 / sum.rings);
  };
  const namespaces = [...sums]
    .filter(([, { rings }]) => rings > 0)
    .map(([name, { keys, bytes, rings }]) => ({
      name,
      keys: Math.round(keys / rings),
      bytes: Math.round(bytes / rings),
      ...feeds.get(name),
      tombstones: tombstonesOf(name),
    }));
  return namespaces.length === 0 ? undefined : { namespaces };
}

/**
 * Returns the share of the ring that each node stores of a namespace. While a plan copies, only the
 * nodes that gain nothing know theirs. If there are none, the plan's progress stands in.
 */
function storedShares(
  view: ClusterView,
  namespace: Namespace,
  reports: readonly NodeReport[],
): ReadonlyMap<string, number> {
  const { planned, metadata } = view;
  const { plan } = metadata;
  const now = view.placementOf(namespace);
  const { holds } = now.shares();
  if (planned === undefined || plan === undefined || plan.step === 'prepare') return holds;
  const { gains } = allSteps(moveBetween(now, planned.placementOf(namespace)).steps());
  const steady = reports.flatMap(({ nodeId }) => {
    const share = holds.get(nodeId) ?? 0;
    return share === 0 || gains.has(nodeId) ? [] : [[nodeId, share] as const];
  });
  if (steady.length > 0) return new Map(steady);
  const shares = reports.map(({ planReport }) =>
    planReport?.plan === plan.id ? (planReport.progress?.share ?? 0) : 0,
  );
  const copied = plan.step === 'read-new' ? 1 : Math.max(0, ...shares);
  return new Map([...holds].map(([id, share]) => [id, share + copied * (gains.get(id) ?? 0)]));
}
