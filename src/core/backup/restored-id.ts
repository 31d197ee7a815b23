import { FieldWriter, readFields } from '../fields.js';
import { readReceipt, writeReceipt, type Receipt } from '../serial/receipt.js';

/** The result that a partition keeps under a user's id, so that the request does not apply again. */
export interface RestoredId {
  readonly partition: Uint8Array;
  readonly receipt: Receipt;
}

export function encodeRestoredId({ partition, receipt }: RestoredId): Uint8Array {
  return writeReceipt(new FieldWriter().bytes(partition).bytes(receipt.id), receipt).copy();
}

/** Returns undefined for malformed bytes. */
export function decodeRestoredId(bytes: Uint8Array): RestoredId | undefined {
  return readFields(bytes, (fields) => ({
    partition: fields.bytes(),
    receipt: readReceipt(fields, fields.bytes()),
  }));
}
