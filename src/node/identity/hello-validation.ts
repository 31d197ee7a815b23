import { KvError } from '../../core/errors.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata, MetadataEntry } from '../../core/metadata/cluster-metadata.js';
import { refuseRetired } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { areForked, historyOf } from '../../core/metadata/recoveries.js';
import { refuseOlder } from '../../core/releases.js';
import { contradicts, evaluateStart, type SeenStart, type StartClaim } from './peer-memory.js';

export interface HelloCheck {
  readonly own: Hello;
  readonly remote: Hello;
  /** Undefined while this node belongs to no cluster. */
  readonly metadata: ClusterMetadata | undefined;
  readonly entryAt?: ((epoch: number) => MetadataEntry | undefined) | undefined;
  /** The `PeerMemory` entry for the remote node. */
  readonly seen: SeenStart | undefined;
}

/**
 * Validates a peer's hello and returns an error to refuse the peer, or undefined to admit it. Both
 * sides run this check, so it need not be symmetric. The error explains what the refused side
 * should do.
 */
export function validateHello(check: HelloCheck): KvError | undefined {
  const { remote, metadata, entryAt } = check;
  const refusal =
    refuseOlder(remote.name, remote.format) ??
    refuseWire(check) ??
    refuseCluster(check) ??
    refuseFormat(check);
  // Compare the entries last. An old image may have decided entries of its own, and it must get the
  // rollback error, which stops it, instead of the error for a fork.
  return refusal ?? refuseIncarnation(check) ?? refuseHistory(remote, { metadata, entryAt });
}

function refuseWire({ own, remote }: HelloCheck): KvError | undefined {
  if (remote.wireMin <= own.wireMax && own.wireMin <= remote.wireMax) return undefined;
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    `${remote.name} supports peer protocol versions ${remote.wireMin} to ${remote.wireMax}, ` +
      `but ${own.name} supports ${own.wireMin} to ${own.wireMax}: upgrade the older node`,
  );
}

function refuseCluster({ own, remote, metadata }: HelloCheck): KvError | undefined {
  const lacksClusterId = own.clusterId === '' || remote.clusterId === '';
  if (!lacksClusterId && own.clusterId !== remote.clusterId)
    return new KvError(
      'KV_CLUSTER_MISMATCH',
      `${remote.name} belongs to cluster ${remote.clusterId}, ${own.name} to cluster ${own.clusterId}`,
    );
  if (metadata === undefined) return undefined;
  const member = memberOf(metadata, remote.nodeId);
  return refuseRetired(metadata, member) ?? refuseHistory(remote, { metadata });
}

/** Returns an error if the peer's metadata log has forked from this node's. */
export function refuseHistory(
  { name, history }: Pick<Hello, 'name' | 'history'>,
  { metadata, entryAt }: Pick<HelloCheck, 'metadata' | 'entryAt'>,
): KvError | undefined {
  if (history === undefined || metadata === undefined) return undefined;
  const own = entryAt?.(history.epoch);
  const differs = own !== undefined && own.id !== (history.entryId ?? own.id);
  if (!differs && !areForked(historyOf(metadata), history)) return undefined;
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `${name} and this node have different histories of ${metadata.clusterName}: one side was restored from snapshots, or recovered with new voters, without the other; ` +
      'keep one side, export what only the other has, and then start its nodes with new data directories',
    { reason: 'other-history' },
  );
}

function refuseFormat({ remote, metadata }: HelloCheck): KvError | undefined {
  if (metadata === undefined || remote.format >= metadata.minFormat) return undefined;
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    `the metadata of cluster ${metadata.clusterName} has format ${metadata.minFormat}, ` +
      `but ${remote.name} supports ${remote.format}: upgrade ${remote.name}`,
  );
}

function refuseIncarnation({ own, remote, seen }: HelloCheck): KvError | undefined {
  // A node may connect to itself. Another process with the same identity is running from a copy of
  // this directory.
  if (remote.nodeId === own.nodeId)
    return remote.nonce === own.nonce ? undefined : cloneError(remote);
  const { verdict } = evaluateStart(seen, claimOf(remote));
  if (verdict === 'clone') return repeatedBootError(remote);
  if (verdict !== 'rolled-back' || seen === undefined) return undefined;
  return rolledBackError(remote, seen);
}

/** Extracts the boot claim from a hello. */
export function claimOf({ nodeId, boot, nonce, sequence, history, lineage }: Hello): StartClaim {
  return { nodeId, boot, nonce, sequence, epoch: history?.epoch, lineage, direct: true };
}

/**
 * Builds the error for a node whose state has gone backwards. A lower sequence means either a
 * truncated record log or an old image of the whole directory, and the two look the same.
 */
function rolledBackError(remote: Hello, seen: SeenStart): KvError {
  const start = remote.lineage?.starts.find((one) => contradicts(one, seen)) ?? claimOf(remote);
  const what =
    start.boot <= seen.boot
      ? 'started from an old disk image'
      : 'started from an old disk image or lost the end of its log';
  return new KvError(
    'KV_ROLLED_BACK',
    `${remote.name} (${remote.nodeId}) ${what}: it reports boot ${start.boot}, ` +
      `sequence ${start.sequence ?? 0}, epoch ${start.epoch ?? 0}, but was seen at boot ${seen.boot}, sequence ${seen.sequence}, epoch ${seen.epoch ?? 0}. ` +
      rollbackAdvice(remote.name),
    { highestBoot: Math.max(start.boot, seen.boot) },
  );
}

/** Builds the error for a copy of a stopped node, whose original has started since. */
export function repeatedBootError(node: Pick<Hello, 'nodeId' | 'name' | 'boot'>): KvError {
  return new KvError(
    'KV_CLONE',
    `another process has started as ${node.name} (${node.nodeId}) with boot ${node.boot}, ` +
      `so this one runs from a copy or an old disk image. ${rollbackAdvice(node.name)}`,
    { highestBoot: node.boot },
  );
}

/** Builds the error for a copy whose original is running. */
export function cloneError({ name, nodeId }: Pick<Hello, 'nodeId' | 'name'>): KvError {
  return new KvError(
    'KV_CLONE',
    `${name} (${nodeId}) is already running, so this process runs from a copy of its data directory: ` +
      'leave the copy off, and give a new node an empty directory',
  );
}

/** Says what to do with a refused data directory. */
export function rollbackAdvice(name: string): string {
  return `Use the newest data directory of ${name}; if that is lost, start this one with --accept-rollback --confirm ${name}`;
}
