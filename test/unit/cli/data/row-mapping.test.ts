import { describe, expect, it } from 'vitest';
import { openSource } from '../../../../src/cli/data/import-source.js';
import { piped, read, readAndWarn } from '../../../support/data/piped.js';

const has = (text: string): unknown => expect.stringContaining(text);
const RECORDS = { key: undefined };
const COLUMNS = { key: 'key', value: 'value' };

describe('an unknown field of a record', () => {
  it.each(['source', 'tll', 'expiry', 'value-encodng', 'ifAbsent', 'id'])(
    '%s is refused, unless a flag ignores it',
    async (name) => {
      for (const content of [`{"key":"a","value":"b","${name}":1}`, `key,value,${name}\na,b,1`]) {
        expect(await read(content, RECORDS)).toEqual([has(`--ignore-fields ${name}`)]);
        expect(await readAndWarn(content, { ignoredFields: [name], ...RECORDS })).toEqual(['a b']);
      }
    },
  );

  it('is refused beside their array too', async () => {
    const content = '{"ttl":"1h","items":[{"key":"a","value":"b"}]}';
    await expect(read(content, RECORDS)).rejects.toThrow('"ttl" beside');
    expect(await read(content, { ignoredFields: ['ttl'], ...RECORDS })).toEqual(['a b']);
  });

  it('cannot be ignored in a row that is stored whole', async () => {
    await expect(read('sku,pin\n1,2', { ignoredFields: ['pin'] })).rejects.toThrow('needs --value');
  });
});

describe('a record that names its namespace', () => {
  const from = (namespace: string): string =>
    `${JSON.stringify({ key: 'a', value: 'b', namespace })}\n`;

  it('goes elsewhere only if the user has named the target', async () => {
    expect(await read(from('cache'), { impliedNamespace: 'default', ...RECORDS })).toEqual([
      has('-n cache'),
    ]);
    expect(await read(from('cache'), { impliedNamespace: 'cache', ...RECORDS })).toEqual(['a b']);
    expect(await read(from('cache'), RECORDS)).toEqual(['a b']);
  });

  it('is not mixed with those of another', async () => {
    expect(await read(from('x') + from('y'), RECORDS)).toEqual(['a b', has('several namespaces')]);
  });
});

describe('encoded columns', () => {
  const VALUES = { valueEncoding: 'base64' };
  const BOTH = { keyEncoding: 'base64', ...VALUES };
  const ETCD =
    '{"header":{},"kvs":[{"key":"YSA=","mod_revision":2,"value":"eA=="},{"key":"Yg==","mod_revision":3}],"count":2}';

  it.each([
    [ETCD, BOTH],
    ['[{"key":"a ","flags":0,"value":"eA=="},{"key":"b","flags":0,"value":""}]', VALUES],
    ['[{"Key":"a ","Flags":0,"Value":"eA=="},{"Key":"b","Flags":0,"Value":null}]', VALUES],
  ])('decodes %s, or names the flag', async (content, flags) => {
    expect(await readAndWarn(content, { ...COLUMNS, ...flags })).toEqual(['a  x', 'b ']);
    expect(await readAndWarn(content, { ...RECORDS, ...flags })).toEqual(['a  x', 'b ']);
    await expect(read(content, COLUMNS)).rejects.toThrow('--value-encoding base64');
    await expect(read(content, RECORDS)).rejects.toThrow('--value-encoding base64');
  });

  it('says that an export of etcd has no keys', async () => {
    const empty = '{"header":{"cluster_id":1,"member_id":2,"revision":3,"raft_term":2}}\n';
    await expect(read(empty, { ...COLUMNS, ...BOTH })).rejects.toThrow('etcd without keys');
  });

  it('decodes only the columns of a template', async () => {
    expect(await read(ETCD, { key: 'old:{key}', value: 'value', ...BOTH })).toEqual([
      'old:a  x',
      'old:b ',
    ]);
  });

  it('asks about a lease, and warns of missing values and of an export that is cut short', async () => {
    const content = '{"kvs":[{"key":"YQ==","mod_revision":2,"lease":7}],"more":true}';
    expect(await read(content, { ...COLUMNS, ...BOTH })).toEqual([has('--ignore-fields lease')]);
    expect(await readAndWarn(content, { ignoredFields: ['lease'], ...COLUMNS, ...BOTH })).toEqual([
      'a ',
      has('--limit'),
      has('no value'),
    ]);
  });

  it('rejects a value that is invalid, or missing from any other file', async () => {
    const content = '{"sku":1,"v":"\\\\x78"}\n{"sku":2,"v":"z"}\n{"sku":3}';
    expect(await read(content, { value: 'v', valueEncoding: 'hex' })).toEqual([
      '1 x',
      has('not valid hex'),
      has('missing'),
    ]);
    await expect(read(content, VALUES)).rejects.toThrow('needs --value');
  });

  it("prefers a record's own encoding", async () => {
    const content = '{"key":"a","value":"eA="}\n{"key":"b","value":"y","valueEncoding":"utf8"}';
    expect(await read(content, { ...RECORDS, ...VALUES })).toEqual(['a x', 'b y']);
  });
});

describe('an object from key to value', () => {
  const ENTRIES = { entries: true, ...RECORDS };
  const OBJECT = '{\n"a.b": 18446744073709551617,\n"\\",}": "x",\n"c": [{"d": 1}, 2]\n}';
  const ROWS = ['a.b 18446744073709551617', '",} x', 'c [{"d":1},2]'];

  it('has a row for each member', async () => {
    expect(await readAndWarn(OBJECT, ENTRIES)).toEqual(ROWS);
    expect(await read(`{"n":{},"data":${OBJECT},"m":1}`, { rows: 'data', ...ENTRIES })).toEqual(
      ROWS,
    );
    expect(await read(OBJECT, { entries: true, key: 'p:{key}' })).toEqual(
      ROWS.map((row) => `p:${row}`),
    );
    expect(await read('{}', ENTRIES)).toEqual([]);
  });

  it('names the flag when it is missing or does not apply', async () => {
    const wide = `{${Array.from({ length: 200_001 }, (_, i) => `"${i}":0`).join()}}`;
    for (const content of [OBJECT, '{"a":1}', wide])
      await expect(read(content, RECORDS)).rejects.toThrow('pass --entries');
    for (const content of ['[["a",1]]', '[1]', 'a,b'])
      await expect(read(content, ENTRIES)).rejects.toThrow('remove --entries');
  });

  it('reads its rejected rows with the same flags', async () => {
    const options = { rows: 'data', ...ENTRIES };
    const { table } = await openSource(piped('{"data":{"a":null,"b":null}}'), options);
    let text = '';
    for await (const rows of table.rows)
      for (const row of rows) text += table.rejectedText(row, 'null');
    expect(await read(text.replaceAll('null', '1'), options)).toEqual(['a 1', 'b 1']);
  });
});
