import type { PageReply, PageRequestBody } from '../../core/scan/scan-messages.js';
import { compareHeads } from '../../core/version/reconcile.js';
import { isSetRecord } from '../../core/version/record-codec.js';
import { compareBytes, concatBytes } from '../../stdx/bytes.js';
import {
  copiesOf,
  coveredBy,
  extentOf,
  mergeCopies,
  pageOf,
  type Copy,
  type Page,
} from '../pages/merge-pages.js';
import { endsAt, orderOf, upTo, type ScanOrder } from '../pages/scan-order.js';
import { higher, lower } from '../pages/scan-range.js';

export type PageQuery = Omit<PageRequestBody, 'runs' | 'digestRuns'>;

/**
 * Asks enough replicas for the level, and returns undefined if one of them failed. With
 * `allowsDigests`, only one replica of each range has to send values.
 */
export type AskReplicas = (
  query: PageQuery,
  allowsDigests?: boolean,
) => Promise<readonly PageReply[] | undefined>;

/**
 * Reads the winning records of a page. Like a get, it takes one value and the digests of the other
 * replicas. Where a digest shows a record that it lacks, it reads again with the values of all.
 * Returns undefined if a replica failed. @throws KvError KV_CORRUPT
 */
export async function readPage(ask: AskReplicas, query: PageQuery): Promise<Page | undefined> {
  const wantsValues = query.content === 'values';
  const replies = await ask(query, wantsValues);
  if (replies === undefined) return undefined;
  if (!wantsValues) return pageOf(replies, query);
  const order = orderOf(query);
  const extent = extentOf(replies, query);
  const lists = replies.map((reply) => copiesOf(reply, extent.until, order));
  const copies = mergeCopies(
    lists.map((list) => list.filter(isWhole)),
    order,
  );
  const missed = lists.flatMap((list) => missedKeys(copies, list, order));
  if (missed.length === 0) return { copies, ...extent };

  const lt = concatBytes(missed.reduce(higher), Uint8Array.of(0));
  const part = { ...query, gte: missed.reduce(lower), lt };
  const repeated = await ask(part);
  if (repeated === undefined) return undefined;
  const again = pageOf(repeated, part);
  const until = endsAt(part, again.until) ? extent.until : again.until;
  return {
    copies: [
      ...copies.filter(({ dataKey }) => order.covers(order.startOf(part), dataKey)),
      ...again.copies,
      ...copies.filter(
        ({ dataKey }) => !order.covers(again.until, dataKey) && order.covers(until, dataKey),
      ),
    ],
    until,
    restMs: extent.restMs + again.restMs,
    clockMs: Math.max(extent.clockMs, again.clockMs),
  };
}

/**
 * Reads a page in an open snapshot. It then asks the same replicas whether they still vouch for the
 * keys, because one of the records may be from a write that was finished too late.
 */
export async function readPageAtCut(ask: AskReplicas, query: PageQuery): Promise<Page | undefined> {
  const page = await readPage(ask, query);
  if (page === undefined) return undefined;
  const range = upTo(query, page.until);
  const replies = await ask({ ...range, content: 'open' });
  if (replies === undefined) return undefined;
  const until = coveredBy(replies, range);
  const copies = page.copies.filter(({ dataKey }) => orderOf(query).covers(until, dataKey));
  return { ...page, copies, until };
}

function isWhole({ record }: Copy): boolean {
  return 'encoded' in record;
}

/** Returns the keys of a reply's digests whose records could change the merged ones. */
function missedKeys(
  merged: readonly Copy[],
  reply: readonly Copy[],
  order: ScanOrder,
): readonly Uint8Array[] {
  const missed: Uint8Array[] = [];
  let at = 0;
  for (const digest of reply) {
    if (isWhole(digest)) continue;
    while (at < merged.length && order.isBefore(merged[at]!.dataKey, digest.dataKey)) at += 1;
    if (!includes(merged[at], digest)) missed.push(digest.dataKey);
  }
  return missed;
}

function includes(copy: Copy | undefined, { dataKey, record }: Copy): boolean {
  if (copy === undefined || compareBytes(copy.dataKey, dataKey) !== 0) return false;
  const order = compareHeads(copy.record, record);
  // A sibling set with a lower version may still hold a value that the other lacks.
  return order === 0 || (order > 0 && !isSetRecord(record));
}
