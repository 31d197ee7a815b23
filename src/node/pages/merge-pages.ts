import { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import type { PagedCopy, PageReply, ScannedKey } from '../../core/scan/scan-messages.js';
import { oversizedError } from '../../core/siblings/oversized-set.js';
import { siblingViewOf, unionOf } from '../../core/siblings/sibling-read.js';
import { DATA_KEY_HEADER } from '../../core/version/data-key.js';
import { effectiveView, expiredFormerly } from '../../core/version/expiry.js';
import { compareHeads } from '../../core/version/reconcile.js';
import { isSetRecord, valueBytesOf } from '../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import { readU32be } from '../../stdx/bytes.js';
import { decodeHead } from '../../store/api/access.js';
import { orderOf, type ScanOrder } from './scan-order.js';
import type { DataRange } from './scan-range.js';

/** A key's record, or only its head. */
export interface Copy {
  readonly dataKey: Uint8Array;
  readonly record: StoredRecord | RecordHead;
}

/** The winning record of every matching key before `until`, in the scan's order. */
export interface Page extends Pick<PageReply, 'until' | 'restMs' | 'clockMs'> {
  readonly copies: readonly Copy[];
}

interface EntryOptions {
  readonly keysOnly: boolean;
  readonly nowMs: number;
  readonly formerMs: number;
}

const NO_VALUE = new Uint8Array(0);

/**
 * Merges the replies of replicas. The page ends where the shortest ends: beyond that, a replica may
 * hold a tombstone that it has not sent. @throws KvError KV_CORRUPT
 */
export function pageOf(replies: readonly PageReply[], range: DataRange): Page {
  const order = orderOf(range);
  const extent = extentOf(replies, range);
  const lists = replies.map((reply) => copiesOf(reply, extent.until, order));
  return { copies: mergeCopies(lists, order), ...extent };
}

/** Returns all that the replies say of their page, except its records. */
export function extentOf(replies: readonly PageReply[], range: DataRange): Omit<Page, 'copies'> {
  return {
    until: coveredBy(replies, range),
    restMs: Math.max(0, ...replies.map(({ restMs }) => restMs)),
    clockMs: Math.max(0, ...replies.map(({ clockMs }) => clockMs)),
  };
}

/** Returns the bound up to which every part is complete, and at most the range's end. */
export function coveredBy(parts: readonly Pick<Page, 'until'>[], range: DataRange): Uint8Array {
  const order = orderOf(range);
  return parts.map(({ until }) => until).reduce(order.earlier, order.endOf(range));
}

/** Verifies and decodes a reply's records before `until`. @throws KvError KV_CORRUPT */
export function copiesOf(
  { copies }: Pick<PageReply, 'copies'>,
  until: Uint8Array,
  order: ScanOrder,
): readonly Copy[] {
  const count = copies.findLastIndex(({ dataKey }) => order.covers(until, dataKey)) + 1;
  return copies.slice(0, count).map(decodeCopy);
}

/** @throws KvError KV_CORRUPT */
export function decodeCopy(copy: PagedCopy): Copy {
  const record = decodeHead(copy.dataKey, copy);
  if (typeof record === 'string')
    throw new KvError('KV_CORRUPT', 'a record was damaged on its way from a replica');
  return { dataKey: copy.dataKey, record };
}

/** Merges sorted lists into one, with the winner of each key. Tombstones take part. */
export function mergeCopies(
  lists: readonly (readonly Copy[])[],
  order: ScanOrder,
): readonly Copy[] {
  return lists.reduce((left, right) => mergeTwo(left, right, order), []);
}

function mergeTwo(left: readonly Copy[], right: readonly Copy[], { compare }: ScanOrder): Copy[] {
  const merged: Copy[] = [];
  let l = 0;
  let r = 0;
  while (l < left.length && r < right.length) {
    const order = compare(left[l]!.dataKey, right[r]!.dataKey);
    if (order === 0) merged.push(winnerOf(left[l++]!, right[r++]!));
    else merged.push(order < 0 ? left[l++]! : right[r++]!);
  }
  return merged.concat(left.slice(l), right.slice(r));
}

export function winnerOf(a: Copy, b: Copy): Copy {
  const order = compareHeads(a.record, b.record);
  if (order !== 0 && isSet(a.record) && isSet(b.record))
    return { dataKey: a.dataKey, record: unionOf(a.dataKey, [a.record, b.record]) };
  return order >= 0 ? a : b;
}

function isSet(record: Copy['record']): record is StoredRecord {
  return 'encoded' in record && isSetRecord(record);
}

/** Returns what a client sees of a merged record, or undefined if it is deleted or expired. */
export function entryOf({ dataKey, record }: Copy, options: EntryOptions): ScannedKey | undefined {
  if ('encoded' in record && isSetRecord(record)) return entryOfSet(dataKey, record, options);
  if (effectiveView(record, options.nowMs) !== 'found') return undefined;
  if (expiredFormerly(record.version, record.expiresAtMs, options.formerMs)) return undefined;
  return {
    key: dataKey.subarray(DATA_KEY_HEADER),
    value: 'encoded' in record && !options.keysOnly ? record.value : NO_VALUE,
    sizeBytes: valueBytesOf(record),
    version: record.version,
    expiresAtMs: record.expiresAtMs,
  };
}

function entryOfSet(
  dataKey: Uint8Array,
  record: StoredRecord,
  { keysOnly, ...times }: EntryOptions,
): ScannedKey | undefined {
  const { values, context } = siblingViewOf(dataKey, record, times);
  const newest = values.at(-1);
  if (newest === undefined) return undefined;
  const key = dataKey.subarray(DATA_KEY_HEADER);
  const oversized = oversizedError(record.encoded);
  if (oversized !== undefined)
    throw new KvError(oversized.code, `${quoteBytes(key)}: ${oversized.message}`);
  return {
    key,
    value: keysOnly ? NO_VALUE : newest.value,
    sizeBytes: keysOnly ? readU32be(newest.value, 0) : newest.value.length,
    version: newest.dot,
    expiresAtMs: newest.expiresAtMs,
    siblings: keysOnly
      ? undefined
      : values.map(({ value, dot, expiresAtMs }) => ({ value, version: dot, expiresAtMs })),
    context,
  };
}
