import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { piped, read, readAndWarn } from '../../../support/data/piped.js';

const TABLE = 'sku,v\n1,a\n';
const PACKED = gzipSync(TABLE);
const V = { value: 'v' };

it.each([1, 65_536])('unpacks appended gzip files in chunks of %i', async (chunkBytes) => {
  const content = Buffer.concat([PACKED, gzipSync('2,b\n')]);
  expect(await read(piped(content, chunkBytes), V)).toEqual(['1 a', '2 b']);
});

it.each(
  Object.entries({
    'is cut short': PACKED.subarray(0, -3),
    'has a wrong checksum': PACKED.map((byte, i) => (i === PACKED.length - 6 ? ~byte : byte)),
    'is followed by text': Buffer.concat([PACKED, Buffer.from('2,b\n')]),
    'goes on after a zero': Buffer.concat([PACKED, Buffer.alloc(1), PACKED]),
  }),
)('refuses gzip that %s', async (_name, content) => {
  for (const chunkBytes of [1, 65_536])
    await expect(read(piped(Buffer.from(content), chunkBytes))).rejects.toThrow('damaged gzip');
});

it('refuses a tar archive', async () => {
  const header = `${'a.csv'.padEnd(257, '\0')}ustar\0`.padEnd(512, '\0');
  await expect(read(piped(gzipSync(header + TABLE)))).rejects.toThrow('a tar archive');
});

it.each([
  ['windows-1252', Buffer.from('sku,v\n1,\xe9\x80\n', 'latin1')],
  ['utf-16le', Buffer.from('sku,v\n1,é€\n', 'utf16le')],
  ['utf-16be', Buffer.from('sku,v\n1,é€\n', 'utf16le').swap16()],
])('reads %s only if it is named', async (encoding, content) => {
  for (const chunkBytes of [1, 65_536]) {
    await expect(read(piped(content, chunkBytes), V)).rejects.toThrow('--encoding');
    expect(await readAndWarn(piped(content, chunkBytes, encoding), V)).toEqual(['1 é€']);
  }
});

it('does not take UTF-16 for UTF-8 with zero bytes', async () => {
  await expect(read(Buffer.from(TABLE, 'utf16le'))).rejects.toThrow('--encoding');
});

it('refuses a character that the input cuts short', async () => {
  await expect(read(Buffer.from('sku\né').subarray(0, -1))).rejects.toThrow('not valid utf-8');
});
