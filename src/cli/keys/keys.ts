import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { KeyEncoding } from '../../host/key-encoding.js';
import { fromHex, utf8Encode } from '../../stdx/bytes.js';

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
 * Returns the bytes of a command-line argument.
 * @throws KvError KV_USAGE if Node.js replaced invalid UTF-8 in it
 */
export function argumentBytes(text: string, advice: string): Uint8Array {
  if (!text.includes(REPLACEMENT)) return utf8Encode(text);
  throw badUsage(`an argument is not valid UTF-8: ${advice}`);
}

function decode(text: string, encoding: KeyEncoding): Uint8Array {
  if (encoding === 'utf8') return argumentBytes(text, 'pass the key with --key-encoding hex');
  const bytes = encoding === 'hex' ? fromHex(text.replace(/^0x/i, '')) : fromBase64(text);
  if (bytes !== undefined) return bytes;
  throw badUsage(`the key ${JSON.stringify(text)} is not valid ${encoding}`);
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
