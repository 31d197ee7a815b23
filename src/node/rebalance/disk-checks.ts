import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { compressedIds, DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { bytesOfRing } from '../../core/ring/bytes-of-ring.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { formatSize } from '../../stdx/size.js';
import { each, type Steps } from '../../stdx/steps.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { Move } from './plan-preview.js';

type DiskReports = ReadonlyMap<
  NodeId,
  Pick<NodeReport, 'loadBytes' | 'diskBytes' | 'diskFreeBytes' | 'diskReserveBytes' | 'log'>
>;

/** The share of a disk's free space that a plan must leave unused. */
const FREE_SHARE = 0.2;
/** The check name used for warnings. */
const WARNS = 'nodes';

/**
 * Checks that the moved data fits on the disks of the nodes that gain ranges. The check assumes
 * that all data is in `default`. If a disk would overflow only when another namespace holds the
 * data, it warns without blocking.
 */
export function* diskChecks(
  view: ClusterView,
  moves: readonly Move[],
  reports: DiskReports,
): Steps<readonly PlanCheck[]> {
  const { metadata } = view;
  // An unopened cluster has no data to move, only store overhead.
  const gains = metadata.opened ? gainsOf(view, moves, reports) : [];
  const byNode = new Map<NodeId, Gain[]>();
  yield* each(gains, (gain) => byNode.getOrInsert(gain.nodeId, []).push(gain));
  const gainers = metadata.members.flatMap(({ nodeId, name, host }) => {
    const own = byNode.get(nodeId) ?? [];
    const { diskFreeBytes: free, diskReserveBytes: reserve = 0 } = reports.get(nodeId) ?? {};
    return own.length === 0 ? [] : [{ name, host, own, free, reserve }];
  });
  yield;
  const short = gainers.flatMap(({ name, own, free, reserve }): PlanCheck[] => {
    if (free === undefined) return [];
    const roomBytes = Math.min(free * (1 - FREE_SHARE), free - reserve);
    const tooMuch = own.filter(({ bytes }) => bytes > roomBytes);
    const [largest] = tooMuch;
    if (largest === undefined) return [];
    const defaultNamespace = tooMuch.find(({ namespace }) => namespace.id === DEFAULT_NAMESPACE.id);
    const { bytes, namespace } = defaultNamespace ?? largest;
    const reserved =
      bytes > free * (1 - FREE_SHARE) ? '' : ` and a --disk-reserve of ${formatSize(reserve)},`;
    const message = `${name} has ${formatSize(free)} free${reserved} but would receive up to ${formatSize(bytes)}`;
    if (defaultNamespace !== undefined) return [{ name: 'disk', passed: false, message }];
    const warning = `${message} if namespace ${namespace.name} has most of the data`;
    return [{ name: WARNS, passed: false, message: warning }];
  });
  if (short.length > 0) return firstChecks(short);
  const shared = sharedDiskChecks(gainers);
  if (shared.length > 0) return firstChecks(shared);
  const silent = gainers.flatMap(({ name, free }) => (free === undefined ? [name] : []));
  if (silent.length === 0)
    return [{ name: 'disk', passed: true, message: 'the moved data fits on the disks' }];
  const message = `${namesText(silent)} did not report free disk space`;
  // A replacement in place reports once it is staged, and the command then checks again.
  if (
    silent.every((name) =>
      metadata.members.some((one) => one.formerName === name && one.state !== 'removed'),
    )
  )
    return [
      { name: WARNS, passed: false, message: `${message} yet: it is checked before data moves` },
    ];
  return [{ name: WARNS, passed: false, message }];
}

const MAX_CHECKS = 8;

/** Keeps a few of the failed checks, blocking ones first. In a removal, every node may fail. */
function firstChecks(checks: readonly PlanCheck[]): readonly PlanCheck[] {
  if (checks.length <= MAX_CHECKS) return checks;
  const kept = checks.toSorted((a, b) => Number(a.name === WARNS) - Number(b.name === WARNS));
  const rest = kept.splice(MAX_CHECKS);
  const message = `${countOf(rest.length, 'more disk')} may have too little room`;
  return [...kept, { name: rest[0]!.name, passed: false, message }];
}

interface Gainer {
  readonly name: string;
  readonly host: string;
  /** Largest first. */
  readonly own: readonly Gain[];
  readonly free: number | undefined;
  readonly reserve: number;
}

/**
 * Warns if the nodes of one machine would together receive more than one disk can hold. Their
 * reports do not say whether they share a disk, so this never blocks the plan.
 */
function sharedDiskChecks(gainers: readonly Gainer[]): readonly PlanCheck[] {
  const byHost = Map.groupBy(gainers, ({ host }) => host);
  return [...byHost].flatMap(([host, nodes]): PlanCheck[] => {
    const bytes = nodes.reduce((sum, { own }) => sum + (own[0]?.bytes ?? 0), 0);
    const free = Math.max(...nodes.map((node) => node.free ?? Infinity));
    const reserve = Math.max(...nodes.map((node) => node.reserve));
    const fits = bytes <= free * (1 - FREE_SHARE);
    if (nodes.length < 2 || (fits && bytes <= free - reserve)) return [];
    const reserved = fits ? ` and a --disk-reserve of ${formatSize(reserve)}` : '';
    const names = nodes.map(({ name }) => name).join(' ');
    const message = `${names} on host ${host} would receive up to ${formatSize(bytes)} together: too much if they share one disk with ${formatSize(free)} free${reserved}`;
    return [{ name: WARNS, passed: false, message }];
  });
}

interface Gain {
  readonly namespace: Namespace;
  readonly nodeId: NodeId;
  readonly bytes: number;
}

/**
 * Estimates the bytes that each node gains per namespace, assuming that the namespace holds all
 * data. Sorted largest first.
 */
function gainsOf(view: ClusterView, moves: readonly Move[], reports: DiskReports): readonly Gain[] {
  // Once compression is off in every namespace, values that are still stored compressed arrive at
  // their full size.
  const expands = compressedIds(view.metadata.namespaces).size === 0;
  const gained = moves.flatMap(({ namespaces, gains }) => {
    // All namespaces of a move have equal gains, so take the first. That is `default` if present.
    const namespace = namespaces[0]!;
    const { holds } = view.placementOf(namespace).shares();
    const kept = [...reports].map(([nodeId, { loadBytes, diskBytes, log }]) => ({
      holds: holds.get(nodeId) ?? 0,
      loadBytes: (diskBytes ?? loadBytes) + (expands ? (log?.savedBytes ?? 0) : 0),
    }));
    const density = bytesOfRing(kept) ?? 0;
    return [...gains].map(([nodeId, share]) => {
      return { namespace, nodeId, bytes: Math.round(share * density) };
    });
  });
  return gained.sort((a, b) => b.bytes - a.bytes);
}
