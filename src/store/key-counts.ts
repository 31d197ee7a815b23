import { expected } from '../core/errors.js';
import { PACE } from '../core/pace-limits.js';
import { DATA_KEYS, namespaceOfData } from '../core/version/data-key.js';
import type { DecodedHead } from '../core/version/record-codec.js';
import type { NodeEnv } from '../env/env.js';
import type { BatchOperation, RecordStorage } from '../env/storage.js';
import { Pacer } from '../pacing/pacer.js';
import { compareBytes, readU48be, writeU48be } from '../stdx/bytes.js';
import type { Counted } from './counted-records.js';
import type { TreeStore } from './hash-tree/page-scanner.js';
import { decodeHead } from './read-many.js';
import type { Derivation, RecordChange } from './record-change.js';
import { countKey, namespaceOfKey, seal, unseal } from './system-keys.js';
import { pageOf } from './walk.js';

const STEP_RECORDS = 1024;
const NOTHING: readonly BatchOperation[] = [];
/** Bytes of each stored number. */
const U48 = 6;

type Tally<Field extends string> = Record<'keys' | Field, number>;

/**
 * Counts one kind of a shard's records by namespace. A slow walk of the index finds the counts
 * once, and each batch adjusts what the walk has passed.
 *
 * A batch stores the counts that it changed, or else the walk's position, with its sequence number.
 * If the last batch stored neither, as under an older release, the walk starts over.
 */
export class KeyCounts<Field extends string = 'bytes'> implements Derivation {
  readonly #counted: Counted<Field>;
  readonly #storage: RecordStorage;
  readonly #tallies = new Map<number, Tally<Field>>();
  /** The namespaces whose stored counts are out of date. */
  #unsaved = new Set<number>();
  /** The first data key that is not counted yet; undefined once all are. */
  #next: Uint8Array | undefined = DATA_KEYS.gte;
  #isPositionSaved = false;
  /** False once a record of unknown size was replaced. The next start then counts again. */
  #isExact = true;
  /** The changes ahead of the walk that the snapshot of the current step does not show. */
  #missed: RecordChange[] | undefined;

  private constructor(counted: Counted<Field>, storage: RecordStorage) {
    this.#counted = counted;
    this.#storage = storage;
  }

  /** Returns counts that need no walk, for a caller that passes every record to `add` itself. */
  static fromNothing<Field extends string>(
    counted: Counted<Field>,
    storage: RecordStorage,
  ): KeyCounts<Field> {
    const counts = new KeyCounts(counted, storage);
    counts.#next = undefined;
    return counts;
  }

