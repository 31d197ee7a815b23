import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { openSource, type SourceOptions } from '../../../../src/cli/data/import-source.js';
import { renderLayout } from '../../../../src/cli/data/render-import.js';
import { piped, read } from '../../../support/data/piped.js';

const latin = (text: string): Buffer => Buffer.from(text, 'latin1');
const CLEAN = 'sku,name\n007,Crème 5€\n008,pot\n';
const OBJECTS = [
  { sku: '007', name: 'Crème 5€' },
  { sku: '008', name: 'pot' },
];
const FILLER = `1,${'x'.repeat(300)}\n`.repeat(500);

describe('detection', () => {
  it.each(
    Object.entries({
      semicolons: CLEAN.replaceAll(',', ';'),
      tabs: CLEAN.replaceAll(',', '\t'),
      'spaces after separators': CLEAN.replaceAll(',', ', '),
      'a sep= line': `sep=:\n${CLEAN.replaceAll(',', ':')}`,
      'single quotes': CLEAN.replaceAll(/[^,\n]+/g, "'$&'"),
      'mixed line ends': CLEAN.replace('\n', '\r').replace('\n', '\r\n').trimEnd(),
      'a title': `Stock,\n${CLEAN}`,
      'a title that names the key': `sku\n${CLEAN}`,
      'details above the header': `Made today\nBy shop\n\n${CLEAN}`,
      'empty rows': CLEAN.replaceAll('\n', '\n,\n \n'),
      'separators at the end': CLEAN.replaceAll('\n', ',\n'),
      'UTF-8 with a mark': `\uFEFF${CLEAN}`,
      'UTF-16 with a mark': Buffer.from(`\uFEFF${CLEAN}`, 'utf16le'),
      gzip: gzipSync(CLEAN),
      'JSON Lines': OBJECTS.map((one) => JSON.stringify(one)).join('\r\n\r\n'),
      'a JSON array': JSON.stringify(OBJECTS, undefined, 2),
      'indented JSON objects': OBJECTS.map((one) => JSON.stringify(one, undefined, 2)).join('\n'),
    }),
  )('reads %s like the clean file', async (_name, content) => {
    expect(await read(content)).toEqual(OBJECTS.map((one) => `${one.sku} ${JSON.stringify(one)}`));
  });

  it.each(['name,sku,price', 'sku,cost,name'])('stops at a second header %s', async (header) => {
    await expect(read(`sku,name,price\n1,pot,2\n${header}\ncup,2,3\n`)).rejects.toThrow(
      'line 3: a second header has other columns',
    );
  });

  it.each(['Made,2027-01-08,,\n,,,', 'Item,,Size,'])('skips the padded title %j', async (title) => {
    expect(await read(`${title}\nsku,name,w,h\n1,pot,2,3\n`, { value: 'name' })).toEqual(['1 pot']);
  });

  it('does not mistake values that are also column names for a header', async () => {
    expect(await read('sku,S,M,L\n1,L,S,M\n', { value: 'S' })).toEqual(['1 L']);
  });

  it('rejects the quoted header of an appended file with a byte order mark', async () => {
    const rows = await read('\uFEFF"sku","name"\n"1","pot"\n'.repeat(2), { value: 'name' });
    expect(rows).toEqual([
      '1 pot',
      '3: the row repeats the header: pass --keep-headers if it is data',
      '1 pot',
    ]);
  });

  it('does not drop a column named version', async () => {
    expect(await read('key,value,version\na,b,3\n', { key: undefined })).toEqual([
      expect.stringContaining('--ignore-fields version'),
    ]);
  });

  it('reads another encoding when it is named', async () => {
    const input = piped(latin('sku\n\xf7\xe0\xe9'), 3, 'windows-1251');
    expect(await read(input, { value: 'sku' })).toEqual(['чай чай']);
  });

  it('shows what it found, without terminal escapes', async () => {
    const source = await openSource(piped('Stock\r\nsku;p\x9b\r\n1;4,50\r\n'), { key: 'sku' });
    expect(renderLayout(source, 60_000)).toMatch(
      /CSV, separator ";".*utf-8, CRLF.*\nheader +line 2[^]*"p\?" has numbers like "4,50", kept as text/,
    );
  });

  it.each<[string | Buffer, SourceOptions, string]>([
    ['', {}, 'input is empty'],
    ['PK\x03\x04rest', {}, 'save the sheet as CSV'],
    [latin('sku\n\xf7\xe0\xf8\xea\xe0\n'), {}, 'not valid utf-8 at or after line 2'],
    [latin(`sku,caf\xc3\xa9\n${FILLER}2,\xe9\n`), {}, 'at or after line 502'],
    ['sku,a,a\n1,2,3', {}, 'two columns are named "a"'],
    ['sku,a\n1,x\n2,"y\n3,z\n', {}, 'line 3: a quote is not closed'],
    ['sku,a\n1,"x\n2,"y"\n', {}, 'line 2: a quote is not closed'],
    [CLEAN, { key: 'p:{skuu}' }, 'no column "skuu"; did you mean "sku"?'],
    [CLEAN, { key: 'pot' }, 'the columns are "sku", "name"'],
    [CLEAN, { value: 'price' }, '--value: there is no column "price"'],
    ['key,name,price\na,b,c', { key: undefined }, 'name the key column with --key'],
    ['[{"sku":1},\n{"sku":2}', {}, 'line 2: the JSON ends before'],
    ['[{"sku":NaN}]', {}, 'unexpected "N"; write null for NaN'],
    ['[1]', { format: 'json' }, 'not a JSON object'],
  ])('refuses bad input %# with its cause', async (content, options, cause) => {
    await expect(read(piped(content), options)).rejects.toThrow(cause);
  });

  it('refuses a row without an end', async () => {
    await expect(read(piped(`{"sku":"${'x'.repeat(33 << 20)}`))).rejects.toThrow('longer than 32');
  });
});

