import type { BatchOperation } from '../../env/storage.js';
import { concatBytes, readU32be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';

const CHECKSUM_BYTES = 4;

/** Builds a put for `meta/`, prefixing the content with a checksum that `unsealed` verifies. */
export function putSealed(key: Uint8Array, content: Uint8Array): BatchOperation {
  const checksum = new Uint8Array(CHECKSUM_BYTES);
  writeU32be(checksum, 0, checksumOf(key, content));
  return { type: 'put', key, value: concatBytes(checksum, content) };
}

/** Returns a record's content, or undefined if its checksum fails. */
export function unsealed(key: Uint8Array, value: Uint8Array): Uint8Array | undefined {
  const content = value.subarray(CHECKSUM_BYTES);
  const intact = value.length >= CHECKSUM_BYTES && readU32be(value, 0) === checksumOf(key, content);
  return intact ? content : undefined;
}

/** The checksum covers the key, to detect a value stored under the wrong key. */
function checksumOf(key: Uint8Array, content: Uint8Array): number {
  return crc32c(content, crc32c(key));
}
