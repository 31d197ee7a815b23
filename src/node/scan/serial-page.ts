import { partitionOf } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { DATA_KEY_HEADER, decodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import { compareVersions } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { dataBound } from '../../store/api/access.js';
import { coveredBy, mergeCopies, type Copy, type Page } from '../pages/merge-pages.js';
import { higher, intersect, isBelow, lower } from '../pages/scan-range.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import { readPage, type AskReplicas, type PageQuery } from './read-page.js';

interface SerialPageParts {
  readonly namespace: number;
  readonly coordinator: Pick<SerialCoordinator, 'readSnapshot'>;
  /** Asks the same quorum of voters each time. */
  readonly query: AskReplicas;
  /** Monotonic time. */
  readonly deadlineMs: number;
  /** Whether there is time to make the page longer. */
  readonly hasTime: () => boolean;
}

/** Data keys in ascending order, complete below `until`. */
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

  constructor(parts: SerialPageParts, query: PageQuery) {
    this.#parts = parts;
    this.#query = query;
  }

  /** Returns undefined if a replica failed. @throws KvError */
  async read(): Promise<Page | undefined> {
    const first = await this.#readRecords(this.#query, (page) => this.#isLongEnough(page));
    if (first === undefined) return undefined;
    const open = await this.#listOpenKeys(this.#cut(first, first.until).until);
    if (open === undefined) return undefined;
    const again = await this.#readRecords(
      { ...this.#query, lt: open.until, content: 'heads', limit: SCAN_LIMITS.pageEntries },
      () => false,
    );
    if (again === undefined) return undefined;
    const unsettled = [...open.keys, ...changedKeys(first.copies, again.copies)];
    const { partitions, until } = firstPartitions(unsettled, again.until);
    const snapshots = await Promise.all(partitions.map((keys) => this.#readSnapshot(keys, until)));
    const copies = snapshots.map((one) => one.copies).reduce(mergeCopies, []);
    return this.#cut(
      { ...first, copies: mergeCopies(first.copies, copies), restMs: first.restMs + again.restMs },
      coveredBy(snapshots, until),
    );
  }

  /** Asks again where the replicas stopped, until the range ends or the page is enough. */
  async #readRecords(
    query: PageQuery,
    isEnough: (page: Page) => boolean,
  ): Promise<Page | undefined> {
    let page: Page = { copies: [], until: query.gte, restMs: 0, clockMs: 0 };
    while (isBelow(page.until, query.lt)) {
      const more = await readPage(this.#parts.query, { ...query, gte: page.until });
      if (more === undefined) return undefined;
      const isStuck = !isBelow(page.until, more.until);
      page = {
        ...more,
        copies: page.copies.concat(more.copies),
        restMs: page.restMs + more.restMs,
      };
      if (isStuck || isEnough(page) || !this.#parts.hasTime()) break;
    }
    return page;
  }

  /**
   * Whether the page may end here: it has passed its first token, or is full. A busy replica sends
   * short pages, which must not split a partition that would fit a full one.
   */
  #isLongEnough(page: Page): boolean {
    const { copies, until } = page;
    if (copies.length === 0 || tokenOfData(copies[0]!.dataKey) !== tokenOfData(until)) return true;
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

  /** Lists the keys of open proposals below `lt`, or those of more partitions than a page takes. */
  async #listOpenKeys(lt: Uint8Array): Promise<Keys | undefined> {
    const keys: Uint8Array[] = [];
    let until = this.#query.gte;
    while (isBelow(until, lt)) {
      const gte = until;
      const replies = await this.#parts.query({ ...this.#query, gte, lt, content: 'open' });
      if (replies === undefined) return undefined;
      until = coveredBy(replies, lt);
      for (const { copies } of replies) keys.push(...copies.map(({ dataKey }) => dataKey));
      const first = firstPartitions(keys, until);
      if (isBelow(first.until, until) || !this.#parts.hasTime())
        return { keys, until: first.until };
    }
    return { keys, until };
  }

  /** Reads the partition of these keys through Paxos. */
  async #readSnapshot(
    keys: readonly Uint8Array[],
    lt: Uint8Array,
  ): Promise<Pick<Page, 'copies' | 'until'>> {
    const { namespace, coordinator, deadlineMs } = this.#parts;
    const { gte, prefix, content } = this.#query;
    const { token, key } = decodeDataKey(keys[0]!);
    const own = { gte: dataBound(namespace, token), lt: dataBound(namespace, token + 1) };
    const range = { prefix, wantsValues: content === 'values', ...intersect({ gte, lt }, own) };
    const snapshot = await coordinator.readSnapshot({ namespace, key, range, deadlineMs });
    return {
      copies: snapshot.copies,
      until: isBelow(snapshot.until, range.lt) ? snapshot.until : lt,
    };
  }

  /** Ends a page at `until`, or before that token if it would be split and is not the first. */
  #cut(page: Page, until: Uint8Array): Page {
    const start = higher(this.#query.gte, dataBound(this.#parts.namespace, tokenOfData(until)));
    const [first] = page.copies;
    const isSplit =
      isBelow(until, this.#query.lt) && first !== undefined && isBelow(first.dataKey, start);
    const end = isSplit ? lower(start, until) : until;
    return {
      ...page,
      copies: page.copies.filter(({ dataKey }) => isBelow(dataKey, end)),
      until: end,
    };
  }
}

/** Returns the keys of the later reading that the earlier one lacks, or has in another version. */
function changedKeys(earlier: readonly Copy[], later: readonly Copy[]): readonly Uint8Array[] {
  const changed: Uint8Array[] = [];
  let at = 0;
  for (const { dataKey, record } of later) {
    while (at < earlier.length && isBelow(earlier[at]!.dataKey, dataKey)) at += 1;
    const before = earlier[at];
    const isSame =
      before !== undefined &&
      compareBytes(before.dataKey, dataKey) === 0 &&
      compareVersions(before.record.version, record.version) === 0;
    if (!isSame) changed.push(dataKey);
  }
  return changed;
}

/** Groups the keys below `lt` by partition, for as many partitions as one page reads through Paxos. */
function firstPartitions(
  keys: readonly Uint8Array[],
  lt: Uint8Array,
): { readonly partitions: readonly (readonly Uint8Array[])[]; readonly until: Uint8Array } {
  const partitions = new Map<string, Uint8Array[]>();
  let until = lt;
  for (const key of keys.toSorted(compareBytes)) {
    if (!isBelow(key, until)) break;
    const name = byteText(partitionOf(key.subarray(DATA_KEY_HEADER)));
    const own = partitions.get(name);
    if (own === undefined && partitions.size === SCAN_LIMITS.snapshots) until = key;
    else if (own === undefined) partitions.set(name, [key]);
    else if (isBelow(own[own.length - 1]!, key)) own.push(key);
  }
  return { partitions: [...partitions.values()], until };
}