describe('rows', () => {
  it('keeps cells and names as they are written', async () => {
    expect(await read(';sku;__proto__;1;d\n0; 01 ;4,50;11" pan;"Best" 1/2/2026')).toEqual([
      String.raw`01 {"column1":"0","sku":" 01 ","__proto__":"4,50","1":"11\" pan","d":"\"Best\" 1/2/2026"}`,
    ]);
  });

  it('keeps the spelling of JSON numbers and strings', async () => {
    const row = String.raw`{"n":[1.10,{"a":1e999}],"s":"\u00e9\ud83d\ude00 \"],","sku":9007199254740993}`;
    for (const content of [`${row}\n${row}`, `[${row},${row}]`]) {
      expect((await read(content))[1]).toBe(`9007199254740993 ${row}`);
      expect((await read(content, { value: 'n' }))[1]).toBe('9007199254740993 [1.10,{"a":1e999}]');
    }
  });

  it('builds keys with hash tags', async () => {
    const options = { key: String.raw`\{t\}:{{A}}:{b}`, value: 'b', columns: ['a', 'b'] };
    expect(await read('1,2', options)).toEqual(['{t}:{1}:2 2']);
  });

  it('rejects single rows by their line', async () => {
    const table = 'sku,a\r\n1,"x\r\ny"\r\n,b\r\n2\r\n3,b,\r\nsku,a\r\ntotal,1\r\nTotal,9\r\n';
    expect(await read(table, { key: 'p:{sku}', value: 'a' })).toEqual([
      'p:1 x\r\ny',
      '4: the key column "sku" is empty',
      '5: the row has 1 field, not 2',
      '6: the row has 3 fields, not 2',
      '7: the row repeats the header: pass --keep-headers if it is data',
      'p:total 1',
      '9: the last row looks like a total: pass --keep-totals if it is data',
    ]);
    expect((await read(table, { value: 'a', keepTotals: true })).at(-1)).toBe('Total 9');
    expect((await read('{"sku":[]}\n{"sku\n{"sku":"\\ud800"}')).join('\n')).toMatch(
      /^1: .*an array\n2: invalid JSON.*\n3: .*unpaired surrogate/,
    );
  });

  it('guards formulas in rejected rows, and reads them back unchanged', async () => {
    const content = `@id,a,b,c,d\n1,=1+1,'=2,-4.5,"x;=3"\n`;
    const options = { key: '@id' };
    const { table } = await openSource(piped(content), options);
    let rejected = table.rejectedHeader;
    for await (const rows of table.rows)
      for (const row of rows) rejected += table.rejectedText(row, 'why');

    expect(rejected).toBe(`\uFEFFkv_rejected,'@id,a,b,c,d\nline 2: why,1,'=1+1,''=2,-4.5,"x;=3"\n`);
    expect(await read(rejected, options)).toEqual(await read(content, options));
  });

  it('decodes an export whose columns are named with flags', async () => {
    const content = 'key,value,encoding,valueEncoding\na,eA==,utf8,base64\nYg==,y,base64,utf8\n';
    expect(await read(content, { key: 'key', value: 'value' })).toEqual(['a x', 'b y']);
    expect(await read(content, { key: 'old:{key}', value: 'value' })).toEqual([
      'old:a x',
      '3: the key is encoded, so a template cannot use it: pass --key key',
    ]);
  });

  it('converts numbers and dates on request, and never guesses', async () => {
    const types = { numbers: ['n'], dates: ['d'] };
    const ambiguous = 'sku;n;d\na;1.234;01.02.2026\n';
    expect(
      await read(`${ambiguous}b;-4,50;31.01.2026\nc;;3 Feb 2026\nd;1;30.02.2026`, types),
    ).toEqual([
      'a {"sku":"a","n":1234,"d":"2026-02-01"}',
      'b {"sku":"b","n":-4.50,"d":"2026-01-31"}',
      'c {"sku":"c","n":null,"d":"2026-02-03"}',
      expect.stringContaining('is not a date'),
    ]);
    expect((await read(ambiguous, types))[0]).toContain('ambiguous: pass --decimal');
    expect(await read(ambiguous, { ...types, decimal: 'point', dateOrder: 'mdy' })).toEqual([
      'a {"sku":"a","n":1.234,"d":"2026-01-02"}',
    ]);
  });
});
