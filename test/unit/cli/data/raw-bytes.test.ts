import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { openSource, type SourceOptions } from '../../../../src/cli/data/import-source.js';
import type { Input } from '../../../../src/cli/data/input.js';
import { bytesAsText, restoredBytes } from '../../../../src/cli/data/raw-bytes.js';
import { piped } from '../../../support/data/piped.js';

const latin = (text: string): Buffer => Buffer.from(text, 'latin1');
const dumped = (key: string, value: string): string =>
  `{"db":0,"key":"${key}","ttl":-1,"type":"string","value":"${value}"}\n`;

/** Returns the bytes of each key and value as Latin-1, and then the warnings. */
async function stored(input: Input, options: SourceOptions = {}): Promise<string[]> {
  const source = await openSource(input, options);
  const found: string[] = [];
  for await (const rows of source.table.rows)
    for (const { key, values } of rows.map((row) => source.recordOf(row)))
      found.push(...[key, values[0]!.value].map((bytes) => Buffer.from(bytes).toString('latin1')));
  return [...found, ...input.warnings];
}

it('any bytes become UTF-8 and return unchanged', async () => {
  const edges = [
    0x41, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbe, 0xbf, 0xc0, 0xc2, 0xe0, 0xed, 0xf0, 0xf4,
  ];
  const part = fc.oneof(
    fc.array(fc.constantFrom(...edges)).map((bytes) => Buffer.from(bytes)),
    fc.uint8Array(),
    fc.constant(Buffer.from('\u{10ff80}\u{10ffff}')),
  );
  await fc.assert(
    fc.property(fc.array(part), (parts) => {
      const text = bytesAsText(Buffer.concat(parts));
      expect(isUtf8(text)).toBe(true);
      expect(restoredBytes(text)).toEqual(Buffer.concat(parts));
    }),
  );
});

it.each([1, 7, 65_536])('a dump of Redis keeps its raw bytes, in chunks of %i', async (size) => {
  const file = dumped('a', 'caf\xc3\xa9') + dumped('b\xff', '\x89PNG\\u0000\x81\xe6\x95\xb0\xc3');
  expect(await stored(piped(latin(file), size, 'binary'))).toEqual([
    'a',
    'caf\xc3\xa9',
    'b\xff',
    '\x89PNG\0\x81\xe6\x95\xb0\xc3',
  ]);
});

it.each(['{"key":"a","value":"x\xe9"}', 'key,value\na,x\xe9'])(
  '%j keeps its bytes with the flag that its refusal names',
  async (file) => {
    await expect(stored(piped(latin(file)))).rejects.toThrow(/--encoding.*binary/);
    for (const mark of ['', '\xef\xbb\xbf'])
      expect(await stored(piped(latin(mark + file), 2, 'binary'))).toEqual(['a', 'x\xe9']);
  },
);
