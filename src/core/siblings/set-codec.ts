import { assert } from '../../stdx/assert.js';
import { hex32 } from '../../stdx/bytes.js';
import { FieldWriter, readFields, type FieldReader } from '../fields.js';
import { isSetRecord, makeSetRecord } from '../version/record-codec.js';
import type { StoredRecord } from '../version/record.js';
import { compareVersions } from '../version/version.js';
import { EMPTY_SET, visibleValues, type SiblingSet, type SiblingWrite } from './sibling-set.js';

/**
 * Encodes a set as a record of format 2; equal sets have equal bytes. The record's version is the
 * highest dot and its expiry the earliest. A set without values is a tombstone.
 *
 *     clocks u16 | dot... | receipts u16 | (dot, request u64)... |
 *     values u16 | (dot, request u64, expiry u48, length u32, value)...
 */
export function recordOfSet(dataKey: Uint8Array, set: SiblingSet): StoredRecord {
  const { clock, receipts, values } = set;
  assert(Math.max(clock.length, receipts.length, values.length) < 2 ** 16, 'the counts fit');
  const fields = new FieldWriter().versions(clock);
  fields.list(receipts, ({ dot, request }) => writeRequest(fields.version(dot), request));
  fields.list(values, ({ dot, request, expiresAtMs = 0, value }) =>
    writeRequest(fields.version(dot), request).u48(expiresAtMs).bytes(value),
  );
  const expiries = values.flatMap(({ expiresAtMs }) => expiresAtMs ?? []);
  const content = {
    version: clock.reduce((a, b) => (compareVersions(a, b) >= 0 ? a : b)),
    tombstone: values.length === 0,
    expiresAtMs: expiries.length === 0 ? undefined : Math.min(...expiries),
    value: fields.view(),
  };
  return makeSetRecord(dataKey, content, values.length > 1 && visibleValues(set, 0).length > 1);
}

/** Decodes a record's set; large values are views. Returns undefined if it holds no well-formed set. */
export function decodeSet(record: StoredRecord): SiblingSet | undefined {
  if (!isSetRecord(record)) return undefined;
  return readFields(record.value, (fields) => {
    const clock = fields.versions();
    const receipts = fields.list(() => ({ dot: fields.version(), request: readRequest(fields) }));
    const values = fields.list(() => ({
      dot: fields.version(),
      request: readRequest(fields),
      expiresAtMs: fields.u48() || undefined,
      value: fields.bytes(),
    }));
    return fields.isDone && clock.length > 0 ? { clock, values, receipts } : undefined;
  });
}

/** Returns the set of a record that a store has accepted, or the empty set for no record. */
export function setOf(record: StoredRecord | undefined): SiblingSet {
  const set = record === undefined ? EMPTY_SET : decodeSet(record);
  assert(set !== undefined, 'a siblings namespace stores only sets');
  return set;
}

/** Encodes a write for its owner: `request u64 | ttl u48 | clocks u16 | dot... | [length u32 | value]`. */
export function encodeSiblingWrite({ request, ttlMs, context, value }: SiblingWrite): Uint8Array {
  const fields = writeRequest(new FieldWriter(), request);
  fields.u48(ttlMs ?? 0).versions(context);
  if (value !== undefined) fields.bytes(value);
  return fields.copy();
}

/** Reverses `encodeSiblingWrite`. Returns undefined if the bytes are malformed. */
export function decodeSiblingWrite(bytes: Uint8Array): SiblingWrite | undefined {
  return readFields(bytes, (fields) => {
    const write = {
      request: readRequest(fields),
      ttlMs: fields.u48() || undefined,
      context: fields.versions(),
      value: fields.isDone ? undefined : fields.bytes(),
    };
    return fields.isDone ? write : undefined;
  });
}

function writeRequest(fields: FieldWriter, id: string): FieldWriter {
  return fields.u32(Number.parseInt(id.slice(0, 8), 16)).u32(Number.parseInt(id.slice(8), 16));
}

function readRequest(fields: FieldReader): string {
  return hex32(fields.u32()) + hex32(fields.u32());
}
