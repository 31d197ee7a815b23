import { higherOf } from '../../core/serial/paxos-rules.js';
import { setOf } from '../../core/siblings/set-codec.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { isSetRecord, type DecodedHead } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import type { BatchOperation, KeyBounds, KeyRange } from '../../env/storage.js';
import { compareBytes } from '../../stdx/bytes.js';
import { keyAfter, type BackgroundStore } from '../background-store.js';
import { decodeHead } from '../read-many.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { RecentDeaths, type WriterPosition } from './recent-deaths.js';
import { joinRuns, RunList, type DeadRun } from './run-list.js';

/** Receives the records of a walk, and returns whether it may pass this one. */
export type Visit = (
  dataKey: Uint8Array,
  record: StoredRecord | DecodedHead,
  isDead: boolean,
) => boolean;

interface Walk {
  readonly range: KeyRange;
  readonly atMs: number;
  readonly visit: Visit;
  /** The writes that the walk may have missed. */
  readonly writes: RecordChange[];
  /** The runs that it has found, and the one that it is in. */
  readonly runs: DeadRun[];
  run: DeadRun | undefined;
  newest: Version | undefined;
}

const NO_OPERATIONS: readonly BatchOperation[] = [];
const { capacity, minRecords, seekAfter, iteratorRecords, marginMs } = STORE_LIMITS.deadRuns;

/**
 * Lets scans pass dead records: tombstones and expired values. A walk remembers the runs of them that
 * it has read, and later walks seek to their ends. Every record is written through `derive`, also by
 * repair, moves and imports, so a run is split before a value appears in it.
 */
export class DeadRecords implements Derivation {
  readonly recent: RecentDeaths;
  readonly #store: Pick<BackgroundStore, 'scanHeads'>;
  readonly #writer: () => WriterPosition;
  readonly #deleted = new RunList(capacity);
  /** The runs with expired values. They are kept apart, because some walks must see such values. */
  readonly #expired = new RunList(capacity);
  #walks: readonly Walk[] = [];

  constructor(store: Pick<BackgroundStore, 'scanHeads'>, writer: () => WriterPosition) {
    this.#store = store;
    this.#writer = writer;
    this.recent = new RecentDeaths(writer);
  }

  derive(changes: readonly RecordChange[], sequence: number): readonly BatchOperation[] {
    this.recent.note(changes, sequence);
    for (const walk of this.#walks) noteWrites(walk, changes);
    this.#note(changes);
    return NO_OPERATIONS;
  }

  /**
   * Visits the records of a range, but only some of those that are dead at `atMs`. Returns a version
   * that no dead record before the last visit exceeds, if there was one.
   * @param atMs 0 to count only tombstones as dead, or undefined to visit all records
   * @throws KvError if the store has failed or is closing
   */
  async walk(
    range: KeyRange,
    atMs: number | undefined,
    visit: Visit,
  ): Promise<Version | undefined> {
    const nothing = { writes: [], runs: [], run: undefined, newest: undefined };
    const walk: Walk = { range, atMs: atMs ?? -Infinity, visit, ...nothing };
    noteWrites(walk, this.#writer().syncingChanges);
    this.#walks = [...this.#walks, walk];
    try {
      for (let rest: KeyRange | undefined = range; rest !== undefined;)
        rest = await this.#read(walk, rest);
    } finally {
      this.#walks = this.#walks.filter((other) => other !== walk);
    }
    endRun(walk);
    for (const run of walk.runs) (run.endMs === 0 ? this.#deleted : this.#expired).add(run);
    if (walk.runs.length > 0) this.#note(walk.writes);
    return walk.newest;
  }

  /** Reads with one iterator, and returns what is left for the next. */
  async #read(walk: Walk, rest: KeyRange): Promise<KeyRange | undefined> {
    let read = 0;
    let dead = 0;
    for await (const { key, head } of this.#store.scanHeads({ ...rest, limit: iteratorRecords })) {
      const record = decodeHead(key, head);
      const endMs = endOf(record);
      if (!walk.visit(key, record, endMs <= walk.atMs)) break;
      if (typeof record === 'string' || endMs > walk.atMs) {
        dead = 0;
        endRun(walk);
      } else {
        // A seek costs as much as several steps.
        const known = ++dead < seekAfter ? undefined : this.#runAt(key, walk.atMs);
        pass(walk, known ?? { ...boundsOf(key), endMs, newest: record.version, weight: 1 });
        if (known !== undefined) return after(rest, known);
      }
      if (++read === iteratorRecords) return after(rest, boundsOf(key));
    }
    return undefined;
  }

  #runAt(dataKey: Uint8Array, atMs: number): DeadRun | undefined {
    const run = this.#expired.runAt(dataKey);
    return run !== undefined && run.endMs <= atMs ? run : this.#deleted.runAt(dataKey);
  }

  #note(changes: readonly RecordChange[]): void {
    if (this.#deleted.size + this.#expired.size === 0) return;
    for (const { dataKey, after: record } of changes) {
      if (record === undefined) continue;
      this.#deleted.note(dataKey, record);
      this.#expired.note(dataKey, record);
    }
  }
}

function noteWrites({ range, writes }: Walk, changes: readonly RecordChange[]): void {
  for (const change of changes)
    if (compareBytes(change.dataKey, range.gte) >= 0 && compareBytes(change.dataKey, range.lt) < 0)
      writes.push(change);
}

/** Returns the time from which a record is dead. An unreadable one never is. */
function endOf(record: StoredRecord | DecodedHead): number {
  if (typeof record === 'string') return Infinity;
  if (record.tombstone) return 0;
  if (record.expiresAtMs === undefined || !isSetRecord(record))
    return record.expiresAtMs ?? Infinity;
  // The head of a sibling set has only its first expiry.
  if (!('encoded' in record)) return Infinity;
  return Math.max(...setOf(record).values.map(({ expiresAtMs = Infinity }) => expiresAtMs));
}

function pass(walk: Walk, dead: DeadRun): void {
  walk.newest = higherOf(dead.newest, walk.newest);
  // A walk with a slower clock could not use a run whose values have only just expired.
  if (dead.endMs > Math.max(0, walk.atMs - marginMs)) endRun(walk);
  else walk.run = walk.run === undefined ? dead : joinRuns(walk.run, dead);
}

/** Keeps the part of the current run for which the walk knows all writes. */
function endRun(walk: Walk): void {
  const { run, range } = walk;
  walk.run = undefined;
  if (run === undefined || run.weight < minRecords) return;
  const gte = compareBytes(run.gte, range.gte) < 0 ? range.gte : run.gte;
  walk.runs.push({ ...run, gte, lt: compareBytes(run.lt, range.lt) < 0 ? run.lt : range.lt });
}

function boundsOf(dataKey: Uint8Array): KeyBounds {
  return { gte: dataKey, lt: keyAfter(dataKey) };
}

/** Returns what is left of a range after some of its keys, if anything. */
function after(range: KeyRange, { gte, lt }: KeyBounds): KeyRange | undefined {
  const rest = range.reverse === true ? { ...range, lt: gte } : { ...range, gte: lt };
  return compareBytes(rest.gte, rest.lt) < 0 ? rest : undefined;
}
