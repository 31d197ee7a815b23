import { gzipSync } from 'node:zlib';

const BLOCK = 512;

/** The end of an archive. */
export const TAR_END = gzipSync(Buffer.alloc(2 * BLOCK));

/**
 * Encodes one file of a ustar archive as a gzip member, so that an archive can be written file by
 * file. The path is ASCII, with at most 155 characters before its last slash and 100 after it.
 */
export function tarEntry(path: string, text: string, atMs: number): Uint8Array {
  const body = Buffer.from(text);
  const entry = Buffer.alloc(BLOCK + Math.ceil(body.length / BLOCK) * BLOCK);
  const octal = (value: number, digits: number): string =>
    `${Math.floor(value).toString(8).padStart(digits, '0')}\0`;
  const slash = path.lastIndexOf('/');
  entry.write(path.slice(slash + 1), 0, 100);
  // Mode, owner, group, size, time, a blank checksum, and the type of a regular file.
  const fields = [octal(0o600, 7), octal(0, 7), octal(0, 7), octal(body.length, 11)];
  entry.write([...fields, octal(atMs / 1000, 11), ' '.repeat(8), '0'].join(''), 100);
  entry.write('ustar\u000000', 257);
  entry.write(path.slice(0, slash), 345, 155);
  const checksum = entry.subarray(0, BLOCK).reduce((sum, byte) => sum + byte, 0);
  entry.write(octal(checksum, 6), 148);
  body.copy(entry, BLOCK);
  return gzipSync(entry);
}
