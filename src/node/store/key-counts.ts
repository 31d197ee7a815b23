import { KvError } from '../../core/errors.js';
import { DATA_KEY_HEADER, DATA_KEYS, namespaceOfData } from '../../core/version/data-key.js';
import { valueBytesOf, type DecodedHead } from '../../core/version/record-codec.js';
import type { NodeEnv } from '../../env/env.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import { compareBytes } from '../../stdx/bytes.js';
import { keyAfter } from './background-store.js';
import type { TreeStore } from './hash-tree/page-scanner.js';
import { Pace } from './pace.js';
import { decodeHead } from './read-many.js';
import type { Derivation, RecordChange } from './record-change.js';

const STEP_RECORDS = 256;
const PACE = { restsPerWork: 9, bytesPerSecond: Infinity };
const NOTHING: readonly BatchOperation[] = [];

interface Tally {
  keys: number;
  bytes: number;
}

/**
 * Counts a shard's live keys and their bytes by namespace. Storing the counts would enlarge every
 * batch, so a slow walk of the index finds them after a start, and each batch adjusts what the walk
 * has passed.
 */
export class KeyCounts implements Derivation {
  readonly #storage: Storage;
  readonly #tallies = new Map<number, Tally>();
  /** The first data key that is not counted yet; undefined once all are. */
  #next: Uint8Array | undefined = DATA_KEYS.gte;
  /** The batches that the snapshot of the current step does not show. */
  #missed: (readonly RecordChange[])[] | undefined;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Returns undefined until the walk has passed the namespace. */
  of(namespace: number): Readonly<Tally> | undefined {
    const next = this.#next;
    if (next === DATA_KEYS.gte || (next !== undefined && namespaceOfData(next) <= namespace))
      return undefined;
    const { keys = 0, bytes = 0 } = this.#tallies.get(namespace) ?? {};
    return { keys: Math.max(0, keys), bytes: Math.max(0, bytes) };
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    if (this.#missed !== undefined) this.#missed.push(changes);
    else
      for (const { dataKey, before, after } of changes) {
        if (this.#next !== undefined && compareBytes(dataKey, this.#next) >= 0) continue;
        this.#add(dataKey, before, -1);
        this.#add(dataKey, after, 1);
      }
    return NOTHING;
  }

  /** Walks the index once, until the signal aborts. Never rejects with a KvError. */
  async count(
    store: Pick<TreeStore, 'atRest'>,
    { clock, log }: Pick<NodeEnv, 'clock' | 'log'>,
    signal: AbortSignal,
  ): Promise<void> {
    const pace = new Pace(clock, PACE);
    try {
      while (this.#next !== undefined && !signal.aborted) {
        const from = this.#next;
        await pace.work(signal, async () => {
          await new Promise<void>((resolve, reject) => {
            store.atRest((failed) =>
              failed === undefined ? resolve(this.#step(from)) : reject(failed),
            );
          });
          return { sizeBytes: 0 };
        });
      }
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      log.warn('could not count the stored keys', { error });
    }
  }

  /** Starts between batches, so each change is either in the snapshot or in `#missed`. */
  async #step(gte: Uint8Array): Promise<void> {
    const missed: (readonly RecordChange[])[] = [];
    this.#missed = missed;
    try {
      let records = 0;
      let last = gte;
      for await (const { key, head } of this.#storage.iterateHeads({
        gte,
        lt: DATA_KEYS.lt,
        limit: STEP_RECORDS,
      })) {
        this.#add(key, decodeHead(key, head), 1);
        records += 1;
        last = key;
      }
      this.#next = records < STEP_RECORDS ? undefined : keyAfter(last);
    } finally {
      this.#missed = undefined;
      for (const changes of missed) this.derive(changes);
    }
  }

  /** An unreadable record counts as a key with an empty value. */
  #add(dataKey: Uint8Array, record: DecodedHead | undefined, sign: 1 | -1): void {
    const isReadable = typeof record === 'object';
    if (record === undefined || (isReadable && record.tombstone)) return;
    const namespace = namespaceOfData(dataKey);
    let tally = this.#tallies.get(namespace);
    if (tally === undefined) {
      tally = { keys: 0, bytes: 0 };
      this.#tallies.set(namespace, tally);
    }
    tally.keys += sign;
    tally.bytes +=
      sign * (dataKey.length - DATA_KEY_HEADER + (isReadable ? valueBytesOf(record) : 0));
  }
}
