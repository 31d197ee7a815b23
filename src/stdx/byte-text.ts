/** Bytes converted per call: enough for any key, and within the limit on argument count. */
const PIECE = 4096;
/** One argument list for each short length. `apply` is several times slower with a typed array. */
const CODES = Array.from({ length: 96 }, (_, length) => Array.from({ length }, () => 0));

/**
 * Converts bytes to a string for use as a Map key. Uses one code unit per byte, which preserves
 * order.
 */
export function byteText(bytes: Uint8Array): string {
  const codes = CODES[bytes.length];
  if (codes !== undefined) {
    for (let i = 0; i < codes.length; i++) codes[i] = bytes[i]!;
    return String.fromCharCode.apply(null, codes);
  }
  if (bytes.length <= PIECE) return textOf(bytes);
  let text = '';
  for (let i = 0; i < bytes.length; i += PIECE) text += textOf(bytes.subarray(i, i + PIECE));
  return text;
}

function textOf(bytes: Uint8Array): string {
  // The signature requires a number array, but `apply` accepts any array-like.
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}
