import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { bytesOfRing } from '../../core/ring/bytes-of-ring.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { PlanCheck } from '../../core/views/topology-views.js';
import { formatSize } from '../../stdx/size.js';
import type { ClusterView } from '../services.js';
import type { MovedPiece } from './plan-preview.js';

type DiskReports = ReadonlyMap<
  NodeId,
  Pick<NodeReport, 'loadBytes' | 'diskBytes' | 'diskFreeBytes'>
>;

/** A disk is not filled further than this by what a plan brings. */
const FREE_SHARE = 0.2;
/** A check by this name only warns; older clients know no other. */
const WARNS = 'nodes';

/**
 * Whether what a plan brings fits on the disks of those that gain ranges. Nodes do not say in which namespaces the bytes are that they keep: they are taken for
 * those of `default`. That another one has them all only may be, which is told, and holds nothing back.
 */
export function diskChecks(
  { metadata }: ClusterView,
  pieces: readonly MovedPiece[],
  reports: DiskReports,
): readonly PlanCheck[] {
  // What a store needs for itself is no data.
  const gains = metadata.opened ? gainsOf(pieces, reports) : [];
  const gainers = metadata.members.flatMap(({ nodeId, name }) => {
    const own = gains.filter((gain) => gain.nodeId === nodeId);
    return own.length === 0 ? [] : [{ name, own, free: reports.get(nodeId)?.diskFreeBytes }];
  });
  const short = gainers.flatMap(({ name, own, free }): PlanCheck[] => {
    if (free === undefined) return [];
    const tooMuch = own.filter(({ bytes }) => bytes > free * (1 - FREE_SHARE));
    const [most] = tooMuch;
    if (most === undefined) return [];
    const usual = tooMuch.find(({ namespace }) => namespace.id === DEFAULT_NAMESPACE.id);
    const { bytes, namespace } = usual ?? most;
    const message = `${name} has ${formatSize(free)} free, and would get up to ${formatSize(bytes)}`;
    if (usual !== undefined) return [{ name: 'disk', passed: false, message }];
    const doubt = `${message} if ${namespace.name} has most of the data`;
    return [{ name: WARNS, passed: false, message: doubt }];
  });
  if (short.length > 0) return short;
  const silent = gainers.flatMap(({ name, free }) => (free === undefined ? [name] : []));
  if (silent.length === 0)
    return [{ name: 'disk', passed: true, message: 'what is moved fits on the disks' }];
  const message = `${silent.join(' ')} did not say how much room ${silent.length === 1 ? 'it has' : 'they have'}`;
  return [{ name: WARNS, passed: false, message }];
}

interface Gain {
  readonly namespace: Namespace;
  readonly nodeId: NodeId;
  readonly bytes: number;
}

/** What each node gains of each namespace if that one has all bytes that are kept, the most first. */
function gainsOf(pieces: readonly MovedPiece[], reports: DiskReports): readonly Gain[] {
  const gained = [...sharesByNamespace(pieces)].flatMap(([namespace, { holds, gains }]) => {
    const kept = [...reports].map(([nodeId, { loadBytes, diskBytes }]) => ({
      holds: holds.get(nodeId) ?? 0,
      loadBytes: diskBytes ?? loadBytes,
    }));
    const density = bytesOfRing(kept) ?? 0;
    return [...gains].map(([nodeId, share]) => {
      return { namespace, nodeId, bytes: Math.round(share * density) };
    });
  });
  return gained.sort((a, b) => b.bytes - a.bytes);
}

/** Shares of the keys of one namespace that nodes have a copy of, and that they get one of. */
interface NodeShares {
  readonly holds: Map<NodeId, number>;
  readonly gains: Map<NodeId, number>;
}

function sharesByNamespace(pieces: readonly MovedPiece[]): ReadonlyMap<Namespace, NodeShares> {
  const shares = new Map<Namespace, NodeShares>();
  for (const { namespace, share, old, next } of pieces) {
    const known = shares.get(namespace);
    const { holds, gains }: NodeShares = known ?? { holds: new Map(), gains: new Map() };
    shares.set(namespace, { holds, gains });
    for (const nodeId of old) holds.set(nodeId, (holds.get(nodeId) ?? 0) + share);
    for (const nodeId of next)
      if (!old.includes(nodeId)) gains.set(nodeId, (gains.get(nodeId) ?? 0) + share);
  }
  return shares;
}
