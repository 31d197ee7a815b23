import { canonicalLevel } from '../core/consistency-level.js';
import { badUsage, KvError } from '../core/errors.js';
import { cursorAfter, decodeCursor } from '../core/scan/scan-cursor.js';
import { checkedFilter } from '../core/scan/scan-filter.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import { fetchPage, throwIfCancelled, type PageSource } from './cluster/scan-failover.js';
import {
  AGE,
  bytesOf,
  check,
  checkOptions,
  FLAG,
  refuseOptions,
  TEXT,
  type BytesLike,
} from './input/arguments.js';
import { READ_OPTIONS, type ReadOptions } from './options.js';
import { ScanEntry } from './scan-entry.js';

/** The options of `scan`. `timeoutMs` applies to each page, not to the whole scan. */
export interface ScanOptions extends Omit<ReadOptions, 'trace'> {
  /** Only keys that start with this. Unless it contains a hash tag, every key is still examined. */
  readonly prefix?: BytesLike | undefined;
  /** Only keys with this hash tag. They come in key order, and no others are examined. */
  readonly tag?: BytesLike | undefined;
  /** The first key of a range within one hash tag. */
  readonly from?: BytesLike | undefined;
  /** The key before which that range ends. */
  readonly to?: BytesLike | undefined;
  /** Returns the same keys in descending order. Needs a hash tag. */
  readonly reverse?: boolean | undefined;
  /** Only keys last written less than this long before the scan began. */
  readonly newerThanMs?: number | undefined;
  /** Only keys last written at least this long before the scan began. */
  readonly olderThanMs?: number | undefined;
  /** Leaves the values on the replicas. */
  readonly keysOnly?: boolean | undefined;
  /** Stops after this many keys. */
  readonly limit?: number | undefined;
  /** Maximum keys per page. Nodes return at most 1,000, or 10,000 for a snapshot. */
  readonly pageSize?: number | undefined;
  /** Fails before the first key, unless the whole scan is a snapshot. Needs a hash tag and `serial` mode. */
  readonly snapshot?: boolean | undefined;
  /** Continues an earlier scan, which must have had the same namespace, filters and direction. */
  readonly cursor?: string | undefined;
}

/** One page of a scan. It may be empty even though more follow. */
export interface ScanPage {
  readonly entries: readonly ScanEntry[];
  /** Continues after this page; undefined after the last one. */
  readonly cursor: string | undefined;
  /** The share of the ring that is done, from 0 to 1. Within a hash tag it is 0 until the end. */
  readonly progress: number;
  /** Only for a hash tag in a `serial` namespace: whether this page is the whole scan, and so a snapshot. */
  readonly isSnapshot?: boolean | undefined;
}

const atLeast = (min: number, given: unknown): boolean => typeof given === 'number' && given >= min;
const isWhole = (given: unknown): boolean => Number.isInteger(given) || given === Infinity;
const U32_MAX = 0xffff_ffff;
/** The cursor before the first key. It is not empty, because loops test a cursor for truth. */
export const START_CURSOR = 'start';

const SCAN_OPTIONS = {
  level: READ_OPTIONS.level,
  namespace: READ_OPTIONS.namespace,
  timeoutMs: READ_OPTIONS.timeoutMs,
  signal: READ_OPTIONS.signal,
  prefix: bytesOf,
  tag: bytesOf,
  from: bytesOf,
  to: bytesOf,
  newerThanMs: AGE,
  olderThanMs: AGE,
  reverse: FLAG,
  keysOnly: FLAG,
  snapshot: FLAG,
  limit: check('a whole number, 0 or more', (given) => isWhole(given) && atLeast(0, given)),
  pageSize: check('a whole number, 1 or more', (given) => isWhole(given) && atLeast(1, given)),
  cursor: TEXT,
};

/**
 * The keys of a namespace in token order. It fetches a page only when the previous one is used up,
 * and holds nothing on the nodes, so a loop may be slow or end early. Each loop starts afresh.
 *
 * @example
 * for await (const entry of kv.scan({ prefix: 'user:' })) console.log(entry.keyText(), entry.json());
 */
export class Scan implements AsyncIterable<ScanEntry> {
  readonly #source: PageSource;
  readonly #options: ScanOptions;
  readonly #request: ScanRequest;
  /** Empty once the scan is complete. */
  #cursor = START_CURSOR;
  /** Set while a page is partly consumed. Most loops never ask for the cursor of each key. */
  #lastKey: Uint8Array | undefined;
  #isSnapshot = false;

