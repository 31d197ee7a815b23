import { assert } from '../../stdx/assert.js';
import { isSetRecord, makeSetRecord } from '../version/record-codec.js';
import type { StoredRecord } from '../version/record.js';
import { compareVersions } from '../version/version.js';
import { clockBytes, FIELD_BYTES, FieldReader, FieldWriter } from './fields.js';
import { EMPTY_SET, visibleValues, type SiblingSet, type SiblingWrite } from './sibling-set.js';

const RECEIPT_BYTES = FIELD_BYTES.dot + FIELD_BYTES.request;
const VALUE_BYTES = RECEIPT_BYTES + FIELD_BYTES.time + FIELD_BYTES.u32;

/**
 * Encodes a set as a record of format 2; equal sets have equal bytes. The record's version is the
 * highest dot and its expiry the earliest. A set without values is a tombstone.
 *
 *     clocks u16 | dot... | receipts u16 | (dot, request u64)... |
 *     values u16 | (dot, request u64, expiry u48, length u32, value)...
 */
export function recordOfSet(dataKey: Uint8Array, set: SiblingSet): StoredRecord {
  const { clock, receipts, values } = set;
  const fixedBytes = clockBytes(clock) + 2 * FIELD_BYTES.count + receipts.length * RECEIPT_BYTES;
  const writer = new FieldWriter(
    values.reduce((sum, { value }) => sum + VALUE_BYTES + value.length, fixedBytes),
  );
  writer.clock(clock);
  writer.u16(receipts.length);
  for (const { dot, request } of receipts) {
    writer.dot(dot);
    writer.request(request);
  }
  writer.u16(values.length);
  for (const { dot, request, expiresAtMs, value } of values) {
    writer.dot(dot);
    writer.request(request);
    writer.time(expiresAtMs);
    writer.value(value);
  }
  const expiries = values.flatMap(({ expiresAtMs }) => expiresAtMs ?? []);
  const content = {
    version: clock.reduce((a, b) => (compareVersions(a, b) >= 0 ? a : b)),
    tombstone: values.length === 0,
    expiresAtMs: expiries.length === 0 ? undefined : Math.min(...expiries),
    value: writer.bytes,
  };
  return makeSetRecord(dataKey, content, values.length > 1 && visibleValues(set, 0).length > 1);
}

/** Decodes a record's set, sharing its memory. Returns undefined if it holds no well-formed set. */
export function decodeSet(record: StoredRecord): SiblingSet | undefined {
  if (!isSetRecord(record)) return undefined;
  const reader = new FieldReader(record.value);
  const clock = reader.clock();
  const receipts = reader.list(() => ({ dot: reader.dot(), request: reader.request() }));
  const values = reader.list(() => ({
    dot: reader.dot(),
    request: reader.request(),
    expiresAtMs: reader.time(),
    value: reader.value(),
  }));
  return reader.isExact() && clock.length > 0 ? { clock, values, receipts } : undefined;
}

/** Returns the set of a record that a store has accepted, or the empty set for no record. */
export function setOf(record: StoredRecord | undefined): SiblingSet {
  const set = record === undefined ? EMPTY_SET : decodeSet(record);
  assert(set !== undefined, 'a siblings namespace stores only sets');
  return set;
}

/** Encodes a write for its owner: `request u64 | ttl u48 | clocks u16 | dot... | [length u32 | value]`. */
export function encodeSiblingWrite({ request, ttlMs, context, value }: SiblingWrite): Uint8Array {
  const valueBytes = value === undefined ? 0 : FIELD_BYTES.u32 + value.length;
  const writer = new FieldWriter(
    FIELD_BYTES.request + FIELD_BYTES.time + clockBytes(context) + valueBytes,
  );
  writer.request(request);
  writer.time(ttlMs);
  writer.clock(context);
  if (value !== undefined) writer.value(value);
  return writer.bytes;
}

/** Reverses `encodeSiblingWrite`. Returns undefined if the bytes are malformed. */
export function decodeSiblingWrite(bytes: Uint8Array): SiblingWrite | undefined {
  const reader = new FieldReader(bytes);
  const [request, ttlMs, context] = [reader.request(), reader.time(), reader.clock()];
  const value = reader.isExact() ? undefined : reader.value();
  return reader.isExact() ? { request, ttlMs, context, value } : undefined;
}
