import { toHex, utf8DecodeStrict } from '../stdx/bytes.js';
import { shortened } from '../stdx/nearest.js';

/** Formats a key or value for a one-line message: quoted if it is text, otherwise in hex. */
export function quoteBytes(bytes: Uint8Array): string {
  const text = utf8DecodeStrict(bytes);
  if (text !== undefined) return JSON.stringify(shortened(text));
  return `0x${shortened(toHex(bytes.subarray(0, 256)))}`;
}