  /** @throws TypeError for a wrong option, KvError KV_USAGE for an impossible filter or cursor @internal */
  constructor(source: PageSource, options: ScanOptions) {
    checkOptions<ScanOptions>(options, SCAN_OPTIONS);
    this.#source = source;
    this.#options = { ...options };
    this.#request = requestOf(options, source.options);
    if (this.#request.cursor !== '') decodeCursor(this.#request.cursor);
    this.#rewind();
  }

  /** Continues after the last entry or page that a loop received. Undefined only at the end. */
  get cursor(): string | undefined {
    if (this.#lastKey !== undefined) return cursorAfter(this.#cursor, this.#lastKey);
    return this.#cursor === '' ? undefined : this.#cursor;
  }

  /** Whether all the entries are from one instant. It is known from the first entry or page on. */
  get isSnapshot(): boolean {
    return this.#isSnapshot;
  }

  /** @throws KvError if no node can serve a page in time; `cursor` then still resumes the scan */
  async *[Symbol.asyncIterator](): AsyncGenerator<ScanEntry, void, undefined> {
    const { keysOnly } = this.#request;
    for await (const { entries, cursor, startCursor } of this.#results(keysOnly)) {
      if (entries.length === 0) this.#moveTo(cursor);
      for (const entry of entries) {
        throwIfCancelled(this.#options.signal);
        if (entry === entries.at(-1)) this.#moveTo(cursor);
        else this.#moveTo(startCursor, entry.key);
        yield new ScanEntry(entry, keysOnly);
      }
    }
  }

  /** Yields whole pages, including empty ones. @throws KvError */
  async *pages(options?: never): AsyncGenerator<ScanPage, void, undefined> {
    refuseOptions(options);
    const { keysOnly } = this.#request;
    for await (const { entries, cursor, progress, isSnapshot } of this.#results(keysOnly)) {
      this.#moveTo(cursor);
      yield {
        entries: entries.map((entry) => new ScanEntry(entry, keysOnly)),
        cursor: this.cursor,
        progress,
        ...(isSnapshot === undefined ? {} : { isSnapshot: this.#isSnapshot }),
      };
    }
  }

  /** Counts the matching keys, up to `limit`, without fetching values. @throws KvError */
  async count(options?: never): Promise<number> {
    refuseOptions(options);
    let count = 0;
    let end: string | undefined;
    for await (const { entries, cursor } of this.#results(true)) {
      end = cursor;
      count += entries.length;
    }
    // A failure loses the count so far, so it must not move the cursor.
    if (end !== undefined) this.#moveTo(end);
    return count;
  }

  async *#results(keysOnly: boolean): AsyncGenerator<ScanResult, void, undefined> {
    let { cursor } = this.#request;
    let left = this.#options.limit ?? Infinity;
    this.#rewind();
    while (left > 0) {
      const pageSize = Math.min(left, this.#request.pageSize);
      const page = await fetchPage(
        this.#source,
        { ...this.#request, keysOnly, cursor, pageSize },
        this.#options,
      );
      const isWholeScan = cursor === '' && page.entries.length >= left;
      this.#isSnapshot = page.isSnapshot === true || (page.isSnapshot === false && isWholeScan);
      if (this.#options.snapshot === true && !this.#isSnapshot) throw noSnapshot(page, cursor);
      yield page;
      if (page.cursor === '') return;
      cursor = page.cursor;
      left -= page.entries.length;
    }
  }

  #rewind(): void {
    this.#moveTo(this.#request.cursor || START_CURSOR);
  }

  #moveTo(cursor: string, lastKey?: Uint8Array): void {
    this.#cursor = cursor;
    this.#lastKey = lastKey;
  }
}

function noSnapshot({ isSnapshot }: ScanResult, cursor: string): KvError {
  if (isSnapshot === undefined || cursor !== '')
    return badUsage(
      'a scan is a snapshot only for one hash tag in a serial namespace, from its start: name the tag, and give no cursor',
    );
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    'the keys do not fit one snapshot, which is one page of at most 10,000 keys and 4 MiB: scan a smaller range',
  );
}

function requestOf(options: ScanOptions, defaults: PageSource['options']): ScanRequest {
  const bytes = (name: 'prefix' | 'tag' | 'from' | 'to'): Uint8Array =>
    bytesOf(name, options[name] ?? '');
  const age = (ms: number | undefined): number | undefined =>
    typeof ms === 'number' ? Math.min(Math.round(ms), Number.MAX_SAFE_INTEGER) : undefined;
  // An unset variable must not turn the scan of one tag into a scan of everything.
  if ((options.tag ?? undefined) !== undefined && bytes('tag').length === 0)
    throw badUsage('the hash tag is empty; leave it out to scan all keys');
  return {
    namespace: options.namespace ?? defaults.namespace ?? 'default',
    level: canonicalLevel(options.level ?? defaults.level ?? ''),
    keysOnly: options.keysOnly ?? false,
    pageSize: Math.min(options.pageSize ?? Infinity, U32_MAX),
    cursor: options.cursor === START_CURSOR ? '' : (options.cursor ?? ''),
    ...checkedFilter({
      prefix: bytes('prefix'),
      tag: bytes('tag'),
      from: bytes('from'),
      to: bytes('to'),
      reverse: options.reverse === true ? true : undefined,
      newerThanMs: age(options.newerThanMs),
      olderThanMs: age(options.olderThanMs),
    }),
  };
}
