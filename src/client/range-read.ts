import {
  byKey,
  isInRange,
  rangeOfFilter,
  rangeRefusal,
  type KeyRange,
  type LiveKey,
  type RangeCondition,
} from '../core/range-condition.js';
import { cursorAfter, decodeCursor } from '../core/scan/scan-cursor.js';
import { matchesAge } from '../core/scan/scan-filter.js';
import { SCAN_LIMITS } from '../core/scan/scan-limits.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { KeyState } from '../core/snapshot.js';
import { TRANSACTION_RANGES_MAX } from '../core/transaction.js';
import { byteText } from '../stdx/byte-text.js';
import { compareBytes, concatBytes, copyBytes } from '../stdx/bytes.js';
import type { ShownKey } from './scan-entry.js';

/** A page that may show a transaction's own writes. */
export type ShownPage = Omit<ScanResult, 'entries'> & { readonly entries: readonly ShownKey[] };

/** What a buffered write leaves in a key. The key of an append is only its place in the order. */
export interface OwnWrite extends KeyState {
  readonly key: Uint8Array;
  readonly isAppend: boolean;
}

/** What a scan needs from the attempt in which it runs. */
export interface RangeReadParts {
  /** Runs one read of the attempt. */
  readonly reading: <T>(read: () => Promise<T>) => Promise<T>;
  readonly ownWritesIn: (range: KeyRange) => Promise<readonly OwnWrite[]>;
  /** Counts a key that the commit must check. @throws KvError past the limit */
  readonly count: (key: Uint8Array) => void;
}

const EMPTY = new Uint8Array(0);
const ZERO = Uint8Array.of(0);

/**
 * One loop over a scan inside a transaction. It merges the transaction's own writes into the pages.
 * Its condition covers only what the loop has received, so the rest of the range may change.
 */
export class RangeRead {
  readonly #parts: RangeReadParts;
  readonly #request: ScanRequest;
  /** The stored keys of the pages so far, in the scan's order. */
  readonly #stored: LiveKey[] = [];
  #own: Promise<readonly OwnWrite[]> | undefined;
  #hasLastPage = false;
  /** Where the loop stands, as a cursor says it, and how many stored keys it has passed. */
  #reached: Uint8Array | 'end' | undefined;
  #covered = 0;

  constructor(parts: RangeReadParts, request: ScanRequest) {
    this.#parts = parts;
    this.#request = request;
  }

