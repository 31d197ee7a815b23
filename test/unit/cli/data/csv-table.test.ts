import { describe, expect, it } from 'vitest';
import { openSource, type SourceOptions } from '../../../../src/cli/data/import-source.js';
import { named, piped, read, readAndWarn } from '../../../support/data/piped.js';

const has = (text: string): unknown => expect.stringContaining(text);
const BARE = { columns: ['sku', 'v'], value: 'v' };
const V = { value: 'v' };
/** More rows than detection sees. */
const MANY = `0,${'x'.repeat(300)}\n`.repeat(300);

describe('separators', () => {
  it.each([
    'a1;2,75\na2;10,10\n',
    'a\tKnuth, Don\nb\tWirth, N\n',
    'a\tx,y\n',
    'a,red;blue\nb,tan;grey\n',
    '1,2;3\n',
    'a|x,y\n',
  ])('asks which separator %j has', async (content) => {
    await expect(read(content, BARE)).rejects.toThrow('both fit: choose one with --separator');
  });

  it.each(['a.tsv', 'A.TSV.gz'])('takes tabs if they fit a file named %s', async (name) => {
    expect(await readAndWarn(named(name, 'a\tKnuth, Don\n'), BARE)).toEqual(['a Knuth, Don']);
  });

  it('asks about a space after each separator if no header shows it', async () => {
    await expect(read('a, b\n', BARE)).rejects.toThrow("--separator ', '");
    expect(await read('a, b\n', { separator: ', ', ...BARE })).toEqual(['a b']);
    expect(await read('a, b\n', { separator: ',', ...BARE })).toEqual(['a  b']);
  });

  it('lets quotes and the other rows decide', async () => {
    expect(await readAndWarn('a,"x;y"\n', BARE)).toEqual(['a x;y']);
    expect(await readAndWarn('a;1,5\nb;2\n', BARE)).toEqual(['a 1,5', 'b 2']);
  });
});

describe('a header whose index has no name', () => {
  it.each([
    ',price\na,1\nb,2',
    '"";"price"\na;1\nb;2',
    'Stock\n,price\na,1\nb,2',
    ',,price\na,x,1\nb,y,2',
  ])('is found in %j', async (content) => {
    expect(await readAndWarn(content, { key: 'column1', value: 'price' })).toEqual(['a 1', 'b 2']);
  });

  it('is listed when the key is missing', async () => {
    await expect(read(',price\na,1\nb,2', { key: undefined })).rejects.toThrow(
      'the columns are "column1"',
    );
  });

  it('is a title if the next row names the key', async () => {
    expect(await read(',Stock\nsku,v\na,1', V)).toEqual(['a 1']);
  });
});

describe('quotes and escapes', () => {
  it('asks about a quote that swallows whole rows, however late', async () => {
    const content = `sku,v\n${MANY}1,"open\n2,x\n3,disc 12"\n`;
    expect((await readAndWarn(content, V)).at(-1)).toMatch(/^302: .*--quote none/);
    expect(await readAndWarn('sku,v\n1,"two\nlines"\n', V)).toEqual(['1 two\nlines']);
    expect(await readAndWarn('sku,v\n1,"a\nb,c"\n', { quote: '"', ...V })).toEqual(['1 a\nb,c']);
  });

  it.each([
    ['sku\tv\n1\t"Heroes"\n', '1 Heroes'],
    ["sku,v\n1,'x'\n", "1 'x'"],
  ])('asks about the quotes of %j', async (content, row) => {
    expect(await read(content, V)).toEqual([has('--quote double')]);
    expect(await read(content, { quote: '"', ...V })).toEqual([row]);
  });

  it('reads backslash escapes inside and outside quotes', async () => {
    const content = String.raw`sku,v
1,a \"b\" c\\d
2,"[\"x\",\"y\"]"`;
    await expect(read(content, V)).rejects.toThrow('--escape backslash');
    expect(await read(content, { escape: 'backslash', ...V })).toEqual([
      '1 a "b" c\\d',
      '2 ["x","y"]',
    ]);
  });

  it.each(['a \\"b\\"', 'C:\\\\tmp', 'a\\\\nb', 'a\\'])(
    'asks whether %s has escapes, however late',
    async (cell) => {
      const content = `sku,v\n${MANY}1,${cell}\n`;
      expect((await read(content, V)).at(-1)).toMatch(/^302: .*--escape backslash/);
      expect((await read(content, { escape: 'none', ...V })).at(-1)).toBe(`1 ${cell}`);
    },
  );

  it.each(['CORP\\tom', 'C:\\temp\\new\\', '\\\\nas\\reports', '"D:\\"', '"a\\nb"'])(
    'takes %s in CSV as it stands',
    async (cell) => {
      const wanted = [`1 ${cell.replaceAll('"', '')}`];
      expect(await readAndWarn(`sku,v\n1,${cell}\n`, V)).toEqual(wanted);
      expect(await readAndWarn(`v;sku\n${cell};1\n`, V)).toEqual(wanted);
    },
  );

  it.each(['sku\tv\n1\ta\\nb\n', 'sku,v,w\n1,a\\tb,\\N\n', 'sku,v\n1,a\\,b\n'])(
    'asks about %j, which a database may have escaped',
    async (content) => {
      expect(await read(content, V)).toEqual([has('--escape backslash')]);
    },
  );

  it('learns from another row that backslashes are no escapes', async () => {
    expect(await read('sku\tv\n1\tCORP\\tom\n2\tCORP\\ada\n', V)).toEqual([
      '1 CORP\\tom',
      '2 CORP\\ada',
    ]);
  });

  it('undoes both layers of cqlsh', async () => {
    const content = String.raw`sku,v
1,a\\nb \"c\" D:\\\\new\\x01`;
    expect(await read(content, { escape: 'backslash', ...V })).toEqual([has('--escape twice')]);
    expect(await read(content, { escape: 'twice', ...V })).toEqual(['1 a\nb "c" D:\\new\x01']);
    expect(await read(content, { escape: 'once', ...V })).toEqual([
      String.raw`1 a\nb "c" D:\\new\x01`,
    ]);
  });

  it.each([
    ['1,"C:\\Users\\"', '1 C:\\Users\\'],
    ['1,\\N', '1 \\N'],
    ['1,"{""a"":""\\""""}"', '1 {"a":"\\""}'],
    ['1,{"a":"\\""}', '1 {"a":"\\""}'],
  ])('keeps the backslashes of %j', async (line, row) => {
    expect(await readAndWarn(`sku,v\n${line}\n`, V)).toEqual([row]);
  });

  it('reads rejected rows with escapes back unchanged', async () => {
    const how = { escape: 'once' } as const;
    const content = 'sku,v\n1,a\\"b\\\\\\"c\\\\n\\,\n';
    const { table } = await openSource(piped(content), { key: 'sku', ...how });
    let rejected = table.rejectedHeader;
    for await (const rows of table.rows)
      for (const row of rows) rejected += table.rejectedText(row, 'a "reason"');
    expect(await read(rejected, { ...how, ...V })).toEqual(['1 a"b\\"c\\n,']);
  });
});