  /** Loads the counts of a storage whose last batch was `last`. */
  static async open<Field extends string>(
    counted: Counted<Field>,
    storage: RecordStorage,
    last: number,
  ): Promise<KeyCounts<Field>> {
    const counts = new KeyCounts(counted, storage);
    let position: Uint8Array | undefined;
    let sequence = 0;
    for await (const { key, value } of storage.iterate(counted.range)) {
      const body = unseal(key, value);
      sequence = body === undefined ? Infinity : Math.max(sequence, readU48be(body, 0));
      const stored = (_: string, at: number): number =>
        body === undefined ? 0 : readU48be(body, (at + 1) * U48);
      if (key.length === counted.range.gte.length) position = body?.slice(U48);
      else counts.#tallies.set(namespaceOfKey(key), counts.#tallyOf(stored));
    }
    if (position !== undefined && sequence === last) {
      counts.#next = position.length === 0 ? undefined : position;
      counts.#isPositionSaved = true;
    } else {
      for (const namespace of counts.#tallies.keys()) counts.#unsaved.add(namespace);
      counts.#tallies.clear();
    }
    return counts;
  }

  /** Returns undefined until the walk has passed the namespace. */
  of(namespace: number): Readonly<Tally<Field>> | undefined {
    const next = this.#next;
    if (next === DATA_KEYS.gte || (next !== undefined && namespaceOfData(next) <= namespace))
      return undefined;
    const tally = this.#tallies.get(namespace);
    return this.#tallyOf((field) => Math.max(0, tally?.[field] ?? 0));
  }

  /** Sums all namespaces. Returns undefined until the walk has ended. */
  total(): Readonly<Tally<Field>> | undefined {
    if (this.#next !== undefined) return undefined;
    const tallies = [...this.#tallies.values()];
    return this.#tallyOf((field) => tallies.reduce((sum, one) => sum + Math.max(0, one[field]), 0));
  }

  #tallyOf(valueOf: (field: 'keys' | Field, at: number) => number): Tally<Field> {
    const entries = this.#counted.fields.map((field, at) => [field, valueOf(field, at)]);
    return Object.fromEntries(entries) as Tally<Field>;
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    for (const change of changes) {
      const { dataKey, before, after } = change;
      if (this.#next !== undefined && compareBytes(dataKey, this.#next) >= 0) {
        this.#missed?.push(change);
        continue;
      }
      if (typeof before === 'string') this.#isExact = false;
      // Leave the counts alone, because healing usually writes the same record again.
      if (typeof before === 'string' && after !== undefined) continue;
      this.add(dataKey, before, -1);
      this.add(dataKey, after, 1);
    }
    return NOTHING;
  }

  extraOperations(sequence: number): readonly BatchOperation[] {
    if (this.#next === DATA_KEYS.gte || !this.#isExact) return NOTHING;
    const operations: BatchOperation[] = [];
    const { range, fields } = this.#counted;
    let hasSequence = false;
    for (const namespace of this.#unsaved) {
      const key = countKey(range, namespace);
      const tally = this.#tallies.get(namespace);
      if (tally === undefined || tally.keys <= 0) {
        this.#tallies.delete(namespace);
        operations.push({ type: 'del', key });
        continue;
      }
      const body = new Uint8Array((1 + fields.length) * U48);
      writeU48be(body, 0, sequence);
      for (const [at, field] of fields.entries())
        writeU48be(body, (at + 1) * U48, Math.max(0, tally[field]));
      operations.push({ type: 'put', key, value: seal(key, body) });
      hasSequence = true;
    }
    // `clear` would allocate a table in the old generation for every batch.
    this.#unsaved = new Set();
    if (hasSequence && this.#isPositionSaved) return operations;
    const body = new Uint8Array(U48 + (this.#next?.length ?? 0));
    writeU48be(body, 0, sequence);
    if (this.#next !== undefined) body.set(this.#next, U48);
    operations.push({ type: 'put', key: range.gte, value: seal(range.gte, body) });
    this.#isPositionSaved = true;
    return operations;
  }

  /** Walks the index once, until the signal aborts. Never rejects with a KvError. */
  async count(
    store: Pick<TreeStore, 'atRest'>,
    env: Pick<NodeEnv, 'clock' | 'background' | 'log'>,
    signal: AbortSignal,
  ): Promise<void> {
    const pace = new Pacer(env, PACE.keyCount);
    try {
      while (this.#next !== undefined && !signal.aborted) {
        const from = this.#next;
        await pace.work(signal, async () => {
          await new Promise<void>((resolve, reject) => {
            store.atRest((failed) =>
              failed === undefined
                ? resolve(this.#step(from, pace.step(STEP_RECORDS)))
                : reject(failed),
            );
          });
          return { sizeBytes: 0 };
        });
      }
    } catch (error) {
      env.log.warn('could not count the stored keys', { error: expected(error) });
    }
  }

  /**
   * Starts between batches, so each change is either in the snapshot or in `#missed`. The counts
   * and the position change together, because any batch may store them.
   */
  async #step(gte: Uint8Array, limit: number): Promise<void> {
    const missed: RecordChange[] = [];
    const range = { gte, lt: DATA_KEYS.lt, limit };
    this.#missed = missed;
    try {
      const { entries, next } = await pageOf(this.#storage.iterateHeads(range), range);
      for (const { key, head } of entries) this.add(key, decodeHead(key, head), 1);
      this.#next = next;
    } finally {
      this.#missed = undefined;
    }
    this.#isPositionSaved = false;
    this.derive(missed);
  }

  add(dataKey: Uint8Array, record: DecodedHead | undefined, sign: 1 | -1): void {
    const counted = this.#counted;
    if (record === undefined || !counted.includes(record)) return;
    const namespace = namespaceOfData(dataKey);
    const tally = this.#tallies.getOrInsertComputed(namespace, () => this.#tallyOf(() => 0));
    this.#unsaved.add(namespace);
    for (const field of counted.fields)
      tally[field] += sign * counted.amountOf(field, dataKey, record);
  }
}
