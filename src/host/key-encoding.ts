import { isUtf8 } from 'node:buffer';
import { utf8DecodeStrict } from '../stdx/bytes.js';

export const KEY_ENCODINGS = ['utf8', 'hex', 'base64'] as const;
export type KeyEncoding = (typeof KEY_ENCODINGS)[number];

/**
 * Encodes a key for JSON or multi-key output. Falls back to base64 if the requested encoding cannot
 * represent it.
 */
export function encodeKey(
  key: Uint8Array,
  wanted: KeyEncoding,
): { readonly text: string; readonly encoding: KeyEncoding } {
  if (wanted === 'hex') return { text: key.toHex(), encoding: 'hex' };
  // The decoder would throw for binary data, which costs far more than this check.
  const text = wanted === 'utf8' && isUtf8(key) ? utf8DecodeStrict(key) : undefined;
  if (text !== undefined) return { text, encoding: 'utf8' };
  return { text: key.toBase64(), encoding: 'base64' };
}

/** Encodes a value for JSON: as text if it is valid UTF-8, or else as base64. */
export function encodeValue(value: Uint8Array): {
  readonly value: string;
  readonly valueEncoding: 'utf8' | 'base64';
} {
  const text = utf8DecodeStrict(value);
  return text === undefined
    ? { value: value.toBase64(), valueEncoding: 'base64' }
    : { value: text, valueEncoding: 'utf8' };
}
