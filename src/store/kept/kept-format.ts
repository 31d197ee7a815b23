import { FieldWriter } from '../../core/fields.js';
import type { Version } from '../../core/version/version.js';
import type { KeyBounds } from '../../env/storage.js';

const PREFIX = 0x73;
/** The bytes before the data key, and those after it. */
const NAME_BYTES = 11;
const SUFFIX_BYTES = 18;

/** Names the records of one snapshot: `s | the store's opening sequence u48be | number u32be`. */
export function keptName(openedSequence: number, number: number): Uint8Array {
  return new FieldWriter().u8(PREFIX).u48(openedSequence).u32(number).copy();
}

/** Returns the keys that earlier runs of the store have left. */
export function keptBefore(openedSequence: number): KeyBounds {
  return { gte: Uint8Array.of(PREFIX), lt: keptName(openedSequence, 0) };
}

/** Encodes `name | escaped data key | 00 00 | version`. A zero byte becomes `00 FF`, which keeps the order. */
export function keptKey(name: Uint8Array, dataKey: Uint8Array, version: Version): Uint8Array {
  return escaped(name, dataKey).u16(0).version(version).copy();
}

/** Returns the kept keys of a range of data keys. */
export function keptRange(name: Uint8Array, { gte, lt }: KeyBounds): KeyBounds {
  return { gte: escaped(name, gte).copy(), lt: escaped(name, lt).copy() };
}

/** Returns the data key in a `keptKey`. */
export function dataKeyOfKept(key: Uint8Array): Uint8Array {
  return key.slice(NAME_BYTES, -SUFFIX_BYTES).filter((_, at, bytes) => bytes[at - 1] !== 0);
}

function escaped(name: Uint8Array, dataKey: Uint8Array): FieldWriter {
  const fields = new FieldWriter().raw(name);
  for (const byte of dataKey) {
    fields.u8(byte);
    if (byte === 0) fields.u8(0xff);
  }
  return fields;
}
