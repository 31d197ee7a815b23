import { expected, KvError } from '../../core/errors.js';
import { epochOf } from '../../core/metadata/metadata-log.js';
import type { VoterState } from '../../core/metadata/voter.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { NodeEnv } from '../../env/env.js';
import type { Disk, RecordDisk, Storage, StorageOptions } from '../../env/storage.js';
import { StoreDamage, WriteLogDamage } from '../../env/store-damage.js';
import type { PeerAddress } from '../../env/transport.js';
import { unreachable } from '../../stdx/unreachable.js';
import { CEILING_KEY, checkFormat, STORE_OPTIONS } from '../../store/api/format.js';
import { refuseUnreadable } from '../../store/api/open.js';
import { startRestored, type RestoreNote } from '../backup/restore-note.js';
import { countBoot, type Boot } from '../identity/boot-counter.js';
import { readIdentity } from '../identity/identity-file.js';
import { settleIdentity, type StartIntent, type StartPlan } from '../identity/identity.js';
import { loadPeers, type StoredPeers } from '../identity/peer-memory-writer.js';
import { StartLog } from '../identity/start-log.js';
import { loadAddresses, type KnownAddresses } from '../membership/address-book.js';
import { loadMetadata } from '../metadata/metadata-store.js';

/** How the operator asked the node to start. */
export type NodeIntent =
  | {
      readonly kind: 'init';
      /**
       * If undefined, an initialised directory keeps its cluster name and a new one gets the
       * default.
       */
      readonly clusterName: string | undefined;
      readonly settings: ClusterSettings;
    }
  | {
      readonly kind: 'join';
      readonly clusterId: string;
      /** Peer addresses of members. */
      readonly seeds: readonly PeerAddress[];
      readonly refusal?: KvError | undefined;
    }
  | { readonly kind: 'restart' };

/** A locked data directory and the node state loaded from it. */
export interface OpenedDirectory {
  readonly disk: Disk;
  readonly meta: Storage;
  readonly stored: VoterState;
  /** Peer boot records from earlier runs. */
  readonly peers: StoredPeers;
  /** The members' addresses from earlier runs. */
  readonly addresses: KnownAddresses;
  readonly boot: Boot;
  readonly starts: StartLog;
  readonly plan: StartPlan;
  /** Set if `--restore` filled the directory. */
  readonly restored: RestoreNote | undefined;
  readonly nodeId: string;
  readonly name: string;
  /** Empty until the node has joined or created a cluster. */
  readonly clusterId: string;
  close(): Promise<void>;
}

type DirectoryEnv = Pick<NodeEnv, 'disk' | 'records' | 'random' | 'log' | 'clock'>;

export const META_FOLDER = 'meta';
/** The metadata log is small and rarely accessed. */
const META_OPTIONS: StorageOptions = {
  cacheBytes: 1024 * 1024,
  writeBufferBytes: 1024 * 1024,
  maxFileBytes: 2 * 1024 * 1024,
};

/**
 * Locks the directory, increments the boot counter and determines the node's identity.
 * @throws KvError KV_DATA_DIR_UNUSABLE, KV_DATA_DIR_LOCKED, KV_FORMAT_UNKNOWN, or any error from
 * `settleIdentity` or `StartLog.open`
 */
