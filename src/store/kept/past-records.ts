import { expected, KvError } from '../../core/errors.js';
import { higherOf, isDecidedExpiry } from '../../core/serial/paxos-rules.js';
import { DATA_KEYS, encodeDataKey, type DataKey } from '../../core/version/data-key.js';
import { effectiveView } from '../../core/version/expiry.js';
import { decodeRecord, makeRecord, type DecodedHead } from '../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import { compareVersions, type Version } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import type { BatchOperation, KeyBounds, KeyRange } from '../../env/storage.js';
import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { keyAfter, writeWithRetry } from '../background-store.js';
import type { ReadOutcome } from '../mutation.js';
import type { Raw } from '../read-many.js';
import type { Store } from '../store.js';
import type { Visit } from '../tombstones/dead-records.js';
import { dataKeyOfKept, keptKey, keptRange } from './kept-format.js';
import type { Keeper } from './kept-records.js';

export interface PastRecordsParts extends Pick<Keeper, 'namespace' | 'tokens'> {
  readonly store: Pick<Store, 'scan' | 'dead' | 'readSystem' | 'writeSystem'>;
  /** The `keptName` of the records on disk. Without one, they stay in memory. */
  readonly name: Uint8Array | undefined;
  /** Whether there is room for so many more bytes. A snapshot that has none must end. */
  readonly admits: (bytes: number) => boolean;
  /** An unreadable record was replaced, so the snapshot must end. */
  readonly onCorrupt: () => void;
}

type Stored = StoredRecord | DecodedHead;

const NO_VALUE = new Uint8Array(0);
const LOWEST: Version = { ms: 0, logical: 0, writerHi: 0, writerLo: 0 };
/** The stored keys that a walk reads before their kept records, and the keys that one batch removes. */
const WALKED_KEYS = 256;
const REMOVED_KEYS = 512;

/** A store's records as they were at a cut. It keeps those that are replaced, and reads through them. */
export class PastRecords implements Keeper {
  readonly namespace: number;
  readonly tokens: Keeper['tokens'];
  cutMs = Infinity;
  /** The time by which the snapshot judges expiry. */
  timeMs = Infinity;
  keptBytes = 0;
  readonly #parts: PastRecordsParts;
  readonly #memory = new Map<string, StoredRecord[]>();

  constructor(parts: PastRecordsParts) {
    this.#parts = parts;
    ({ namespace: this.namespace, tokens: this.tokens } = parts);
  }

  keep(dataKey: Uint8Array, record: StoredRecord | 'corrupt'): BatchOperation | undefined {
    const { name, admits, onCorrupt } = this.#parts;
    if (record === 'corrupt') {
      onCorrupt();
      return undefined;
    }
    const bytes = dataKey.length + record.encodedBytes;
    if (!admits(bytes)) return undefined;
    this.keptBytes += bytes;
    if (name === undefined) this.#memory.getOrInsert(byteText(dataKey), []).push(record);
    // A swept tombstone must not overwrite its value, so it is kept under the lower version.
    const { version } = this.#shown(dataKey, record);
    return name && { type: 'put', key: keptKey(name, dataKey, version), value: record.encoded };
  }

  /** Whether the current record is also that of the cut. */
  isAtCut(current: RecordHead | undefined): boolean {
    return current !== undefined && current.version.ms <= this.cutMs && !isSwept(current);
  }

