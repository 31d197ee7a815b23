import { describe, expect, it } from 'vitest';
import { piped, read, readAndWarn } from '../../../support/data/piped.js';

const has = (text: string): unknown => expect.stringContaining(text);
const [A, B] = ['{"sku":12345678901234567891,"v":"a"}', '{"sku":12345678901234567892,"v":"b"}'];
const ROWS = [`12345678901234567891 ${A}`, `12345678901234567892 ${B}`];

describe('layouts', () => {
  it.each(
    Object.entries({
      'objects on one line': `${A}${B}`,
      'objects with commas': `${A},\n${B},\n`,
      'hanging indents': `${A}\n${B}`.replaceAll(',', ',\n '),
      'a compact row before an indented one': `${A}\n${B.replace('{', '{\n  ')}`,
      'record separators': `\x1e${A}\n\x1e${B}\n`,
      'appended files with marks': `\uFEFF${A}\n\uFEFF${B}\n`,
      'an array after an object': `${A}\n[${B}]`,
      'a wrapper': `{"n":2,"tags":["x"],"items":[${A},${B}],"next":null}`,
      'an indented wrapper': `{\n "data": {\n  "items": [\n${A},\n${B}\n]}}`,
      'a wrapper for each page': `{"items":[${A}]}\n{"items":[]}\n{"items":[${B}]}`,
      'a wrapper with a name that recurs': `{"x":{"items":[1]},"items":[${A},${B}]}`,
    }),
  )('reads %s without a warning', async (_name, content) => {
    expect(await readAndWarn(content)).toEqual(ROWS);
  });

  it('streams a wrapper that is longer than a row may be', async () => {
    const row = `{"sku":1,"v":"a","pad":"${'x'.repeat(1 << 20)}"}`;
    const content = `{"items":[${Array<string>(33).fill(row).join()}]}`;
    expect(await read(piped(content), { value: 'v' })).toHaveLength(33);
  });

  it('names a comment before a wrapper as the problem', async () => {
    await expect(read(`// stock\n{"items":[${A}]}`)).rejects.toThrow('comments are not allowed');
  });

  it('asks which of two arrays holds the rows', async () => {
    const content = `{"old":[${A}],"new":{"all":[${B}]}}`;
    await expect(read(content)).rejects.toThrow('"old", "new.all": choose one with --rows');
    expect(await readAndWarn(content, { rows: 'new.all' })).toEqual([ROWS[1]]);
    await expect(read(content, { rows: 'new' })).rejects.toThrow('has no array "new"');
  });

  it('asks if both an object and its array have the key', async () => {
    const content = `{"sku":"page","items":[${A}]}`;
    await expect(read(content)).rejects.toThrow('--rows "items"');
    expect(await read(content, { rows: '.' })).toEqual([`page ${content}`]);
    expect(await readAndWarn(`${content}\n${content}`)).toHaveLength(2);
  });

  it('does not take a row without its key for a wrapper', async () => {
    expect(await read(`{"parts":[${A}]}\n${B}`)).toEqual([has('is empty'), ROWS[1]]);
  });

  it('does not pass over a page without the array, or another array', async () => {
    await expect(read(`{"items":[${A}]}\n{"error":1}`)).rejects.toThrow('has no array "items"');
    const other = `{"items":[${A}]}\n{"items":[],"more":[${B}]}`;
    await expect(read(other)).rejects.toThrow('--rows');
    expect(await read(other, { rows: 'items' })).toEqual([ROWS[0]]);
  });

  it.each(['{"sku":1,"v":', '{"sku":1,"v":[', '{"sku":"1', '[INFO] x', '{"sku":1},"v":2}', '{'])(
    'rejects only the broken line %s',
    async (line) => {
      expect(await read(`${A}\n${line}\n${B}\n${A}\n${line}\n${B}`)).toEqual([
        ...[ROWS[0], has('2: invalid JSON'), ROWS[1]],
        ...[ROWS[0], has('5: invalid JSON'), ROWS[1]],
      ]);
    },
  );

  it('makes no row of an object inside a broken one', async () => {
    const broken = `{\n  "sku": "1,\n  "parts": [\n    ${B}\n`;
    expect(await read(broken + A)).toEqual([has('1: invalid JSON'), ROWS[0]]);
  });
});

