/** The decoded text of a file. */
export interface DecodedText {
  /** Without a byte order mark. */
  readonly text: string;
  /** False if some bytes could not be decoded and were replaced with U+FFFD. */
  readonly isExact: boolean;
}

/** Returns the encoding that a byte order mark names. */
export function markedEncoding([first, second, third]: Uint8Array): string | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  return first === 0xef && second === 0xbb && third === 0xbf ? 'utf-8' : undefined;
}

/** Decodes text as its byte order mark says, or else as UTF-8. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const encoding = markedEncoding(bytes) ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  const isExact = !text.includes('\uFFFD') || isValid(bytes, encoding);
  return { text, isExact };
}

function isValid(bytes: Uint8Array, encoding: string): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return true;
  } catch {
    // A fatal decoder can only report invalid input by throwing.
    return false;
  }
}
