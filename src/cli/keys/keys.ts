import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { fromHex, toHex, utf8DecodeStrict, utf8Encode } from '../../stdx/bytes.js';

export const KEY_ENCODINGS = ['utf8', 'hex', 'base64'] as const;
export type KeyEncoding = (typeof KEY_ENCODINGS)[number];

/** Node.js substitutes this character for invalid UTF-8 in the command line. */
const REPLACEMENT = '\uFFFD';

/**
 * Decodes a command-line argument into key bytes.
 * @throws KvError KV_KEY_INVALID for an invalid key, KV_USAGE if the text is not in the given
 * encoding
 */
export function parseKey(text: string, encoding: KeyEncoding): Uint8Array {
  const key = decode(text, encoding);
  if (key.length === 0)
    throw new KvError('KV_KEY_INVALID', 'the key is empty: use 1 to 2048 bytes');
  if (key.length > LIMITS.keyBytes)
    throw new KvError(
      'KV_KEY_INVALID',
      `the key has ${key.length} bytes: use 1 to ${LIMITS.keyBytes}`,
    );
  return key;
}

/**
 * Encodes a key for JSON or multi-key output. Falls back to base64 if the requested encoding cannot
 * represent it.
 */
export function encodeKey(
  key: Uint8Array,
  wanted: KeyEncoding,
): { readonly text: string; readonly encoding: KeyEncoding } {
  if (wanted === 'hex') return { text: toHex(key), encoding: 'hex' };
  const text = wanted === 'utf8' ? utf8DecodeStrict(key) : undefined;
  if (text !== undefined) return { text, encoding: 'utf8' };
  return { text: toBase64(key), encoding: 'base64' };
}

/** Encodes a value for JSON: as text if it is valid UTF-8, or else as base64. */
export function encodeValue(value: Uint8Array): {
  readonly value: string;
  readonly valueEncoding: 'utf8' | 'base64';
} {
  const text = utf8DecodeStrict(value);
  return text === undefined
    ? { value: toBase64(value), valueEncoding: 'base64' }
    : { value: text, valueEncoding: 'utf8' };
}

/**
 * Returns the bytes of a command-line argument.
 * @throws KvError KV_USAGE if Node.js replaced invalid UTF-8 in it
 */
export function argumentBytes(text: string, advice: string): Uint8Array {
  if (!text.includes(REPLACEMENT)) return utf8Encode(text);
  throw new KvError('KV_USAGE', `an argument is not valid UTF-8: ${advice}`);
}

function decode(text: string, encoding: KeyEncoding): Uint8Array {
  if (encoding === 'utf8') return argumentBytes(text, 'pass the key with --key-encoding hex');
  const bytes = encoding === 'hex' ? fromHex(text) : fromBase64(text);
  if (bytes !== undefined) return bytes;
  throw new KvError('KV_USAGE', `the key ${JSON.stringify(text)} is not valid ${encoding}`);
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64');
}

/**
 * Decodes base64 strictly. Buffer skips invalid characters, which would silently change the key.
 */
export function fromBase64(text: string): Uint8Array | undefined {
  const bytes = Buffer.from(text, 'base64');
  const unpadded = (one: string): string =>
    one
      .replaceAll('-', '+')
      .replaceAll('_', '/')
      .replace(/(?<!=)=+$/, '');
  return unpadded(bytes.toString('base64')) === unpadded(text) ? new Uint8Array(bytes) : undefined;
}
