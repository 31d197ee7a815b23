import { KvError } from '../../../core/errors.js';
import type { NodeEnv } from '../../../env/env.js';
import type { Disk, Storage, StorageOptions } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { utf8Decode, utf8Encode } from '../../../stdx/bytes.js';
import { hasRecordLog } from '../format.js';
import { recoverShard, type RecoveredShard } from '../shard-recovery.js';
import { noteDamage } from './check-tables.js';
import { resetAfterDataLoss } from './reset-after-data-loss.js';

export interface ShardParts {
  readonly env: Pick<NodeEnv, 'disk' | 'random' | 'log' | 'clock'>;
  readonly folder: string;
  readonly options: StorageOptions;
  /** Whether the node has had this shard: then an empty one has lost all. */
  readonly isExpected?: boolean | undefined;
  /** Called with what was lost when a store is opened without it; when absent, a store that lost something is not opened. */
  readonly acceptLoss?: ((what: string) => void) | undefined;
}

/** A shard whose batches are all there, or that has begun anew without those that are not. */
export interface OpenShard {
  readonly storage: Storage;
  readonly recovered: RecoveredShard;
}

/** @throws KvError KV_STORE_FAILED with what to do next when something is damaged or missing, KV_DATA_DIR_LOCKED */
export async function openShard(parts: ShardParts): Promise<OpenShard> {
  const { disk, log } = parts.env;
  const { state } = await readLoss(disk);
  try {
    // The store must not be taken for whole.
    if (state === 'begun') throw new StoreDamage('The acceptance of a loss was cut off');
    const opened = await openWhole(parts);
    if (parts.acceptLoss === undefined) return opened;
    await readOrClose(opened.storage);
    log.warn(
      'nothing is missing in the middle of the store: there was nothing to accept; what was cut from its very end only peers can tell',
    );
    return opened;
  } catch (error) {
    if (!(error instanceof StoreDamage) || parts.acceptLoss === undefined) throw advised(error);
    return await openWithout(parts, error, parts.acceptLoss);
  }
}

async function openWhole(parts: ShardParts): Promise<OpenShard> {
  const { env, folder, options, isExpected } = parts;
  // All of it is read then, and reading a damaged table may end the process.
  if (parts.acceptLoss !== undefined) await noteDamage(parts);
  const storage = await env.disk.openStorage(folder, options);
  try {
    return { storage, recovered: await recoverShard(storage, env.random, isExpected) };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

async function openWithout(
  parts: ShardParts,
  { message }: StoreDamage,
  told: (what: string) => void,
): Promise<OpenShard> {
  const { disk, random } = parts.env;
  const noted = await readLoss(disk);
  // An acceptance that was cut off goes on: nobody has heard of the node since.
  const count = noted.state === 'begun' ? noted.count : noted.count + 1;
  await noteLoss(disk, { state: 'begun', count });
  // An interrupted acceptance may have left a log that opens, but whose index names lost values.
  if (noted.state === 'begun' && (await hasRecordLog(disk)))
    await disk.salvageStorage(parts.folder);
  const storage = await openReadable(parts);
  try {
    await resetAfterDataLoss(storage, parts.env, count);
    const recovered = await recoverShard(storage, random);
    await noteLoss(disk, { state: 'done', count });
    told(message);
    return { storage, recovered };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** The storage with all that can be read of it. */
async function openReadable({ env, folder, options }: ShardParts): Promise<Storage> {
  const { disk } = env;
  try {
    return await opened();
  } catch (error) {
    if (!(error instanceof StoreDamage)) throw error;
    // What is lost is told once, when the node goes on; this may take minutes until then.
    env.log.info('what can be read of the store is put together');
    await disk.salvageStorage(folder);
    return await opened();
  }

  async function opened(): Promise<Storage> {
    const storage = await disk.openStorage(folder, options);
    await readOrClose(storage);
    return storage;
  }
}

const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/** @throws StoreDamage when a part of it cannot be read; it is closed then, for it is opened once more */
async function readOrClose(storage: Storage): Promise<void> {
  try {
    const entries = storage.iterate(ALL)[Symbol.asyncIterator]();
    while ((await entries.next()).done !== true);
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** The refusal of a damaged store, with what to do next; any other error as it is. */
export function advised(damage: unknown): unknown {
  if (!(damage instanceof StoreDamage)) return damage;
  const message =
    `${damage.message}: acknowledged writes are lost here. ` +
    'Check the disk, then replace the node, or start it with --accept-loss: the other replicas bring what they have';
  return new KvError('KV_STORE_FAILED', message, {
    cause: damage,
    hints: ['kv status', '--accept-loss'],
  });
}

/** How far it is to accept a loss, and how many were accepted, this one included. */
interface LossNote {
  readonly state: 'none' | 'begun' | 'done';
  readonly count: number;
}

/** Beside the shards, for what it says must outlive them. */
const LOSS_FILE = 'loss';
/** For a file without a count, as it was written at first: more often than this nobody has accepted a loss. */
const UNCOUNTED = 16;

/** What the directory says of accepted losses. */
async function readLoss(disk: Pick<Disk, 'readFile'>): Promise<LossNote> {
  const file = await disk.readFile(LOSS_FILE);
  if (file === undefined) return { state: 'none', count: 0 };
  const [, state, count] = /^(begun|done)(?: (\d+))?\n$/.exec(utf8Decode(file)) ?? [];
  return {
    state: state === 'begun' ? 'begun' : 'done',
    count: count === undefined ? UNCOUNTED : Number(count),
  };
}

/** Durable when it resolves. */
async function noteLoss(
  disk: Pick<Disk, 'replaceFile'>,
  { state, count }: LossNote,
): Promise<void> {
  await disk.replaceFile(LOSS_FILE, utf8Encode(`${state} ${count}\n`));
}
