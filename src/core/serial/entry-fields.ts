import type { FieldReader, FieldWriter } from '../fields.js';
import { readReceipt, writeReceipt, type Receipt } from './receipt.js';

/** A key and its encoded value. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export function writeEntries(fields: FieldWriter, entries: readonly KeyValue[]): FieldWriter {
  fields.u16(entries.length);
  for (const { key, value } of entries) fields.bytes(key).bytes(value);
  return fields;
}

export function readEntries(fields: FieldReader): KeyValue[] {
  return fields.list(() => ({ key: fields.bytes(), value: fields.bytes() }));
}

export function writeReceipts(fields: FieldWriter, receipts: readonly Receipt[]): FieldWriter {
  fields.u16(receipts.length);
  for (const receipt of receipts) writeReceipt(fields.bytes(receipt.id), receipt);
  return fields;
}

export function readReceipts(fields: FieldReader): Receipt[] {
  return fields.list(() => readReceipt(fields, fields.bytes()));
}
