/** The Castagnoli polynomial 0x1edc6f41, bits reversed. */
const POLYNOMIAL = 0x82f63b78;

// Slicing by 8 and 16: TABLE[256 * k + b] is the checksum of byte `b` followed by `k` zero bytes.
const TABLE = buildTable();
/** The minimum length at which reading whole words outweighs the cost of a DataView. */
const WORDS_FROM = 256;
/** The minimum length at which a native call is faster. */
const NATIVE_FROM = 256;

type NativeCrc32c = (bytes: Uint8Array, previous: number) => number;
let native: NativeCrc32c | undefined;

/** Installs or removes a faster implementation for long inputs. It must give the same results. */
export function useNativeCrc32c(implementation: NativeCrc32c | undefined): void {
  native = implementation;
}

/**
 * Computes the unsigned CRC-32C used by iSCSI and LevelDB. `previous` continues a checksum:
 * `crc32c(b, crc32c(a))` covers `a` followed by `b`. `length` limits it to a prefix of `bytes`.
 */
export function crc32c(bytes: Uint8Array, previous = 0, length = bytes.length): number {
  if (length >= NATIVE_FROM && native !== undefined)
    return native(length === bytes.length ? bytes : bytes.subarray(0, length), previous >>> 0);
  const whole = length - (length % 8);
  const wordBytes = length < WORDS_FROM ? 0 : length - (length % 16);
  let crc = ~previous;
  if (wordBytes > 0) crc = sumWords(new DataView(bytes.buffer, bytes.byteOffset, wordBytes), crc);
  for (let i = wordBytes; i < whole; i += 8) {
    crc ^= bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24);
    crc =
      TABLE[1792 + (crc & 0xff)]! ^
      TABLE[1536 + ((crc >>> 8) & 0xff)]! ^
      TABLE[1280 + ((crc >>> 16) & 0xff)]! ^
      TABLE[1024 + (crc >>> 24)]! ^
      TABLE[768 + bytes[i + 4]!]! ^
      TABLE[512 + bytes[i + 5]!]! ^
      TABLE[256 + bytes[i + 6]!]! ^
      TABLE[bytes[i + 7]!]!;
  }
  for (let i = whole; i < length; i++) crc = (crc >>> 8) ^ TABLE[(crc ^ bytes[i]!) & 0xff]!;
  return ~crc >>> 0;
}

function sumWords(view: DataView, start: number): number {
  const table = TABLE;
  const length = view.byteLength;
  let crc = start | 0;
  for (let i = 0; i < length; i += 16) {
    const a = view.getInt32(i, true) ^ crc;
    const b = view.getInt32(i + 4, true);
    const c = view.getInt32(i + 8, true);
    const d = view.getInt32(i + 12, true);
    // `a` comes last because only it depends on the previous round.
    crc =
      table[768 + (d & 0xff)]! ^
      table[512 + ((d >>> 8) & 0xff)]! ^
      table[256 + ((d >>> 16) & 0xff)]! ^
      table[d >>> 24]! ^
      table[1792 + (c & 0xff)]! ^
      table[1536 + ((c >>> 8) & 0xff)]! ^
      table[1280 + ((c >>> 16) & 0xff)]! ^
      table[1024 + (c >>> 24)]! ^
      table[2816 + (b & 0xff)]! ^
      table[2560 + ((b >>> 8) & 0xff)]! ^
      table[2304 + ((b >>> 16) & 0xff)]! ^
      table[2048 + (b >>> 24)]! ^
      table[3840 + (a & 0xff)]! ^
      table[3584 + ((a >>> 8) & 0xff)]! ^
      table[3328 + ((a >>> 16) & 0xff)]! ^
      table[3072 + (a >>> 24)]!;
  }
  return crc;
}

function buildTable(): Int32Array {
  const table = new Int32Array(16 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
    table[byte] = crc;
  }
  for (let i = 256; i < table.length; i++) {
    const shorter = table[i - 256]!;
    table[i] = (shorter >>> 8) ^ table[shorter & 0xff]!;
  }
  return table;
}
