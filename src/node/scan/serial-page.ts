import { partitionOf } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { DATA_KEY_HEADER, decodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import { compareVersions } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { dataBound } from '../../store/api/access.js';
import { coveredBy, mergeCopies, type Copy, type Page } from '../pages/merge-pages.js';
import { endsAt, orderOf, restOf, upTo, type ScanOrder } from '../pages/scan-order.js';
import {
  dataOfToken,
  higher,
  intersect,
  isBelow,
  lower,
  type DataRange,
} from '../pages/scan-range.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import { readPage, type AskReplicas, type PageQuery } from './read-page.js';

interface SerialPageParts {
  readonly namespace: number;
  readonly coordinator: Pick<SerialCoordinator, 'scanPartition'>;
  /** Asks the same quorum of voters each time. */
  readonly query: AskReplicas;
  /** Monotonic time. */
  readonly deadlineMs: number;
  /** Whether there is time to make the page longer. */
  readonly hasTime: () => boolean;
}

/** Data keys that are complete up to `until`. */
interface Keys {
  readonly keys: readonly Uint8Array[];
  readonly until: Uint8Array;
}

/**
 * Reads a page of a serial namespace, in which the keys of each partition are a snapshot. SERIAL.md
 * has the argument. A page ends between two tokens, unless the keys of one token fill it.
 */
export class SerialPage {
  readonly #parts: SerialPageParts;
  readonly #query: PageQuery;
  readonly #order: ScanOrder;

  constructor(parts: SerialPageParts, query: PageQuery) {
    this.#parts = parts;
    this.#query = query;
    this.#order = orderOf(query);
  }

  /** Returns undefined if a replica failed. @throws KvError */
  async read(): Promise<Page | undefined> {
    let empty = 0;
    const first = await this.#readRecords(this.#query, (page, added) => {
      if (added === 0) empty += 1;
      return empty >= SCAN_LIMITS.emptyReplies || this.#isLongEnough(page);
    });
    if (first === undefined) return undefined;
    const open = await this.#listOpenKeys(upTo(this.#query, this.#cut(first, first.until).until));
    if (open === undefined) return undefined;
    const again = await this.#readRecords(
      { ...upTo(this.#query, open.until), content: 'heads', limit: SCAN_LIMITS.pageEntries },
      () => false,
    );
    if (again === undefined) return undefined;
    const unsettled = [...open.keys, ...changedKeys(first.copies, again.copies, this.#order)];
    const { partitions, until } = firstPartitions(unsettled, upTo(this.#query, again.until));
    const range = upTo(this.#query, until);
    const snapshots = await Promise.all(partitions.map((key) => this.#readSnapshot(key, range)));
    const copies = mergeCopies(
      snapshots.map((one) => one.copies),
      this.#order,
    );
    // A snapshot omits the keys that were deleted since the first reading, so it replaces them all.
    const replaced = new Set(partitions.map(partitionName));
    const settled = first.copies.filter(({ dataKey }) => !replaced.has(partitionName(dataKey)));
    return this.#cut(
      {
        ...first,
        copies: mergeCopies([settled, copies], this.#order),
        restMs: first.restMs + again.restMs,
      },
      coveredBy(snapshots, range),
    );
  }

  /** Asks again where the replicas stopped, until the range ends or the page is enough. */
  async #readRecords(
    query: PageQuery,
    isEnough: (page: Page, added: number) => boolean,
  ): Promise<Page | undefined> {
    let page: Page = { copies: [], until: this.#order.startOf(query), restMs: 0, clockMs: 0 };
    while (!endsAt(query, page.until)) {
      const more = await readPage(this.#parts.query, restOf(query, page.until));
      if (more === undefined) return undefined;
      const isStuck = !this.#order.isBefore(page.until, more.until);
      page = {
        ...more,
        copies: page.copies.concat(more.copies),
        restMs: page.restMs + more.restMs,
      };
      if (isStuck || isEnough(page, more.copies.length) || !this.#parts.hasTime()) break;
    }
    return page;
  }

  /**
   * Whether the page may end here: it has passed its first token, or is full. A busy replica sends
   * short pages, which must not split a partition that would fit a full one.
   */
  #isLongEnough(page: Page): boolean {
    const { copies, until } = page;
    const first = copies[0]?.dataKey ?? this.#query.gte;
    if (tokenOfData(first) !== tokenOfData(until)) return true;
    const live = copies.filter(({ record }) => !record.tombstone);
    const bytes = live.reduce(
      (sum, { dataKey, record }) =>
        sum + dataKey.length + ('encoded' in record ? record.encodedBytes : 0),
      0,
    );
    return (
      live.length >= this.#query.limit ||
      bytes >= SCAN_LIMITS.pageBytes ||
      copies.length >= SCAN_LIMITS.partitionRecords
    );
  }

  /** Lists the keys of open proposals in a range, or those of more partitions than a page takes. */
  async #listOpenKeys(range: PageQuery): Promise<Keys | undefined> {
    const keys: Uint8Array[] = [];
    let until = this.#order.startOf(range);
    while (!endsAt(range, until)) {
      const replies = await this.#parts.query({ ...restOf(range, until), content: 'open' });
      if (replies === undefined) return undefined;
      until = coveredBy(replies, range);
      for (const { copies } of replies) keys.push(...copies.map(({ dataKey }) => dataKey));
      const first = firstPartitions(keys, upTo(range, until));
      if (this.#order.isBefore(first.until, until) || !this.#parts.hasTime())
        return { keys, until: first.until };
    }
    return { keys, until };
  }

  /** Reads the partition of a key through Paxos. */
  async #readSnapshot(
    dataKey: Uint8Array,
    page: DataRange,
  ): Promise<Pick<Page, 'copies' | 'until'>> {
    const { namespace, coordinator, deadlineMs } = this.#parts;
    const { prefix, content, liveAtMs } = this.#query;
    const { token, key } = decodeDataKey(dataKey);
    const own = intersect(page, dataOfToken(namespace, token));
    const range = { prefix, wantsValues: content === 'values', liveAtMs, ...own };
    const snapshot = await coordinator.scanPartition({ namespace, key, range, deadlineMs });
    return {
      copies: snapshot.copies,
      until: endsAt(own, snapshot.until) ? this.#order.endOf(page) : snapshot.until,
    };
  }

  /** Ends a page at `until`, or before that token if it would be split and is not the first. */
  #cut(page: Page, until: Uint8Array): Page {
    const start = higher(this.#query.gte, dataBound(this.#parts.namespace, tokenOfData(until)));
    const first = page.copies[0]?.dataKey ?? this.#query.gte;
    const isSplit = isBelow(until, this.#query.lt) && isBelow(first, start);
    const end = isSplit ? lower(start, until) : until;
    return {
      ...page,
      copies: page.copies.filter(({ dataKey }) => this.#order.covers(end, dataKey)),
      until: end,
    };
  }
}

/** Returns the keys of the later reading that the earlier one lacks, or has in another version. */
function changedKeys(
  earlier: readonly Copy[],
  later: readonly Copy[],
  order: ScanOrder,
): readonly Uint8Array[] {
  const changed: Uint8Array[] = [];
  let at = 0;
  for (const { dataKey, record } of later) {
    while (at < earlier.length && order.isBefore(earlier[at]!.dataKey, dataKey)) at += 1;
    const before = earlier[at];
    const isSame =
      before !== undefined &&
      compareBytes(before.dataKey, dataKey) === 0 &&
      compareVersions(before.record.version, record.version) === 0;
    if (!isSame) changed.push(dataKey);
  }
  return changed;
}

/** Returns a key of each partition in the range, for as many as one page reads through Paxos. */
function firstPartitions(
  keys: readonly Uint8Array[],
  range: DataRange,
): { readonly partitions: readonly Uint8Array[]; readonly until: Uint8Array } {
  const order = orderOf(range);
  const partitions = new Map<string, Uint8Array>();
  let until = order.endOf(range);
  for (const key of keys.toSorted(order.compare)) {
    if (!order.covers(until, key)) break;
    const name = partitionName(key);
    if (partitions.has(name)) continue;
    if (partitions.size === SCAN_LIMITS.snapshots) until = order.boundBefore(key);
    else partitions.set(name, key);
  }
  return { partitions: [...partitions.values()], until };
}

function partitionName(dataKey: Uint8Array): string {
  return byteText(partitionOf(dataKey.subarray(DATA_KEY_HEADER)));
}
