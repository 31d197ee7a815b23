import { utf8DecodeStrict } from '../stdx/bytes.js';
import { shortened } from '../stdx/nearest.js';

/** Formats a key or value for a one-line message: quoted if it is text, otherwise in hex. */
export function quoteBytes(bytes: Uint8Array): string {
  const text = utf8DecodeStrict(bytes);
  if (text !== undefined) return JSON.stringify(shortened(text));
  return `0x${shortened(bytes.subarray(0, 256).toHex())}`;
}

/** Names a serial partition, which is a key or a hash tag, in a message. */
export function partitionText(namespace: string, partition: Uint8Array): string {
  return `partition ${quoteBytes(partition)} of ${namespace}`;
}
