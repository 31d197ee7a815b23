import { DATA_KEYS } from '../core/version/data-key.js';
import { decodeRecord } from '../core/version/record-codec.js';
import type {
  BatchOperation,
  KeyRange,
  RecordStorage,
  Storage,
  StorageEntry,
} from '../env/storage.js';
import { byteText } from '../stdx/byte-text.js';
import { copyBytes } from '../stdx/bytes.js';
import { LOG_FOLDER, noteCompression, noteRecordLog, SHARD_FOLDER } from './format.js';
import { PageScan } from './hash-tree/page-scan.js';
import { PageWatch } from './hash-tree/page-watch.js';
import { pageIdOfData, pageKey, PAGES } from './hash-tree/tree-keys.js';
import { encodePage } from './hash-tree/tree-page.js';
import { stateOperation } from './hash-tree/tree-state.js';
import { entriesOfRecord } from './indexes/record-indexes.js';
import { LIVE_KEYS, TOMBSTONES } from './counted-records.js';
import { KeyCounts } from './key-counts.js';
import { SAVED_KEY } from './log/own-keys.js';
import { Progress, type ProgressEnv } from './log/rebuild/progress.js';
import { isDataKey } from './log/record-keys.js';
import { DroppedFrames } from './loss/dropped-frames.js';
import { noteLoss, type ShardParts } from './loss/open-shard.js';
import { lossesBefore, resetAfterDataLoss } from './loss/reset-after-data-loss.js';
import { recoverShard } from './shard-recovery.js';
import {
  DOT_SALTS_KEY,
  KEY_COUNTS,
  PLAN_PROGRESS_KEY,
  REPAIR_JOBS,
  REPAIR_TIMES,
  SCRUB_KEY,
  SCRUB_LOG_KEY,
  seal,
  TOMBSTONE_COUNTS,
  WRITER_KEY,
} from './system-keys.js';

type AdoptionParts = Pick<ShardParts, 'env' | 'options'>;

const BATCH_BYTES = 256 * 1024;

/** State that describes the original node's work, or that corrections would make wrong. */
const FORGOTTEN = [REPAIR_TIMES, REPAIR_JOBS, KEY_COUNTS, TOMBSTONE_COUNTS, PAGES];
const FORGOTTEN_KEYS = [DOT_SALTS_KEY, SCRUB_KEY, SCRUB_LOG_KEY, PLAN_PROGRESS_KEY];

/**
 * Makes a store of another node's segments, which `correct` may change first. The store keeps its
 * purge watermarks and clock ceiling. It gets a new writer id, because the original issued further
 * versions under its own, and it must compare all slots with their other owners. Safe to repeat.
 * @throws KvError
 */
export async function adoptLog(
  { env, options }: AdoptionParts,
  correct: (log: AdoptedLog) => Promise<void>,
): Promise<void> {
  await noteRecordLog(env.disk);
  const storage = await env.records.open(options);
  try {
    if ((await storage.get(SAVED_KEY)) !== undefined) await noteCompression(env.disk);
    const { markers } = await recoverShard(storage, env.random, true);
    await noteLoss(env.disk, { state: 'done', count: lossesBefore(markers.last) });
    const log = new AdoptedLog(storage);
    await correct(log);
    for (const range of FORGOTTEN)
      for await (const { key } of storage.iterate(range)) await log.set(key, undefined);
    for (const key of FORGOTTEN_KEYS) await log.set(key, undefined);
    await log.set(WRITER_KEY, seal(WRITER_KEY, env.random.bytes(8)));
    await log.flush();
    await writeTree(env, storage, markers.last);
    await (await DroppedFrames.read(env)).noteRestore();
  } finally {
    await storage.close();
  }
}

/**
 * Computes the whole hash tree and the key counts in one pass. The background builder would sync each
 * page by itself and rest half of the time, while the cluster waits for it.
 */
async function writeTree(
  env: ProgressEnv,
  storage: RecordStorage,
  sequence: number,
): Promise<void> {
  const log = new AdoptedLog(storage);
  const write = (page: PageScan): Promise<void> => {
    const key = pageKey(page.watch.id);
    return log.set(key, seal(key, encodePage({ sequence, leaves: page.now() })));
  };
  const progress = new Progress(env, 'hashing the records');
  const { neededBytes, savedBytes = 0 } = storage.logFigures();
  const counts = [
    KeyCounts.fromNothing(LIVE_KEYS, storage),
    KeyCounts.fromNothing(TOMBSTONES, storage),
  ];
  let doneBytes = 0;
  let scan: PageScan | undefined;
  for await (const entry of storage.iterateHeads(DATA_KEYS)) {
    const id = pageIdOfData(entry.key);
    if (scan?.watch.id !== id) {
      if (scan !== undefined) await write(scan);
      scan = new PageScan(new PageWatch(id));
      progress.reach(doneBytes, neededBytes + savedBytes);
    }
    const record = scan.add(entry);
    for (const one of counts) one.add(entry.key, record, 1);
    doneBytes += entry.key.length + entry.head.length;
  }
  if (scan !== undefined) await write(scan);
  await log.flush();
  const tree = stateOperation({ since: sequence, next: Infinity });
  const saved = counts.flatMap((one) => one.extraOperations(sequence));
  await storage.write([tree, ...saved], { sync: true });
}

/** Replaces whatever was copied by a store that has lost all its data. @throws KvError */
export async function adoptNothing(parts: AdoptionParts): Promise<void> {
  const { disk } = parts.env;
  await disk.clearStorage(SHARD_FOLDER);
  const files = await disk.openLog(LOG_FOLDER);
  try {
    for (const { name } of await files.list()) await files.remove(name);
  } finally {
    await files.close();
  }
  const storage = await parts.env.records.open(parts.options);
  await resetAfterDataLoss(storage, parts.env, { count: 1 }).finally(() => storage.close());
  await noteLoss(disk, { state: 'done', count: 1 });
}

/** A store that has no hash tree yet, so that its records can be changed directly. */
export class AdoptedLog {
  readonly #storage: Storage;
  readonly #pending = new Map<string, BatchOperation>();
  #pendingBytes = 0;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const pending = this.#pending.get(byteText(key));
    if (pending === undefined) return await this.#storage.get(key);
    return pending.type === 'put' ? pending.value : undefined;
  }

  async iterate(range: KeyRange): Promise<AsyncIterable<StorageEntry>> {
    await this.flush();
    return this.#storage.iterate(range);
  }

  /** Writes a key, or removes it without a tombstone. Changes become durable in their order. */
  async set(given: Uint8Array, value: Uint8Array | undefined): Promise<void> {
    const key = copyBytes(given);
    const operations: BatchOperation[] = [
      value === undefined ? { type: 'del', key } : { type: 'put', key, value: copyBytes(value) },
    ];
    if (isDataKey(key)) {
      const [before, record] = [await this.get(key), value].map((v) => v && decodeRecord(key, v));
      const after = typeof record === 'object' ? record : undefined;
      operations.push(...entriesOfRecord({ dataKey: key, before, after }));
    }
    for (const operation of operations) this.#pending.set(byteText(operation.key), operation);
    this.#pendingBytes += key.length + (value?.length ?? 0);
    if (this.#pendingBytes >= BATCH_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    if (this.#pending.size === 0) return;
    await this.#storage.write([...this.#pending.values()], { sync: true });
    this.#pending.clear();
    this.#pendingBytes = 0;
  }
}
