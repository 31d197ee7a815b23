import type { ClientOptions, KvClient } from '../../client/client.js';
import type { LoadBatch, LoadedRecord, RestoreCalls } from '../../core/backup/restore-calls.js';
import type { Share, SnapshotKey } from '../../core/backup/snapshot.js';
import { KvError } from '../../core/errors.js';
import { pause } from '../../env/pause.js';
import { asError } from '../../stdx/as-error.js';
import { assert } from '../../stdx/assert.js';
import { Backoff } from '../../stdx/backoff.js';

/** The connections of a restore. Batches take turns among the clients. */
export interface RestoreEnv extends Pick<ClientOptions, 'clock' | 'random'> {
  readonly clients: readonly KvClient[];
  readonly signal: AbortSignal;
}

export interface BatchLimits {
  readonly records: number;
  readonly bytes: number;
  readonly atOnce: number;
}

/** A batch of usual values fits one frame of the record log. */
const BATCH_LIMITS: BatchLimits = { records: 384, bytes: 960 * 1024, atOnce: 4 };
/** Long enough for the cluster to mark a dead node as down, and for many workers to outlast a restart. */
const RETRY_MS = { alone: 30_000, workers: 600_000 };
/** A batch takes longer than an ordinary request, and waits for clients' writes. */
const LOAD_MS = 20_000;

interface BatchTarget extends Omit<LoadBatch, 'records' | 'namespaceId'> {
  /** The target of each namespace of the backup. Keys of other namespaces are left out. */
  readonly namespaceIds: ReadonlyMap<number, number>;
}

interface WriteTarget extends BatchTarget {
  readonly keys: AsyncIterable<SnapshotKey>;
  /** The number of leading keys to leave out. */
  readonly skip: number;
  /** Receives the keys that were written, and the size of those that were written or left out. */
  readonly onKeys: (count: number, sizeBytes: number) => void;
}

/** Sends the keys of a backup to the cluster, in order and with a bounded number in flight. */
export class RestoreWriter {
  readonly #env: RestoreEnv;
  readonly #limits: BatchLimits;
  readonly #retryMs: number;
  #calls = 0;

  constructor(env: RestoreEnv, { workers }: Share, limits = BATCH_LIMITS) {
    this.#env = env;
    this.#limits = limits;
    this.#retryMs = workers === 1 ? RETRY_MS.alone : RETRY_MS.workers;
  }

  /** When a key is sent, all keys at least this far before it have been acknowledged. */
  get windowKeys(): number {
    return this.#limits.records * this.#limits.atOnce;
  }

  /** @throws KvError once no batch is in flight */
  async write({ keys, skip, onKeys, ...header }: WriteTarget): Promise<void> {
    const inFlight: Promise<readonly SnapshotKey[] | Error>[] = [];
    const finishOldest = async (): Promise<void> => {
      const result = (await inFlight.shift()) ?? [];
      if (result instanceof Error) throw result;
      onKeys(
        result.length,
        result.reduce((sum, key) => sum + key.sizeBytes, 0),
      );
    };
    const left = skipping(keys, skip, ({ sizeBytes }) => onKeys(0, sizeBytes));
    try {
      for await (const batch of this.#batches(left, (key) => key.sizeBytes)) {
        inFlight.push(this.#send(header, batch).catch(asError));
        if (inFlight.length === this.#limits.atOnce) await finishOldest();
      }
      while (inFlight.length > 0) await finishOldest();
    } finally {
      await Promise.all(inFlight);
    }
  }

  /** Sends the ids of a serial namespace. @throws KvError */
  async writeIds(
    header: Omit<LoadBatch, 'records'>,
    all: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    for await (const ids of this.#batches(all, ({ length }) => length))
      await this.call((calls) => calls.load({ records: [], ids, ...header }, LOAD_MS));
  }

  /** Returns the keys that have a target. */
  async #send(
    { namespaceIds, ...header }: BatchTarget,
    keys: readonly SnapshotKey[],
  ): Promise<readonly SnapshotKey[]> {
    for (const source of new Set(keys.map(({ namespaceId }) => namespaceId))) {
      const own = keys.filter(({ namespaceId }) => namespaceId === source);
      const namespaceId = namespaceIds.get(source);
      if (namespaceId !== undefined) await this.#load({ namespaceId, ...header }, own);
    }
    return keys.filter(({ namespaceId }) => namespaceIds.has(namespaceId));
  }

  async #load(header: Omit<LoadBatch, 'records'>, keys: readonly SnapshotKey[]): Promise<void> {
    const values = await Promise.all(keys.map((key) => key.values()));
    const all = keys.flatMap(({ key }, at): LoadedRecord[] =>
      values[at]!.map(({ value, expiresAtMs }, sibling) => ({ key, value, expiresAtMs, sibling })),
    );
    // The siblings of one key can exceed a batch.
    for await (const records of this.#batches(all, ({ key, value }) => key.length + value.length))
      await this.call((calls) => calls.load({ records, ...header }, LOAD_MS));
  }

  async *#batches<T>(
    items: AsyncIterable<T> | Iterable<T>,
    sizeOf: (item: T) => number,
  ): AsyncGenerator<readonly T[], void, undefined> {
    const batch: T[] = [];
    let bytes = 0;
    for await (const item of items) {
      bytes += sizeOf(item);
      if (batch.push(item) < this.#limits.records && bytes < this.#limits.bytes) continue;
      yield batch.splice(0);
      bytes = 0;
    }
    if (batch.length > 0) yield batch;
  }

  /** Makes a call that is safe to repeat, and repeats it while the cluster is unavailable. */
  call<T>(call: RestoreCall<T>): Promise<T> {
    return this.retrying((client) => callRestore(client, call));
  }

  /** The time limit counts from the first failure, because a scan can take longer. */
  async retrying<T>(attempt: (client: KvClient, signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clients, clock, random, signal } = this.#env;
    let deadlineMs: number | undefined;
    const backoff = new Backoff(random, { baseMs: 100, maxMs: 1_000 });
    for (;;) {
      signal.throwIfAborted();
      try {
        return await attempt(clients[this.#calls++ % clients.length]!, signal);
      } catch (error) {
        const mayPass =
          error instanceof KvError && error.row.retryable && error.code !== 'KV_DISK_FULL';
        deadlineMs ??= clock.monotonicMs() + this.#retryMs;
        if (!mayPass || clock.monotonicMs() >= deadlineMs) throw error;
      }
      await pause(clock, backoff.nextMs());
    }
  }
}

type RestoreCall<T> = (calls: RestoreCalls, timeoutMs: number) => Promise<T>;

/** Makes one call of a restore, at any node. */
export function callRestore<T>(client: KvClient, call: RestoreCall<T>): Promise<T> {
  return client.askAny(({ restore }, ms) => {
    assert(restore !== undefined, "kv's own transports can restore");
    return call(restore, ms);
  });
}

async function* skipping<T>(
  items: AsyncIterable<T>,
  count: number,
  onSkipped: (item: T) => void,
): AsyncGenerator<T, void, undefined> {
  let seen = 0;
  for await (const item of items)
    if (++seen > count) yield item;
    else onSkipped(item);
}
