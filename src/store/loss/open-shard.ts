import { KvError } from '../../core/errors.js';
import type { NodeEnv } from '../../env/env.js';
import type { Disk, RecordStorage, StorageOptions } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { hasRecordLog, SHARD_FOLDER } from '../format.js';
import { recoverShard, type RecoveredShard } from '../shard-recovery.js';
import { noteDamage } from './check-tables.js';
import { resetAfterDataLoss, type AcceptedLoss } from './reset-after-data-loss.js';

export interface ShardParts {
  readonly env: Pick<NodeEnv, 'disk' | 'records' | 'random' | 'log' | 'clock' | 'background'>;
  readonly options: StorageOptions;
  /** Whether the shard must already exist. If so, an empty shard means total data loss. */
  readonly isExpected?: boolean | undefined;
  /**
   * Allows opening a store that has lost data, and receives a description of the loss. Without it,
   * such a store does not open.
   */
  readonly acceptLoss?: ((what: string) => void) | undefined;
  /** Counts as a loss although the store is whole. */
  readonly isRolledBack?: boolean | undefined;
}

/** A shard that has all its batches, or that was reset after losing some. */
export interface OpenShard {
  readonly storage: RecordStorage;
  readonly recovered: RecoveredShard;
}

const ROLLED_BACK = 'The data directory was rolled back';

/**
 * @throws KvError KV_STORE_FAILED, with advice, when data is damaged or missing; KV_DATA_DIR_LOCKED
 */
export async function openShard(parts: ShardParts): Promise<OpenShard> {
  const { disk, log } = parts.env;
  const noted = await readLoss(disk);
  // An interrupted reset keeps its count, because the node has not contacted any peer since.
  const count = noted.state === 'begun' ? noted.count : noted.count + 1;
  try {
    if (parts.isRolledBack === true) {
      const opened = await reset(parts, await openImage(parts, noted), { count, isWhole: true });
      parts.acceptLoss?.(ROLLED_BACK);
      return opened;
    }
    // A partly reset store must not be treated as intact.
    if (noted.state === 'begun')
      throw new StoreDamage('A start with --accept-loss was interrupted');
    const opened = await openWhole(parts);
    if (parts.acceptLoss === undefined) return opened;
    await readOrClose(opened.storage);
    log.warn(
      'no loss to accept: the store has no gaps; only peers can detect writes lost from its very end',
    );
    return opened;
  } catch (error) {
    if (!(error instanceof StoreDamage) || parts.acceptLoss === undefined) throw advised(error);
    await noteLoss(disk, { state: 'begun', count });
    // An interrupted reset may have left a log that opens but whose index points to lost values.
    if (noted.state === 'begun' && (await hasRecordLog(disk))) await parts.env.records.salvage();
    const opened = await reset(parts, await openReadable(parts), { count });
    parts.acceptLoss(parts.isRolledBack === true ? ROLLED_BACK : error.message);
    return opened;
  }
}

async function openWhole(parts: ShardParts): Promise<OpenShard> {
  const { env, options } = parts;
  // Accepting a loss reads the whole store, and reading a damaged table can abort the process.
  if (parts.acceptLoss !== undefined) await noteDamage({ env, folder: SHARD_FOLDER });
  const storage = await env.records.open(options);
  return { storage, recovered: await recoverOrClose(storage, parts) };
}

async function recoverOrClose(
  storage: RecordStorage,
  { env, isExpected }: ShardParts,
): Promise<RecoveredShard> {
  try {
    return await recoverShard(storage, env.random, isExpected);
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** Opens a store that was rolled back. @throws StoreDamage unless it is intact */
async function openImage(parts: ShardParts, noted: LossNote): Promise<RecordStorage> {
  const { env, options } = parts;
  await noteDamage({ env, folder: SHARD_FOLDER });
  if (noted.state === 'begun' && noted.isWhole !== true) throw new StoreDamage(ROLLED_BACK);
  const storage = await env.records.open(options);
  // An interrupted reset has made this check, and has since deleted what it reads.
  if (noted.state !== 'begun') await recoverOrClose(storage, parts);
  await readOrClose(storage);
  return storage;
}

async function reset(
  { env }: ShardParts,
  storage: RecordStorage,
  loss: AcceptedLoss,
): Promise<OpenShard> {
  try {
    await noteLoss(env.disk, { state: 'begun', ...loss });
    await resetAfterDataLoss(storage, env, loss);
    const recovered = await recoverShard(storage, env.random);
    await noteLoss(env.disk, { state: 'done', count: loss.count });
    return { storage, recovered };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** Opens the storage, salvaging it if any part is unreadable. */
async function openReadable({ env, options }: ShardParts): Promise<RecordStorage> {
  try {
    return await openAndRead();
  } catch (error) {
    if (!(error instanceof StoreDamage)) throw error;
    // The loss is reported only once, after the reset. Salvage can take minutes, so log that it has
    // started.
    env.log.info('salvaging the readable parts of the store');
    await env.records.salvage();
    return await openAndRead();
  }

  async function openAndRead(): Promise<RecordStorage> {
    const storage = await env.records.open(options);
    await readOrClose(storage);
    return storage;
  }
}

const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/**
 * Reads the whole storage, and closes it on failure so that it can be reopened.
 * @throws StoreDamage when any part is unreadable
 */
async function readOrClose(storage: RecordStorage): Promise<void> {
  try {
    const entries = storage.iterate(ALL)[Symbol.asyncIterator]();
    while ((await entries.next()).done !== true);
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** Adds recovery advice to a `StoreDamage` error. Returns other errors unchanged. */
export function advised(damage: unknown): unknown {
  if (!(damage instanceof StoreDamage)) return damage;
  const message =
    `${damage.message}: this node has lost acknowledged writes. ` +
    'Check the disk, then replace the node, or start it with --accept-loss to repair it from the other replicas';
  return new KvError('KV_STORE_FAILED', message, {
    cause: damage,
    hints: ['kv status', '--accept-loss'],
  });
}

/**
 * The state of the latest reset after data loss, and the number of accepted losses including that
 * one.
 */
interface LossNote extends AcceptedLoss {
  readonly state: 'none' | 'begun' | 'done';
}

/** Stored outside the shards, because it must outlive them. */
const LOSS_FILE = 'loss';
/**
 * The count assumed when the file has none. It is an upper bound on the losses that such a node has
 * accepted.
 */
const UNCOUNTED = 16;

/** Reads the directory's record of accepted losses. */
async function readLoss(disk: Pick<Disk, 'readFile'>): Promise<LossNote> {
  const file = await disk.readFile(LOSS_FILE);
  if (file === undefined) return { state: 'none', count: 0 };
  const [, state, count, whole] =
    /^(begun|done)(?: (\d+))?( whole)?\n$/.exec(utf8Decode(file)) ?? [];
  return {
    state: state === 'begun' ? 'begun' : 'done',
    count: count === undefined ? UNCOUNTED : Number(count),
    isWhole: whole !== undefined,
  };
}

/** Resolves when the note is durable. */
export async function noteLoss(
  disk: Pick<Disk, 'replaceFile'>,
  { state, count, isWhole = false }: LossNote,
): Promise<void> {
  await disk.replaceFile(LOSS_FILE, utf8Encode(`${state} ${count}${isWhole ? ' whole' : ''}\n`));
}
