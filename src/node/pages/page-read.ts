import { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { matchesKey } from '../../core/scan/scan-filter.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { PagedCopy, PageReply, PageRequestBody } from '../../core/scan/scan-messages.js';
import { higherOf } from '../../core/serial/paxos-rules.js';
import { recordOfSet, setOf } from '../../core/siblings/set-codec.js';
import {
  DATA_KEY_HEADER,
  decodeDataKey,
  tokenOfData,
  type DataKey,
} from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import { writeU32be } from '../../stdx/bytes.js';
import {
  checkServed,
  dataOfSlots,
  newerFormat,
  readCopy,
  type ReadOutcome,
  type Store,
} from '../../store/api/access.js';
import { HEAD_BYTES, headOf } from '../../store/api/format.js';
import { orderOf, upTo, type ScanOrder } from './scan-order.js';
import { hasToken, intersect, isBelow, type DataRange } from './scan-range.js';

export interface PageReadParts {
  readonly store: Pick<Store, 'readSystem' | 'read' | 'readHead'> & {
    readonly dead: Pick<Store['dead'], 'walk'>;
  };
  /** Starts healing an unreadable record from a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
}

export interface PageTask {
  readonly namespace: number;
  readonly body: PageRequestBody;
  readonly budget: { readonly records: number; readonly bytes: number };
  readonly deadlineMs: number;
}

/** The matching records before `until`. `failure` is why this replica cannot go further. */
export interface LocalPage extends Pick<PageReply, 'copies' | 'until' | 'omitted'> {
  readonly failure: KvError | undefined;
}

interface Match {
  readonly dataKey: Uint8Array;
  readonly isDigest: boolean;
  record: StoredRecord | RecordHead;
}

/**
 * Reads one page from the local store, past the record cache. It walks the index, and reads a
 * large value only if its key matches. The page ends before an unreadable record.
 */
export class PageRead {
  readonly #parts: PageReadParts;
  readonly #task: PageTask;
  readonly #order: ScanOrder;
  readonly #matches: Match[] = [];
  readonly #spent = { records: 0, live: 0, bytes: 0 };
  #until: Uint8Array;
  #omitted: Version | undefined;
  #failure: KvError | undefined;

  constructor(parts: PageReadParts, task: PageTask) {
    this.#parts = parts;
    this.#task = task;
    this.#order = orderOf(task.body);
    this.#until = this.#order.endOf(task.body);
  }

  /** @throws KvError if the store has failed or is closing */
  async run(): Promise<LocalPage> {
    const { namespace, body } = this.#task;
    if (body.keys !== undefined) await this.#lookUp(body.keys);
    else
      for (const run of body.runs) {
        const range = intersect(upTo(body, this.#until), dataOfSlots(namespace, run));
        if (isBelow(range.gte, range.lt)) await this.#walk(range);
      }
    await this.#loadValues();
    const copies = this.#listCovered().map((match) => copyOf(match, body));
    return { copies, until: this.#until, omitted: this.#omitted, failure: this.#failure };
  }

  async #walk(range: DataRange): Promise<void> {
    const { body, budget } = this.#task;
    const spent = this.#spent;
    const unreadable: [Uint8Array, 'corrupt' | 'unknown-format'][] = [];
    const newest = await this.#parts.store.dead.walk(
      range,
      body.liveAtMs,
      (key, record, isDead) => {
        if (typeof record === 'string') {
          unreadable.push([key, record]);
          return false;
        }
        if (
          spent.records >= budget.records ||
          spent.bytes >= budget.bytes ||
          spent.live >= body.limit
        ) {
          this.#endAt(key);
          return false;
        }
        spent.records += isDead ? SCAN_LIMITS.omittedShare : 1;
        if (!isDead) this.#take(key, record);
        return true;
      },
    );
    if (newest !== undefined) this.#omitted = higherOf(newest, this.#omitted);
    for (const [dataKey, why] of unreadable) await this.#endAtUnreadable(dataKey, why);
  }

  async #lookUp(dataKeys: readonly Uint8Array[]): Promise<void> {
    const { deadlineMs, budget } = this.#task;
    for (const dataKey of dataKeys) {
      if (!this.#order.covers(this.#until, dataKey)) return;
      if (this.#spent.bytes >= budget.bytes) {
        this.#endAt(dataKey);
        return;
      }
      const query = { deadlineMs, skipsCache: true, ...decodeDataKey(dataKey) };
      const outcome = await new Promise<ReadOutcome<RecordHead>>((done) => {
        this.#parts.store.readHead(query, done);
      });
      if (outcome.kind === 'corrupt') await this.#endAtUnreadable(dataKey, 'corrupt');
      else if (outcome.kind === 'found') this.#take(dataKey, outcome.record);
      else checkServed(outcome);
    }
  }

  #take(dataKey: Uint8Array, record: Match['record']): void {
    const { body } = this.#task;
    const spent = this.#spent;
    if (!matchesKey(body, dataKey.subarray(DATA_KEY_HEADER))) return;
    const isDigest =
      body.digestRuns !== undefined && hasToken(body.digestRuns, tokenOfData(dataKey));
    this.#matches.push({ dataKey, isDigest, record });
    spent.bytes += dataKey.length + (this.#needsValue(record) ? record.encodedBytes : HEAD_BYTES);
    if (!record.tombstone) spent.live += 1;
  }

  /**
   * Reads the large values of the matches. A value may be newer and larger than the head that the
   * walk saw, so the byte budget is checked again.
   */
  async #loadValues(): Promise<void> {
    const large = this.#listCovered().filter(
      ({ record, isDigest }) => !isDigest && !('encoded' in record) && this.#needsValue(record),
    );
    if (large.length === 0) return;
    const values = await this.#parts.store.readSystem(large.map(({ dataKey }) => dataKey));
    let bytes = 0;
    for (const [at, match] of large.entries()) {
      const value = values[at];
      if (bytes >= this.#task.budget.bytes) {
        this.#endAt(match.dataKey);
        return;
      }
      if (value === undefined) {
        this.#endAt(
          match.dataKey,
          new KvError('KV_UNAVAILABLE', 'a record was removed while it was read'),
        );
        return;
      }
      const record = value === 'unreadable' ? 'corrupt' : decodeRecord(match.dataKey, value);
      if (typeof record === 'string') {
        await this.#endAtUnreadable(match.dataKey, record);
        return;
      }
      match.record = record;
      bytes += record.encodedBytes;
    }
  }

  async #endAtUnreadable(dataKey: Uint8Array, why: 'corrupt' | 'unknown-format'): Promise<void> {
    if (why === 'unknown-format') throw newerFormat();
    const copy = decodeDataKey(dataKey);
    // A read makes the store count the record and distrust its slot.
    await readCopy(this.#parts.store, copy, this.#task.deadlineMs);
    this.#parts.heal(copy);
    this.#endAt(
      dataKey,
      new KvError('KV_CORRUPT', `the record of ${quoteBytes(copy.key)} is corrupt`),
    );
  }

  #endAt(dataKey: Uint8Array, failure?: KvError): void {
    this.#until = this.#order.earlier(this.#until, this.#order.boundBefore(dataKey));
    this.#failure = failure;
  }

  #listCovered(): readonly Match[] {
    return this.#matches.slice(
      0,
      this.#matches.findLastIndex(({ dataKey }) => this.#order.covers(this.#until, dataKey)) + 1,
    );
  }

  #needsValue(record: RecordHead): boolean {
    return this.#task.body.content === 'values' || isSetRecord(record);
  }
}

function copyOf({ dataKey, record, isDigest }: Match, { content }: PageRequestBody): PagedCopy {
  const length = record.encodedBytes;
  if (!('encoded' in record)) return { dataKey, bytes: record.header, length };
  if ((content === 'values' && !isDigest) || length <= HEAD_BYTES)
    return { dataKey, bytes: record.encoded, length };
  if (isDigest || !isSetRecord(record)) return { dataKey, bytes: headOf(record.encoded), length };
  const set = setOf(record);
  const values = set.values.map((one) => ({ ...one, value: lengthOf(one.value) }));
  const { encoded } = recordOfSet(dataKey, { ...set, values });
  return { dataKey, bytes: encoded, length: encoded.length };
}

function lengthOf(value: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(4);
  writeU32be(bytes, 0, value.length);
  return bytes;
}
