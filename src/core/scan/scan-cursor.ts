import { concatBytes, fromHex, readU32be, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { badUsage } from '../errors.js';
import { FieldReader, FieldWriter } from '../fields.js';
import { LIMITS } from '../limits.js';
import { tokenOf } from '../ring/token.js';
import type { ScanFilter } from './scan-messages.js';

/** The whole state of a scan. It names no node or range, so it outlives both. */
export interface ScanCursor {
  /** Checksums of the cluster and namespace, and of the filter. */
  readonly scope: number;
  readonly filter: number;
  /** When the scan began, so that all pages apply the same age limits. */
  readonly startedMs: number;
  /** How many slots the next page should ask for. It affects only speed. */
  readonly spanSlots: number;
  readonly reverse?: boolean | undefined;
  /** The first position that has not been returned. In reverse, the keys below it are left, or all if `key` is empty. */
  readonly token: number;
  readonly key: Uint8Array;
}

const FORMAT = { forwards: 1, reverse: 2 };
const CHECKSUM = 4;
const FIXED_BYTES = 23 + CHECKSUM;
const MAX_CHARACTERS = 2 * (FIXED_BYTES + LIMITS.keyBytes + 1);

/** Encodes `format u8 | scope u32 | filter u32 | started u48 | span u32 | token u32 | key | crc32c` as hex. */
export function encodeCursor({
  scope,
  filter,
  startedMs,
  spanSlots,
  reverse,
  token,
  key,
}: ScanCursor): string {
  const format = reverse === true ? FORMAT.reverse : FORMAT.forwards;
  const fields = new FieldWriter().u8(format).u32(scope).u32(filter).u48(startedMs);
  fields.u32(spanSlots).u32(token).raw(key);
  return fields.u32(crc32c(fields.view())).view().toHex();
}

/** Reverses `encodeCursor`. @throws KvError KV_USAGE */
export function decodeCursor(text: string): ScanCursor {
  const bytes = text.length > MAX_CHARACTERS ? undefined : fromHex(text);
  if (bytes === undefined || !isIntact(bytes))
    throw badUsage('the cursor is incomplete or damaged; pass it exactly as the scan returned it');
  const fields = new FieldReader(bytes.subarray(1, -CHECKSUM));
  return {
    reverse: bytes[0] === FORMAT.reverse,
    scope: fields.u32(),
    filter: fields.u32(),
    startedMs: fields.u48(),
    spanSlots: fields.u32(),
    token: fields.u32(),
    key: fields.raw(),
  };
}

/** Returns the cursor of the same scan that continues after `key`. */
export function cursorAfter(cursor: string, key: Uint8Array): string {
  const decoded = decodeCursor(cursor);
  return encodeCursor({
    ...decoded,
    token: tokenOf(key),
    key: decoded.reverse === true ? key : concatBytes(key, Uint8Array.of(0)),
  });
}

/** Identifies a namespace by its id, which a new namespace of the same name does not inherit. */
export function scopeChecksum(clusterId: string, namespace: number): number {
  return crc32c(utf8Encode(`${clusterId} ${namespace}`));
}

/** Identifies a checked filter. */
export function filterChecksum({
  prefix,
  tag,
  from,
  to,
  newerThanMs,
  olderThanMs,
}: ScanFilter): number {
  const ages = utf8Encode(`${newerThanMs ?? ''} ${olderThanMs ?? ''}`);
  return crc32c(new FieldWriter().bytes(prefix).bytes(tag).bytes(from).bytes(to).raw(ages).view());
}

function isIntact(bytes: Uint8Array): boolean {
  if (bytes.length < FIXED_BYTES || !Object.values(FORMAT).includes(bytes[0]!)) return false;
  const end = bytes.length - CHECKSUM;
  return readU32be(bytes, end) === crc32c(bytes, 0, end);
}
