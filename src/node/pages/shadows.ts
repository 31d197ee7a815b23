import type { PagedCopy, PageReply } from '../../core/scan/scan-messages.js';
import { isAbove } from '../../core/serial/paxos-rules.js';
import { isSetRecord } from '../../core/version/record-codec.js';
import { byteText } from '../../stdx/byte-text.js';
import { coveredBy, decodeCopy, winnerOf } from './merge-pages.js';
import { orderOf } from './scan-order.js';
import type { DataRange } from './scan-range.js';

type Listing = Pick<PageReply, 'copies' | 'until' | 'omitted'>;

/** The replicas that have sent the pages of a range. */
export interface PageSources<R> {
  readonly range: DataRange;
  /** Returns the replicas whose records of a key count. */
  readonly replicasOf: (dataKey: Uint8Array) => Iterable<R>;
  /** Asks a replica for the records of some keys. Returns undefined if it has failed. */
  readonly lookUp: (replica: R, keys: readonly Uint8Array[]) => Promise<Listing | undefined>;
  /** The records of the newest decision, which the caller will merge with the pages. */
  readonly newest?: readonly PagedCopy[];
}

/**
 * Completes pages that omit dead records. Such a record matters only if it shadows a value that
 * another page lists, so only those keys are looked up. Replicas that agree have none.
 * Returns undefined if a replica failed. @throws KvError KV_CORRUPT
 */
export async function withShadows<R, P extends Listing>(
  pages: ReadonlyMap<R, P>,
  sources: PageSources<R>,
): Promise<ReadonlyMap<R, P> | undefined> {
  if (!pages.values().some(({ omitted }) => omitted !== undefined)) return pages;
  const { range, lookUp } = sources;
  const doubtful = doubtfulKeys(pages, sources);
  const completed = await Promise.all(
    pages.entries().map(async ([replica, page]) => {
      const keys = doubtful.get(replica)?.sort(orderOf(range).compare);
      if (keys === undefined) return [replica, page] as const;
      const more = await lookUp(replica, keys);
      return more && ([replica, withCopies(page, more, range)] as const);
    }),
  );
  return completed.every((one) => one !== undefined) ? new Map(completed) : undefined;
}

/** Adds the records of a later reading to a page, which then ends where the shorter one does. */
export function withCopies<P extends Listing>(page: P, more: Listing, range: DataRange): P {
  const order = orderOf(range);
  const until = order.earlier(page.until, more.until);
  const byKey = new Map(
    [...page.copies, ...more.copies].map((one) => [byteText(one.dataKey), one]),
  );
  const copies = [...byKey.values()]
    .filter(({ dataKey }) => order.covers(until, dataKey))
    .sort((a, b) => order.compare(a.dataKey, b.dataKey));
  return { ...page, copies, until };
}

/** Returns for each replica the keys whose values a record that it has omitted may shadow. */
function doubtfulKeys<R>(
  pages: ReadonlyMap<R, Listing>,
  { range, replicasOf, newest = [] }: PageSources<R>,
): ReadonlyMap<R, Uint8Array[]> {
  const order = orderOf(range);
  const until = coveredBy([...pages.values()], range);
  const namesOf = ({ copies }: Listing): Set<string> =>
    new Set(copies.map(({ dataKey }) => byteText(dataKey)));
  const known = new Map([...pages].map(([replica, page]) => [replica, namesOf(page)]));
  const decided = new Map(newest.map((copy) => [byteText(copy.dataKey), copy]));
  const doubtful = new Map<R, Uint8Array[]>();
  for (const copy of newest.concat(...pages.values().map(({ copies }) => copies))) {
    if (!order.covers(until, copy.dataKey)) continue;
    const name = byteText(copy.dataKey);
    for (const replica of replicasOf(copy.dataKey)) {
      const omitted = pages.get(replica)?.omitted;
      if (omitted === undefined || known.get(replica)?.has(name) === true) continue;
      const { record } = winnerOf(decodeCopy(copy), decodeCopy(decided.get(name) ?? copy));
      // A sibling set with a lower version may still remove a value.
      if (record.tombstone || (isAbove(record.version, omitted) && !isSetRecord(record))) continue;
      known.get(replica)?.add(name);
      doubtful.getOrInsert(replica, []).push(copy.dataKey);
    }
  }
  return doubtful;
}
