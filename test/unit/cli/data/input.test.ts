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

it('warns that Windows-1252 is a guess, unless it is named', async () => {
  const content = Buffer.from('sku,v\n1,\xe9\n', 'latin1');
  expect((await readAndWarn(content, V))[1]).toContain('read as Windows-1252');
  expect(await readAndWarn(piped(content, 9, 'windows-1252'), V)).toEqual(['1 é']);
});

it.each([
  ['windows-1252', '\x81'],
  ['ascii', '\xe9'],
])('refuses a byte that %s does not have', async (encoding, byte) => {
  const input = piped(Buffer.from(`sku\n${byte}\n`, 'latin1'), 9, encoding);
  await expect(read(input)).rejects.toThrow(`not valid ${encoding}`);
});