describe('paths', () => {
  const ROW = '{"id":{"$oid":"f0"},"a":{"n":1.50,"b.c":"dot","list":[{"x":"first"}]}}';

  it.each([
    ['u:{id.$oid}:{a.n}', 'a.list', 'u:f0:1.50 [{"x":"first"}]'],
    ['a.list[0].x', 'a.b\\.c', 'first dot'],
    ['A.LIST.0.X', 'id', 'first {"$oid":"f0"}'],
  ])('follows %s and %s', async (key, value, row) => {
    expect(await readAndWarn(ROW, { key, value })).toEqual([row]);
  });

  it('explains a path that leads nowhere', async () => {
    await expect(read(ROW, { key: 'id.oid' })).rejects.toThrow(
      '--key: "id" has no field "oid"; did you mean "$oid"?',
    );
    expect(await read(ROW, { key: 'id' })).toEqual([has('such as "id.$oid"')]);
    expect((await read(`${ROW}\n{"id":7}`, { key: 'id.$oid' }))[1]).toContain('"id.$oid" is empty');
  });

  it('asks whether a name with a dot is a path', async () => {
    const row = '{"a.b":1,"a":{"b":2}}';
    await expect(read(row, { key: 'a.b' })).rejects.toThrow('both a name and a path');
    expect(await read(row, { key: 'a\\.b', value: 'a[b]' })).toEqual(['1 2']);
  });

  it('rejects a row that has a field twice', async () => {
    expect(await read('{"sku":0}\n{"sku":1,"sku":2}', { value: 'sku' })).toEqual([
      '0 0',
      has('"sku" appears twice'),
    ]);
  });
});

describe('records', () => {
  const record = async (members: string): Promise<string | undefined> => {
    const typical = '{"key":"a","value":"b"}\n'.repeat(200);
    return (await read(`${typical}{"key":"k",${members}}`, { key: undefined })).at(-1);
  };
  const siblings = (count: number): string => Array<string>(count).fill('{"value":""}').join();

  it.each([
    ['"value":"","expiresAt":"2090-02-30T00:00:00Z"', 'is not a time'],
    ['"value":"","expiresAt":"2090-04-31 00:00:00Z"', 'is not a time'],
    ['"value":"","expiresAt":"2090-01-01T24:00:01Z"', 'is not a time'],
    ['"value":"","expiresAt":"2090-01-01 00:00:00+99:00"', 'is not a time'],
    ['"value":"","expiresAt":"+020000-01-01T00:00:00Z"', 'too late'],
    ['"value":"====","valueEncoding":"base64"', 'not valid base64'],
    ['"value":true,"valueEncoding":"base64"', 'must be a string'],
    ['"value":"","expires_at":""', '--expiry-column expires_at'],
    [
      '"siblings":[{"value":"","value_encoding":"hex"},{"value":""}]',
      '--value-encoding-column value_encoding',
    ],
    ['"value":"x","change":"delete"', 'cannot store a value'],
    [`"value":"x","siblings":[${siblings(2)}]`, 'a value and several siblings'],
    [`"siblings":[${siblings(101)}]`, 'the limit is 100'],
  ])('rejects record %#', async (members, reason) => {
    expect(await record(members)).toContain(reason);
  });

  it.each([
    '"ttl":"59.123456s"',
    '"expiresAt":"never","ttl":"1h"',
    '"ttl":"1.1h"',
    '"ttl":"0.007s"',
    '"expiresAt":"2092-02-29 23:59:59.123456-03:30"',
  ])('accepts %s', async (member) => {
    expect(await record(`"value":"x",${member}`)).toBe('k x');
  });

  it('decodes a value whose encoding first appears after the sample', async () => {
    const content = `${'{"key":"a","value":"b"}\n'.repeat(200)}{"key":"k","value":"78","valueEncoding":"hex"}`;
    expect((await read(content, { key: 'key', value: 'value' })).at(-1)).toBe('k x');
  });

  it('needs no stack for deep nesting, and bounds the fields of a row', async () => {
    const deep = '['.repeat(100_000) + ']'.repeat(100_000);
    expect(await record(`"siblings":[{"value":"a","version":${deep}},{"value":"b"}]`)).toBe('k a');
    const wide = Array.from({ length: 200_000 }, (_, i) => `"${i}":0`).join();
    expect(await record(wide)).toContain('more than 200000 fields');
  });
});