  /** Like `DeadRecords.walk`, for the records at the cut. A key that did not exist yet counts as dead. */
  async walk(
    range: KeyRange,
    atMs: number | undefined,
    visit: Visit,
  ): Promise<Version | undefined> {
    let omitted: Version | undefined;
    for (let rest: KeyRange | undefined = range; rest !== undefined;) {
      const stored: [Uint8Array, Stored][] = [];
      const newest = await this.#parts.store.dead.walk(
        rest,
        atMs,
        (key, record) => stored.push([key, record]) < WALKED_KEYS,
      );
      omitted = newest === undefined ? omitted : higherOf(newest, omitted);
      const next = stored.length < WALKED_KEYS ? undefined : stored.pop();
      const [covered, left]: readonly [KeyRange, KeyRange?] = next
        ? splitAt(rest, next[0])
        : [rest];
      // A record is kept in the batch that replaces it, so this later reading has it.
      for await (const [key, found] of this.#merge(covered, stored)) {
        const record = found ?? tombstoneOf(key, LOWEST);
        const isDead =
          typeof record !== 'string' &&
          atMs !== undefined &&
          effectiveView(record, atMs) !== 'found';
        if (!visit(key, record, isDead)) return omitted;
        if (isDead) omitted = higherOf(record.version, omitted);
      }
      rest = left;
    }
    return omitted;
  }

  /** Like the store's, but returns the whole record, even if it may be purged by now. */
  readHead(place: DataKey, done: (outcome: ReadOutcome) => void): void {
    const dataKey = encodeDataKey(place);
    const outcomeOf = ([bytes]: readonly Raw<Uint8Array>[]): ReadOutcome => {
      const record = bytes instanceof Uint8Array ? decodeRecord(dataKey, bytes) : bytes;
      if (record === undefined) return { kind: 'missing' };
      return typeof record === 'string' ? { kind: 'corrupt' } : { kind: 'found', record };
    };
    void this.readSystem([dataKey]).then(
      (values) => done(outcomeOf(values)),
      (error: unknown) => done({ kind: 'failed', error: expected(error) }),
    );
  }

  /** Like the store's, for data keys. */
  async readSystem(keys: readonly Uint8Array[]): Promise<readonly Raw<Uint8Array>[]> {
    const values = await this.#parts.store.readSystem(keys);
    const atCut = async (key: Uint8Array, value: Raw<Uint8Array>): Promise<Raw<Uint8Array>> => {
      const current = value instanceof Uint8Array ? decodeRecord(key, value) : value;
      if (typeof current === 'string' || this.isAtCut(current)) return value;
      return (await this.#lookUp(key, current))?.encoded;
    };
    return await Promise.all(keys.map((key, at) => atCut(key, values[at])));
  }

  /** Removes the kept records. Call it once the keeper gets no more. @throws KvError */
  async clear(clock: Pick<Clock, 'after'>): Promise<void> {
    const { store, name } = this.#parts;
    if (name === undefined || this.keptBytes === 0) return;
    // This waits for the batches that are still writing some.
    await writeWithRetry(store, () => [], clock);
    await clearKept(store, keptRange(name, DATA_KEYS), clock);
  }

  /** Yields the record at the cut for each stored or kept key of a range, in its order. */
  async *#merge(
    range: KeyRange,
    stored: readonly [Uint8Array, Stored][],
  ): AsyncGenerator<[Uint8Array, Stored | undefined]> {
    const sign = range.reverse === true ? -1 : 1;
    const atCut = (key: Uint8Array, current: Stored | undefined, kept: StoredRecord[]) =>
      typeof current === 'string' || this.isAtCut(current)
        ? current
        : this.#newest(key, [current, ...kept]);
    let at = 0;
    for await (const [key, kept] of this.#keptIn(range)) {
      for (; at < stored.length && sign * compareBytes(stored[at]![0], key) < 0; at++)
        yield [stored[at]![0], atCut(...stored[at]!, [])];
      const isStored = at < stored.length && compareBytes(stored[at]![0], key) === 0;
      // The walk may have passed over the key's tombstone.
      yield [key, atCut(key, isStored ? stored[at++]![1] : await this.#storedOf(key), kept)];
    }
    for (const [key, current] of stored.slice(at)) yield [key, atCut(key, current, [])];
  }

  async #storedOf(key: Uint8Array): Promise<Stored | undefined> {
    const [value] = await this.#parts.store.readSystem([key]);
    return value === 'unreadable' ? 'corrupt' : value && decodeRecord(key, value);
  }

  async #lookUp(key: Uint8Array, current?: StoredRecord): Promise<StoredRecord | undefined> {
    const records = [current, ...(this.#memory.get(byteText(key)) ?? [])];
    for await (const [, kept] of this.#keptIn({ gte: key, lt: keyAfter(key) }))
      records.push(...kept);
    return this.#newest(key, records);
  }

  /** Yields each key that has records on disk, with all of them. */
  async *#keptIn(range: KeyRange): AsyncGenerator<[Uint8Array, StoredRecord[]]> {
    const { store, name } = this.#parts;
    if (name === undefined || this.keptBytes === 0) return;
    let last: [Uint8Array, StoredRecord[]] | undefined;
    for await (const entry of store.scan({ ...keptRange(name, range), reverse: range.reverse })) {
      const key = dataKeyOfKept(entry.key);
      const record = decodeRecord(key, entry.value);
      if (typeof record === 'string')
        throw new KvError('KV_CORRUPT', 'a record that was kept for a snapshot is unreadable');
      if (last !== undefined && compareBytes(last[0], key) === 0) last[1].push(record);
      else {
        if (last !== undefined) yield last;
        last = [key, [record]];
      }
    }
    if (last !== undefined) yield last;
  }

  #newest<R extends RecordHead>(
    key: Uint8Array,
    records: readonly (R | undefined)[],
  ): R | StoredRecord | undefined {
    let newest: R | StoredRecord | undefined;
    for (const record of records) {
      if (record === undefined || record.version.ms > this.cutMs) continue;
      const shown = this.#shown(key, record);
      if (compareVersions(shown.version, newest?.version ?? LOWEST) > 0) newest = shown;
    }
    return newest;
  }

  /** A value that was swept after the snapshot's time must win over its tombstone, on any replica. */
  #shown<R extends RecordHead>(key: Uint8Array, record: R): R | StoredRecord {
    const { version, expiresAtMs = 0 } = record;
    const isEarly = this.timeMs < Infinity && expiresAtMs <= this.timeMs;
    if (!isSwept(record) || isEarly || this.#parts.name === undefined) return record;
    return tombstoneOf(key, { ...version, writerHi: 0, writerLo: 0 });
  }
}

/** Removes a range of kept keys at background priority. @throws KvError */
export async function clearKept(
  store: PastRecordsParts['store'],
  { gte, lt }: KeyBounds,
  clock: Pick<Clock, 'after'>,
): Promise<void> {
  for (let from = gte; ;) {
    const removals: BatchOperation[] = [];
    for await (const { key } of store.scan({ gte: from, lt, limit: REMOVED_KEYS })) {
      removals.push({ type: 'del', key: key.slice() });
      from = keyAfter(key);
    }
    if (removals.length === 0) return;
    await writeWithRetry(store, () => removals, clock);
  }
}

/** Divides a range into the part that a walk passes before a key, and the rest. */
function splitAt(range: KeyRange, key: Uint8Array): readonly [KeyRange, KeyRange] {
  if (range.reverse !== true)
    return [
      { ...range, lt: key },
      { ...range, gte: key },
    ];
  return [
    { ...range, gte: keyAfter(key) },
    { ...range, lt: keyAfter(key) },
  ];
}

function isSwept(record: RecordHead): boolean {
  return record.tombstone && record.expiresAtMs !== undefined && !isDecidedExpiry(record);
}

function tombstoneOf(key: Uint8Array, version: Version): StoredRecord {
  return makeRecord(key, { version, tombstone: true, expiresAtMs: undefined, value: NO_VALUE });
}
