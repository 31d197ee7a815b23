/** The decoded text of a file. */
export interface DecodedText {
  /** Without a byte order mark. */
  readonly text: string;
  /** False if some bytes could not be decoded and were replaced with U+FFFD. */
  readonly isExact: boolean;
}

/** Bytes sampled to detect UTF-16. */
const SAMPLE_BYTES = 4096;

/**
 * Decodes UTF-8 or UTF-16, with or without a byte order mark. It does not guess single-byte
 * encodings such as Windows-1252, because they are indistinguishable.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const encoding = encodingOf(bytes);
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

function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  const pairs = Math.floor(Math.min(bytes.length, SAMPLE_BYTES) / 2);
  let evenZeros = 0;
  let oddZeros = 0;
  for (let i = 0; i < pairs; i++) {
    if (bytes[2 * i] === 0) evenZeros += 1;
    if (bytes[2 * i + 1] === 0) oddZeros += 1;
  }
  // Text has no zero bytes in UTF-8; in UTF-16 every ASCII character has one, always on the same side.
  if (evenZeros === 0 && 2 * oddZeros > pairs) return 'utf-16le';
  if (oddZeros === 0 && 2 * evenZeros > pairs) return 'utf-16be';
  return 'utf-8';
}
