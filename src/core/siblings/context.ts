import { crc32c } from '../../stdx/crc32c.js';
import { hash64, type Hash64 } from '../../stdx/hash64.js';
import { KvError } from '../errors.js';
import { FieldWriter, readFields } from '../fields.js';
import type { VersionVector } from './sibling-set.js';

const FORMAT = 1;
const CHECKSUM_BYTES = 4;
/** Not a secret: the hash detects mistakes, not forgery. */
const HASH_KEY: Hash64 = { hi: 0x6b762d63, lo: 0x74787431 };

/**
 * Encodes the token with which a client says what it has read.
 *
 *     format u16 | hash of the data key u64 | clocks u16 | dot... | crc32c u32
 *
 * Writers use one clock for all keys, so another key's context would cover values that the client
 * never saw. The hash prevents that.
 */
export function encodeContext(dataKey: Uint8Array, clock: VersionVector): Uint8Array {
  const { hi, lo } = hash64(dataKey, HASH_KEY);
  const fields = new FieldWriter().u16(FORMAT).u32(hi).u32(lo).versions(clock);
  return fields.u32(crc32c(fields.view())).copy();
}

/** Returns a context's clock, or the error for a context that is damaged or of another key. */
export function decodeContext(dataKey: Uint8Array, bytes: Uint8Array): VersionVector | KvError {
  const context = readFields(bytes, (fields) => {
    const format = fields.u16();
    const hi = fields.u32();
    const lo = fields.u32();
    const clock = fields.versions();
    const isIntact = fields.u32() === crc32c(bytes.subarray(0, -CHECKSUM_BYTES)) && fields.isDone;
    return isIntact && format === FORMAT ? { hi, lo, clock } : undefined;
  });
  if (context === undefined) return invalidContext('is damaged or incomplete');
  const { hi, lo, clock } = context;
  const own = hash64(dataKey, HASH_KEY);
  if (hi !== own.hi || lo !== own.lo) return invalidContext('belongs to another key or namespace');
  return clock;
}

/** Builds the error for an unusable context. */
export function invalidContext(problem: string): KvError {
  return new KvError(
    'KV_CONTEXT_INVALID',
    `the context ${problem}; read this key again and use the context that it returns`,
  );
}