  /** Returns the next page. It shows the writes that were buffered when the loop began. */
  page(
    request: ScanRequest,
    fetch: (request: ScanRequest) => Promise<ScanResult>,
  ): Promise<ShownPage> {
    return this.#parts.reading(async () => {
      const rest = rangeOfFilter(filterFrom(request));
      const all = await (this.#own ??= this.#parts.ownWritesIn(rest));
      const own = all.filter(({ key }) => isInRange(rest, key));
      // The commit checks keys of any age, so the client must see them all.
      const hasAge = (request.newerThanMs ?? request.olderThanMs) !== undefined;
      const spare = hasAge ? SCAN_LIMITS.pageEntries : own.length;
      const pageSize = Math.min(request.pageSize + spare, SCAN_LIMITS.partitionRecords);
      const ageless = { ...request, newerThanMs: undefined, olderThanMs: undefined, pageSize };
      const stored = await fetch(ageless);
      const page = this.#shown(stored, own, request);
      const isBefore = this.#isBefore(page.cursor);
      for (const { key, version } of stored.entries)
        if (isBefore(key)) this.#stored.push({ key: copyBytes(key), version });
      this.#hasLastPage = page.cursor === '';
      const position = page.entries.length === 0 ? positionOf(page.cursor) : EMPTY;
      if (position.length > 0) this.#moveTo(position);
      return page;
    });
  }

  /** Notes that the loop has received a key, or has learnt that no key follows. @throws KvError */
  reach(key: Uint8Array | 'end'): void {
    if (key !== 'end') this.#moveTo(this.#sign < 0 ? copyBytes(key) : concatBytes(key, ZERO));
    else if (this.#hasLastPage) this.#moveTo(key);
  }

  /** Returns the condition that what the loop has received is unchanged. */
  condition(): RangeCondition | undefined {
    const reached = this.#reached;
    if (reached === undefined) return undefined;
    const filter = { ...filterFrom(this.#request) };
    if (reached !== 'end') filter[this.#sign < 0 ? 'from' : 'to'] = reached;
    const keys = this.#stored.slice(0, this.#covered).sort(byKey);
    return { kind: 'range', ...rangeOfFilter(filter), keys };
  }

  get #sign(): number {
    return this.#request.reverse === true ? -1 : 1;
  }

  #moveTo(position: Uint8Array | 'end'): void {
    if (this.#reached === 'end') return;
    for (; this.#covered < this.#stored.length; this.#covered++) {
      const { key } = this.#stored[this.#covered]!;
      const isBelow = position !== 'end' && compareBytes(key, position) < 0;
      if (position !== 'end' && (this.#sign < 0 ? isBelow : !isBelow)) break;
      this.#parts.count(key);
    }
    this.#reached = position;
  }

  /** Returns a test of whether the scan passes a key before it gets to a cursor. */
  #isBefore(cursor: string): (key: Uint8Array) => boolean {
    const rest = cursor && rangeOfFilter(filterFrom({ ...this.#request, cursor }));
    return (key) => rest === '' || !isInRange(rest, key);
  }

  #shown(page: ScanResult, own: readonly OwnWrite[], request: ScanRequest): ShownPage {
    const written = new Set(own.map(({ key }) => byteText(key)));
    const merged: ShownKey[] = page.entries.filter(({ key }) => !written.has(byteText(key)));
    const isDue = this.#isBefore(page.cursor);
    for (const { key, value, expiresAtMs, isAppend } of own) {
      if (value === undefined || !isDue(key)) continue;
      const content = { value: request.keysOnly ? EMPTY : value, sizeBytes: value.length };
      merged.push({ key: copyBytes(key), ...content, version: undefined, expiresAtMs, isAppend });
    }
    const { startedMs } = decodeCursor(page.startCursor);
    const entries = merged
      .filter(({ version }) => matchesAge(request, startedMs - (version?.ms ?? startedMs)))
      .sort((a, b) => this.#sign * byKey(a, b));
    const isCut = entries.length > request.pageSize;
    if (isCut) entries.length = request.pageSize;
    const last = entries.at(-1);
    if (last === undefined || (page.cursor === '' && !isCut)) return { ...page, entries };
    // A node's cursor skips to the next key, and no condition would cover that gap.
    const cursor = cursorAfter(page.startCursor, last.key);
    return { ...page, entries, cursor, progress: 0, isSnapshot: page.isSnapshot && false };
  }
}

/** Returns the conditions of an attempt's scans, without those that another one implies. */
export function conditionsOf(reads: readonly RangeRead[]): RangeCondition[] {
  const all = reads.map((read) => read.condition()).filter((one) => one !== undefined);
  const byTag = new Map<string, RangeCondition[]>();
  for (const range of all.sort((a, b) => b.keys.length - a.keys.length)) {
    const kept = byTag.getOrInsert(byteText(range.key), []);
    // Past the limit, the commit is refused anyway.
    if (kept.length > TRANSACTION_RANGES_MAX || !kept.some((outer) => implies(outer, range)))
      kept.push(range);
  }
  return [...byTag.values()].flat();
}

function implies(outer: RangeCondition, inner: RangeCondition): boolean {
  const endsFirst = inner.to.length > 0 && compareBytes(inner.to, outer.to) <= 0;
  if (compareBytes(outer.from, inner.from) > 0 || (outer.to.length > 0 && !endsFirst)) return false;
  const within = outer.keys.filter(({ key }) => isInRange(inner, key));
  return rangeRefusal(inner, within) === undefined;
}

/** Moves the bound at which a scan starts to its cursor. */
function filterFrom(request: ScanRequest): ScanRequest {
  const key = positionOf(request.cursor);
  if (key.length === 0) return request;
  return request.reverse === true ? { ...request, to: key } : { ...request, from: key };
}

/** Returns the bound between the keys that a scan has passed and the rest. It is empty at both ends. */
function positionOf(cursor: string): Uint8Array {
  return cursor === '' ? EMPTY : decodeCursor(cursor).key;
}