export async function openDirectory(
  env: DirectoryEnv,
  options: {
    readonly name: string | undefined;
    readonly intent: NodeIntent;
    readonly acceptRollback?: boolean | undefined;
    readonly trust?: readonly string[] | undefined;
  },
): Promise<OpenedDirectory> {
  const { disk, random } = env;
  await disk.lock();
  let meta: Storage | undefined;
  const close = async (): Promise<void> => {
    await meta?.close();
    await disk.unlock();
  };
  try {
    const notice = await checkFormat(disk);
    const { acceptRollback = false } = options;
    const starts = await StartLog.open(disk, acceptRollback);
    const isKnown = (await readIdentity(disk)) !== undefined;
    const isInit = isKnown || options.intent.kind === 'init';
    if (isInit && options.trust?.includes('init') !== true) starts.refuseRival();
    const restored = await startRestored(disk, isKnown);
    if (isKnown && notice !== undefined)
      env.log.warn(`converting the data directory: ${notice}`, { code: 'KV_NO_WAY_BACK' });
    meta = await openMeta(env, { mustExist: isKnown, checksWriteLog: !acceptRollback });
    const stored = await loadMetadata(meta);
    if (isKnown && epochOf(stored.log) === 0 && (await hasServed(env.records)))
      throw lostMemory('The metadata log is missing');
    const peers = await loadPeers(meta);
    if (peers.damaged.length > 0)
      env.log.warn('ignoring corrupt peer boot records', { nodes: peers.damaged });
    const found = { disk, random, name: options.name, metadata: stored.log.state };
    const leap = acceptRollback ? starts.beginRollback.bind(starts) : undefined;
    const boot = await countBoot(disk, random, leap);
    const plan = await settleIdentity(found, startIntent(options.intent));
    const known = plan.kind === 'init' ? { ...plan, clusterId: '' } : plan.identity;
    return {
      disk,
      meta,
      stored,
      peers,
      addresses: await loadAddresses(meta),
      boot,
      starts,
      restored,
      plan,
      nodeId: known.nodeId,
      name: known.name,
      // A joining node has no cluster until a member admits it.
      clusterId: plan.kind === 'member' ? known.clusterId : '',
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Reads the metadata of a stopped member. Leaves it to the start to report why that fails. */
export async function peekMetadata(env: DirectoryEnv): Promise<VoterState | undefined> {
  const read = async (): Promise<VoterState> => {
    await checkFormat(env.disk);
    const meta = await openMeta(env, { mustExist: true, checksWriteLog: true });
    return await loadMetadata(meta).finally(() => meta.close());
  };
  await env.disk.lock();
  const found = await read()
    .catch(expected)
    .finally(() => env.disk.unlock());
  return found instanceof KvError ? undefined : found;
}

/**
 * Opens `meta/`. It is created before the identity file, so it must exist if that file does.
 * @throws KvError KV_STORE_FAILED, KV_ROLLED_BACK
 */
async function openMeta(
  env: DirectoryEnv,
  checks: Pick<StorageOptions, 'mustExist' | 'checksWriteLog'>,
): Promise<Storage> {
  try {
    // The database is small enough to check in full on every start.
    await refuseUnreadable({ env, folder: META_FOLDER });
    return await env.disk.openStorage(META_FOLDER, { ...META_OPTIONS, ...checks });
  } catch (error) {
    if (error instanceof WriteLogDamage)
      throw new KvError(
        'KV_ROLLED_BACK',
        `${error.message}, so this node may have lost its latest metadata and votes: check the disk, then start it with --accept-rollback --confirm NAME`,
      );
    throw error instanceof StoreDamage ? lostMemory(error.message, error.cause) : error;
  }
}

/**
 * Builds the error for lost metadata. A voter that lost its promises must never vote again, and the
 * operator cannot override this.
 */
function lostMemory(what: string, cause?: unknown): KvError {
  const message = `${what}: this node has lost its cluster metadata and must not vote again: replace it`;
  return new KvError('KV_STORE_FAILED', message, { cause });
}

/**
 * Whether the store shows that the node had joined. Only a member persists a clock ceiling. A
 * damaged store also counts as joined.
 */
async function hasServed(records: RecordDisk): Promise<boolean> {
  let storage: Storage | undefined;
  try {
    storage = await records.open(STORE_OPTIONS);
    return (await storage.get(CEILING_KEY)) !== undefined;
  } catch (error) {
    if (error instanceof StoreDamage) return true;
    throw error;
  } finally {
    await storage?.close();
  }
}

function startIntent(intent: NodeIntent): StartIntent {
  switch (intent.kind) {
    case 'init':
      return { kind: 'init', clusterName: intent.clusterName };
    case 'join':
      return intent;
    case 'restart':
      return { kind: 'restart' };
    default:
      return unreachable(intent);
  }
}
