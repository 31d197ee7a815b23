import { crc32c } from '../../stdx/crc32c.js';
import { hash64, type Hash64 } from '../../stdx/hash64.js';
import { KvError } from '../errors.js';
import { clockBytes, FIELD_BYTES, FieldReader, FieldWriter } from './fields.js';
import type { VersionVector } from './sibling-set.js';

const FORMAT = 1;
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
  const writer = new FieldWriter(FIELD_BYTES.count + 3 * FIELD_BYTES.u32 + clockBytes(clock));
  const { hi, lo } = hash64(dataKey, HASH_KEY);
  writer.u16(FORMAT);
  writer.u32(hi);
  writer.u32(lo);
  writer.clock(clock);
  writer.u32(checksumOf(writer.bytes));
  return writer.bytes;
}

/** Returns a context's clock, or the error for a context that is damaged or of another key. */
export function decodeContext(dataKey: Uint8Array, bytes: Uint8Array): VersionVector | KvError {
  const reader = new FieldReader(bytes);
  const [format, hi, lo, clock] = [reader.u16(), reader.u32(), reader.u32(), reader.clock()];
  if (reader.u32() !== checksumOf(bytes) || !reader.isExact() || format !== FORMAT)
    return invalidContext('is damaged or incomplete');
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

function checksumOf(bytes: Uint8Array): number {
  return crc32c(bytes.subarray(0, -FIELD_BYTES.u32));
}
