import { canonicalLevel } from '../core/consistency-level.js';
import { badUsage } from '../core/errors.js';
import { cursorAfter, decodeCursor } from '../core/scan/scan-cursor.js';
import { checkedFilter } from '../core/scan/scan-filter.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { Version } from '../core/version/version.js';
import {
  closeLease,
  fetchLease,
  fetchPage,
  throwIfCancelled,
  type PageSource,
} from './cluster/scan-failover.js';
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
import type { RangeRead, ShownPage } from './range-read.js';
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
  /** Reads all keys at one moment, in `serial` mode. Such a scan has no `cursor` option: use `kv.snapshot()` for that. */
  readonly snapshot?: boolean | undefined;
  /** Continues an earlier scan, which must have had the same namespace, filters and direction. */
  readonly cursor?: string | undefined;
}

/** One page of a scan. It may be empty even though more follow. */
export interface ScanPage<V = Version> {
  readonly entries: readonly ScanEntry<V>[];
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

/** The options of `t.scan`. */
export const RANGE_OPTIONS = {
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
const SCAN_OPTIONS = {
  level: READ_OPTIONS.level,
  namespace: READ_OPTIONS.namespace,
  ...RANGE_OPTIONS,
};

type Pages = AsyncGenerator<[ShownPage, RangeRead | undefined], void, undefined>;

/** Begins a loop. Returns undefined unless the loop takes part in a transaction. */
export type BeginRead = (request: ScanRequest) => RangeRead | undefined;

/**
 * The keys of a namespace in token order. It fetches a page only when the previous one is used up,
 * and holds nothing on the nodes, so a loop may be slow or end early. Each loop starts afresh.
 *
 * @example
 * for await (const entry of kv.scan({ prefix: 'user:' })) console.log(entry.keyText(), entry.json());
 */
export class Scan<V = Version> implements AsyncIterable<ScanEntry<V>> {
  readonly #source: PageSource;
  readonly #options: ScanOptions;
  readonly #request: ScanRequest;
  readonly #beginRead: BeginRead;
  /** That of the latest loop. */
  #read: RangeRead | undefined;
  /** Empty once the scan is complete. */
  #cursor = START_CURSOR;
  /** Set while a page is partly consumed. Most loops never ask for the cursor of each key. */
  #lastKey: Uint8Array | undefined;
  #isSnapshot = false;

  /** @throws TypeError for a wrong option, KvError KV_USAGE for an impossible filter or cursor @internal */
  constructor(source: PageSource, options: ScanOptions, beginRead: BeginRead) {
    checkOptions<ScanOptions>(options, SCAN_OPTIONS);
    this.#source = source;
    this.#beginRead = beginRead;
    this.#options = { ...options };
    this.#request = requestOf(options, source.options);
    if (this.#request.cursor !== '') decodeCursor(this.#request.cursor);
    this.#rewind();
  }

  /** Continues after the last entry or page that a loop received. Undefined only at the end. */
  get cursor(): string | undefined {
    if (this.#lastKey !== undefined) return cursorAfter(this.#cursor, this.#lastKey);
    if (this.#cursor !== '') return this.#cursor;
    this.#read?.reach('end');
    return undefined;
  }

  /** Whether all the entries are from one instant. It is known from the first entry or page on. */
  get isSnapshot(): boolean {
    return this.#isSnapshot;
  }

  /** @throws KvError if no node can serve a page in time; `cursor` then still resumes the scan */
  async *[Symbol.asyncIterator](): AsyncGenerator<ScanEntry<V>, void, undefined> {
    const { keysOnly } = this.#request;
    for await (const [{ entries, cursor, startCursor }, read] of this.#results(keysOnly)) {
      if (entries.length === 0) this.#moveTo(cursor);
      for (const entry of entries) {
        throwIfCancelled(this.#options.signal);
        read?.reach(entry.key);
        if (entry === entries.at(-1)) this.#moveTo(cursor);
        else this.#moveTo(startCursor, entry.key);
        yield new ScanEntry<V>(entry, keysOnly);
      }
    }
  }

  /** Yields whole pages, including empty ones. @throws KvError */
  async *pages(options?: never): AsyncGenerator<ScanPage<V>, void, undefined> {
    refuseOptions(options);
    const { keysOnly } = this.#request;
    for await (const [{ entries, cursor, progress, isSnapshot }, read] of this.#results(keysOnly)) {
      const last = cursor === '' ? 'end' : entries.at(-1)?.key;
      if (last !== undefined) read?.reach(last);
      this.#moveTo(cursor);
      yield {
        entries: entries.map((entry) => new ScanEntry<V>(entry, keysOnly)),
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
    for await (const [{ entries, cursor }, read] of this.#results(true)) {
      if (entries.length > 0) read?.reach(entries[entries.length - 1]!.key);
      end = cursor;
      count += entries.length;
    }
    // A failure loses the count so far, so it must not move the cursor.
    if (end !== undefined) this.#moveTo(end);
    return count;
  }

  /** With `snapshot`, it opens one for the loop, unless the first page of a hash tag has all the keys. */
  async *#results(keysOnly: boolean): Pages {
    const { namespace, tag, cursor } = this.#request;
    const { token } = this.#source;
    this.#rewind();
    const read = (this.#read = this.#beginRead(this.#request));
    if (this.#options.snapshot !== true || token !== undefined || read !== undefined)
      return yield* this.#pagesIn(token, keysOnly);
    if (cursor !== '')
      throw badUsage(
        'a cursor cannot continue the moment of an earlier scan: open a snapshot, and scan in that',
      );
    if (tag.length > 0) {
      const { value } = await this.#pagesIn(undefined, keysOnly).next();
      if (value === undefined) return;
      if (this.#isSnapshot) return yield value;
    }
    const lease = await fetchLease(
      this.#source,
      { action: 'open', namespace, token: '' },
      this.#options,
    );
    try {
      yield* this.#pagesIn(lease.token, keysOnly);
    } finally {
      await closeLease(this.#source, { namespace, token: lease.token });
    }
  }

  async *#pagesIn(snapshot: string | undefined, keysOnly: boolean): Pages {
    let { cursor } = this.#request;
    let left = this.#options.limit ?? Infinity;
    const read = this.#read;
    const fetch = (request: ScanRequest): Promise<ScanResult> =>
      fetchPage(this.#source, request, this.#options);
    while (left > 0) {
      const pageSize = Math.min(left, this.#request.pageSize);
      const request = { ...this.#request, keysOnly, cursor, pageSize, snapshot };
      const page = await (read?.page(request, fetch) ?? fetch(request));
      const isWholeScan = cursor === '' && page.entries.length >= left;
      this.#isSnapshot =
        snapshot !== undefined ||
        page.isSnapshot === true ||
        (page.isSnapshot === false && isWholeScan);
      yield [page, read];
      cursor = page.cursor;
      left -= page.entries.length;
      if (cursor === '') break;
    }
    if (left > 0) read?.reach('end');
  }

  #rewind(): void {
    this.#moveTo(this.#request.cursor || START_CURSOR);
  }

  #moveTo(cursor: string, lastKey?: Uint8Array): void {
    this.#cursor = cursor;
    this.#lastKey = lastKey;
  }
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
