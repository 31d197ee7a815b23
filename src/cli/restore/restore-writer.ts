import type { ClientOptions, KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import type {
  LoadBatch,
  LoadedRecord,
  RestoreCalls,
  RestoreMark,
} from '../../core/restore/restore-calls.js';
import type { SnapshotKey } from '../../core/restore/snapshot.js';
import type { Stamp } from '../../core/version/version.js';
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

const BATCH_LIMITS: BatchLimits = { records: 256, bytes: 512 * 1024, atOnce: 6 };
/** Long enough for the cluster to mark a dead node as down. */
const RETRY_MS = 30_000;
/** A batch takes longer than an ordinary request, and waits for clients' writes. */
const LOAD_MS = 20_000;

interface WriteOrder extends Omit<LoadBatch, 'records'> {
  readonly keys: AsyncIterable<SnapshotKey>;
  /** The number of leading keys to leave out. */
  readonly skip: number;
  readonly onKeys: (count: number) => void;
}

/** Sends the keys of a backup to the cluster, in order and with a bounded number in flight. */
export class RestoreWriter {
  readonly #env: RestoreEnv;
  readonly #limits: BatchLimits;
  #calls = 0;

  constructor(env: RestoreEnv, limits = BATCH_LIMITS) {
    this.#env = env;
    this.#limits = limits;
  }

  /** When a key is sent, all keys at least this far before it have been acknowledged. */
  get windowKeys(): number {
    return this.#limits.records * this.#limits.atOnce;
  }

  mark(mark: RestoreMark): Promise<Stamp> {
    return this.#call((calls, ms) => calls.mark(mark, ms));
  }

  /** @throws KvError once no batch is in flight */
  async write({ keys, skip, onKeys, ...header }: WriteOrder): Promise<void> {
    const inFlight: Promise<number | Error>[] = [];
    const finishOldest = async (): Promise<void> => {
      const result = (await inFlight.shift()) ?? 0;
      if (result instanceof Error) throw result;
      onKeys(result);
    };
    try {
      for await (const batch of this.#batches(skipping(keys, skip), (key) => key.sizeBytes)) {
        inFlight.push(this.#send(header, batch).then(() => batch.length, asError));
        if (inFlight.length === this.#limits.atOnce) await finishOldest();
      }
      while (inFlight.length > 0) await finishOldest();
    } finally {
      await Promise.all(inFlight);
    }
  }

  async #send(header: Omit<LoadBatch, 'records'>, keys: readonly SnapshotKey[]): Promise<void> {
    const values = await Promise.all(keys.map((key) => key.values()));
    const all = keys.flatMap(({ key }, at): LoadedRecord[] =>
      values[at]!.map(({ value, expiresAtMs }, sibling) => ({ key, value, expiresAtMs, sibling })),
    );
    // The siblings of one key can exceed a batch.
    for await (const records of this.#batches(all, ({ key, value }) => key.length + value.length))
      await this.#call((calls) => calls.load({ records, ...header }, LOAD_MS));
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

  async #call<T>(call: (calls: RestoreCalls, timeoutMs: number) => Promise<T>): Promise<T> {
    const { clients, clock, random, signal } = this.#env;
    const deadlineMs = clock.monotonicMs() + RETRY_MS;
    const backoff = new Backoff({ baseMs: 100, maxMs: 1_000, random: () => random.nextFloat() });
    for (;;) {
      signal.throwIfAborted();
      try {
        return await clients[this.#calls++ % clients.length]!.askAny(({ restore }, ms) => {
          assert(restore !== undefined, "kv's own transports can restore");
          return call(restore, ms);
        });
      } catch (error) {
        const mayPass =
          error instanceof KvError && error.row.retryable && error.code !== 'KV_DISK_FULL';
        if (!mayPass || clock.monotonicMs() >= deadlineMs) throw error;
      }
      await new Promise<void>((resolve) => clock.after(backoff.nextMs(), resolve));
    }
  }
}

async function* skipping<T>(
  items: AsyncIterable<T>,
  count: number,
): AsyncGenerator<T, void, undefined> {
  let seen = 0;
  for await (const item of items) if (++seen > count) yield item;
}
