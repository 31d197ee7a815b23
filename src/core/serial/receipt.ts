import type { Hash64 } from '../../stdx/hash64.js';
import type { FieldReader, FieldWriter } from '../fields.js';
import type { Version } from '../version/version.js';

/** The result of a request, stored under its id so that a retry gets the same one. */
export interface Receipt {
  readonly id: Uint8Array;
  readonly version: Version;
  /** Hash of the request's conditions and writes. */
  readonly hash: Hash64;
  /** When the id expires, in Unix ms. */
  readonly untilMs: number;
  /**
   * The encoded result: the counters after the request's additions, or the reason for its refusal.
   */
  readonly result: Uint8Array;
}

/** Writes a receipt without its id. */
export function writeReceipt(fields: FieldWriter, receipt: Receipt): FieldWriter {
  const { version, hash, untilMs, result } = receipt;
  return fields.version(version).u32(hash.hi).u32(hash.lo).u48(untilMs).bytes(result);
}

export function readReceipt(fields: FieldReader, id: Uint8Array): Receipt {
  return {
    id,
    version: fields.version(),
    hash: { hi: fields.u32(), lo: fields.u32() },
    untilMs: fields.u48(),
    result: fields.bytes(),
  };
}
