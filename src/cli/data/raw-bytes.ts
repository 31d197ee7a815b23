/*
 * Carries bytes that are not UTF-8 through the text of an import. Each travels as one of the last 128
 * code points of Unicode, which are for private use.
 */

const FIRST_STAND_IN = 0x10ff00;
/** Matches bytes read as Latin-1: a valid UTF-8 sequence that is no stand-in, or else one byte. */
const SEQUENCE_OR_BYTE =
  /(?!\xf4\x8f[\xbe\xbf])(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g;
const STAND_IN = /\xf4\x8f[\xbe\xbf][\x80-\xbf]/g;
const STAND_INS = Array.from({ length: 256 }, (_, byte) =>
  Buffer.from(String.fromCodePoint(FIRST_STAND_IN + byte)).toString('latin1'),
);

/** Returns valid UTF-8, from which `restoredBytes` recovers the same bytes. */
export function bytesAsText(bytes: Buffer): Buffer {
  const text = bytes
    .toString('latin1')
    .replaceAll(SEQUENCE_OR_BYTE, (one) => (one.length > 1 ? one : STAND_INS[one.charCodeAt(0)]!));
  return Buffer.from(text, 'latin1');
}

/** Reverses `bytesAsText`. */
export function restoredBytes(text: Uint8Array): Buffer {
  const byteOf = (one: string): string =>
    String.fromCharCode(((one.charCodeAt(2) & 3) << 6) | (one.charCodeAt(3) & 0x3f));
  return Buffer.from(Buffer.from(text).toString('latin1').replaceAll(STAND_IN, byteOf), 'latin1');
}