describe('headers', () => {
  it('names a last column that has data, however late', async () => {
    expect(await read('sku,v,\n1,a,x\n2,b,\n')).toEqual([
      '1 {"sku":"1","v":"a","column3":"x"}',
      '2 {"sku":"2","v":"b","column3":""}',
    ]);
    const late = await read(`sku,v,\n${'1,a,\n'.repeat(300)}2,b,x\n`);
    expect(late.slice(-2)).toEqual([
      '1 {"sku":"1","v":"a"}',
      '2 {"sku":"2","v":"b","column3":"x"}',
    ]);
  });

  it('replaces the names of a header, as its refusal advises', async () => {
    const content = 'Report\nsku,n,n\n1,a,b\n';
    await expect(read(content)).rejects.toThrow('--header-line 2 --columns');
    expect(await read(content, { headerLine: 2, columns: ['sku', 'x', 'y'] })).toEqual([
      '1 {"sku":"1","x":"a","y":"b"}',
    ]);
    await expect(read(content, { headerLine: 2, columns: ['sku', 'x'] })).rejects.toThrow(
      'name every column',
    );
  });

  it.each(['sku,v', 'SKU,name'])('does not store the header %s under --columns', async (header) => {
    const content = `${header}\n1,a\n`;
    expect(await read(content, BARE)).toEqual([has('--header-line 1'), '1 a']);
    expect((await read(content, { keepHeaders: true, ...BARE }))[0]).toBe(header.replace(',', ' '));
  });

  it.each<[string, SourceOptions, string]>([
    ['code,price\na,1\nb,2\n', BARE, '1: the row may be a header'],
    ['sku,all\n\nsku,v\n1,a\n', {}, '3: the key is the name of its column'],
    ['sku\n1\nsku\n2\n', {}, '3: the key is the name of its column'],
  ])('invents no row in %j', async (content, options, reason) => {
    expect(await read(content, options)).toContainEqual(has(reason));
  });

  it('skips no row that may be data, unless the header is named', async () => {
    const content = 'a,1\nb,2\n\nsku,v\nc,3\n';
    await expect(read(content, V)).rejects.toThrow('--header-line 4');
    expect(await read(content, { headerLine: 4, ...V })).toEqual(['c 3']);
  });

  it.each(['SKU,V', '---,-----'])('rejects the row %s below the header', async (row) => {
    expect(await read(`sku,v\n${row}\n1,a\n`, V)).toEqual([has('--keep-headers'), '1 a']);
  });

  it('keeps a first row or column that only resembles a marker', async () => {
    expect(await read('sep=ab,1\nb,2\n', BARE)).toEqual(['sep=ab 1', 'b 2']);
    expect(await read('kv_rejected_at,sku\nx,1\n')).toEqual(['1 {"kv_rejected_at":"x","sku":"1"}']);
  });

  it('skips whatever stands above --header-line', async () => {
    const content = `"Stock\n${MANY}sku,v\n1,a\n`;
    expect(await read(content, { headerLine: 302, ...V })).toEqual(['1 a']);
  });
});

describe('limits', () => {
  it('reads a header and a first row of any length whole', async () => {
    const names = Array.from({ length: 15_000 }, (_, i) => `name${i}`).join();
    expect(await read(`${names},v,sku\n${names.replaceAll('name', '')},a,1\n`, V)).toEqual(['1 a']);
    const text = 'line\n'.repeat(20_000);
    expect(await read(`1,"${text}"\n`, BARE)).toEqual([`1 ${text}`]);
  });

  it('rejects a row with too many fields, and reads on', async () => {
    expect(await read(`sku,v\n0,a\n1${','.repeat(200_000)}"x\ny"\n2,b\n`, V)).toEqual([
      '0 a',
      '3: the row has more than 200000 fields',
      '2 b',
    ]);
  });

  it.each(['1,234 567', '"1\n234"'])('does not take %j for a number', async (cell) => {
    expect(await read(`sku;v\n1;${cell}\n`, { numbers: ['v'], decimal: 'point' })).toEqual([
      has('is not a number'),
    ]);
  });

  it.each(['0001-13-13', '29.02.2026', '2026-04-31'])(
    'does not take %s for a date',
    async (day) => {
      expect(await read(`sku;v\n1;${day}\n`, { dates: ['v'] })).toEqual([has('is not a date')]);
    },
  );
});
