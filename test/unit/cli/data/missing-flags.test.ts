import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Parser } from '@oclif/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SOURCE_FLAGS, sourceOptions } from '../../../../src/cli/data/import-flags.js';
import { ImportParts } from '../../../../src/cli/data/import-parts.js';
import { Input } from '../../../../src/cli/data/input.js';
import { piped } from '../../../support/data/piped.js';

const COLUMNS = '--key key --value value';
const lines = (...rows: object[]): string => rows.map((row) => JSON.stringify(row)).join('\n');

/** Returns the key, the value as Latin-1 and the lifetime of each row. Text is piped, and bytes are a file. */
async function imported(content: string | Buffer, typed: string): Promise<unknown[]> {
  const { flags } = await Parser.parse(typed.match(/\S+/g) ?? [], { flags: SOURCE_FLAGS });
  const dir = await mkdtemp(join(tmpdir(), 'kv-flags-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  await writeFile(join(dir, 'file'), content);
  const sample = {};
  const parts = new ImportParts(
    async (path, profile, encoding) =>
      typeof content === 'string'
        ? piped(content, 50)
        : await Input.open(path, { profile, encoding, sample }),
    sourceOptions(flags),
  );
  onTestFinished(() => parts.close());
  await parts.check([join(dir, 'file')]);
  const found: unknown[] = [];
  for await (const rows of parts.rows())
    for (const row of rows) {
      const { key, values } = row.source.recordOf(row);
      const { value, ttlMs, expiresAtMs } = values[0]!;
      const end = ttlMs ?? (expiresAtMs && new Date(expiresAtMs).toISOString().slice(0, 16));
      const texts = [key, value].map((bytes) => Buffer.from(bytes).toString('latin1'));
      found.push([...texts, end].join(' ').trim());
    }
  return found;
}

/** Checks that one refusal names each flag that is `added`, and returns what the import then stores. */
async function advised(content: string | Buffer, typed: string, added: string) {
  const refusal = await imported(content, typed).then(() => 'no refusal', String);
  for (const flag of added.match(/--(?:\S+-column \S+|\S+)/g) ?? [])
    expect(refusal).toContain(flag);
  return await imported(content, `${typed} ${added}`);
}

describe('one refusal names every missing flag', () => {
  const SHEET = 'Liste;;;\n;;;\nid;Name;Preis;expires_at\na;Jörg;1.234;03.07.2041 09:30\n';
  const TIMES = '--expiry-column expires_at --date-order dmy --time-zone Europe/Berlin';

  it('of a sheet, in a file or a pipe', async () => {
    const typed = '--key id --value Preis --number Preis';
    const wanted = ['a 1234 2041-07-03T07:30'];
    expect(await advised(SHEET, typed, `--decimal comma ${TIMES}`)).toEqual(wanted);
    const added = `--encoding windows-1252 --decimal comma ${TIMES}`;
    expect(await advised(Buffer.from(SHEET, 'latin1'), typed, added)).toEqual(wanted);
    expect(await advised(SHEET, '', `--key id ${TIMES}`)).toHaveLength(1);
  });

  it('of rows that are far apart', async () => {
    const filler = `x,${'x'.repeat(300)},\n`.repeat(300);
    const file = `key,value,retention\na,1,3\n${filler}b,'2',0\n${filler}c,C:\\\\d,1\n`;
    const added = '--ttl-column retention --ttl-unit d --zero-means never --quote double';
    expect((await advised(Buffer.from(file), COLUMNS, `${added} --escape none`))[0]).toBe(
      'a 1 259200000',
    );
  });

  it('of an export of etcd', async () => {
    const file = lines({ key: 'YQ==', mod_revision: 1, lease: 7, value: 'eA==' });
    const added = `${COLUMNS} --key-encoding base64 --value-encoding base64 --ignore-fields lease`;
    expect(await advised(file, '', added)).toEqual(['a x']);
  });

  it('of records with several unknown fields', async () => {
    const file = lines({ key: 'a', value: 'x', owner: 1, colour: 2, expires_in: 5 });
    const added = '--ignore-fields owner,colour --ttl-column expires_in --ttl-unit s';
    expect(await advised(file, '', added)).toEqual(['a x 5000']);
  });

  it('of a dump of Redis', async () => {
    const file = lines({ db: 0, key: 'a', type: 'hash', value: 'x', expiration: '2041-01-01' });
    const added = '--ignore-fields type --expiry-column expiration --time-zone UTC';
    expect(await advised(file, '', added)).toEqual(['a x 2041-01-01T00:00']);
  });

  it.each(['23.07.41 09:30', '23-Jul-41 9:30 AM'])('of the short year in %s', async (time) => {
    const file = `id;v;expires_at\na;x;${time}`;
    expect(await advised(file, '--key id --value v', TIMES)).toEqual(['a x 2041-07-23T07:30']);
  });

  it('but no fault of an encoding that it has only assumed', async () => {
    await expect(imported(Buffer.from('id,v\na,\0b\n\n'), '--key id')).rejects.toThrow(
      /^.*zero bytes.*$/,
    );
  });

  it('and a misspelt field', async () => {
    const refusal = imported(lines({ id: 1, expires_at: 1 }), '--key id --expiry-column expires_t');
    await expect(refusal).rejects.toThrow('did you mean "expires_at"?');
  });
});

describe('a second column of expiries', () => {
  const BULK = lines(
    { key: 'a', value: 'on' },
    { key: 'b', value: 'x', expiration: 2_240_611_200 },
    { key: 'c', value: 'y', expiration_ttl: 600 },
    { key: 'd', value: '/wA=', base64: true },
    { key: 'e', value: 'text', base64: false },
  );

  it.each([COLUMNS, ''])(
    'is applied with the flags that the refusal of "%s" names',
    async (typed) => {
      const added = '--ttl-column expiration_ttl --value-encoding-column base64';
      expect(await advised(BULK, `${typed} --expiry-column expiration`, added)).toEqual([
        'a on',
        'b x 2041-01-01T00:00',
        'c y 600000',
        'd \xff\0',
        'e text',
      ]);
    },
  );

  it('may be of the same kind, and begin in a late row', async () => {
    const early = `${lines({ key: 'a', value: 'x', session_ttl: 1 })}\n`.repeat(300);
    const file = Buffer.from(early + lines({ key: 'b', value: 'y', ttl_ms: 5 }));
    const typed = `${COLUMNS} --ttl-column session_ttl --ttl-unit h`;
    expect((await advised(file, typed, '--ttl-column ttl_ms')).slice(-2)).toEqual([
      'a x 3600000',
      'b y 5',
    ]);
  });

  it('ends a row at the earliest time, unless it is only data', async () => {
    const file = 'key,value,ttl,valid_until\na,x,60,9000000000\nb,y,60,1e9\nc,z,-1,9000000000';
    const typed = `${COLUMNS} --ttl-column ttl`;
    expect(await advised(file, typed, '--expiry-column valid_until')).toEqual([
      'a x 60000',
      'b y 2001-09-09T01:46',
      'c z 2255-03-14T16:00',
    ]);
    expect(await advised(file, typed, '--no-expiry-column')).toEqual([
      'a x 60000',
      'b y 60000',
      'c z',
    ]);
  });

  it('needs no flag if it holds no time', async () => {
    const file = 'key,value,ttl_unit,ttl,expires_at\na,x,minutes,1,\nb,y,s,1,NULL';
    expect(await advised(file, COLUMNS, '--ttl-column ttl')).toEqual(['a x 60000', 'b y 1000']);
  });
});

describe('a field that says how a value is encoded', () => {
  it.each([
    ['isBase64Encoded', 'TRUE', 'FALSE'],
    ['b64', '1', '0'],
    ['encoding', 'base64', 'utf-8'],
    ['body_encoding', 'BASE64', 'string'],
  ])('such as %s, is applied or ignored by a flag', async (name, yes, no) => {
    const [file, typed] = [`id,body,${name}\na,eA==,${yes}\nb,text,${no}`, '--key id --value body'];
    expect(await advised(file, typed, `--value-encoding-column ${name}`)).toEqual([
      'a x',
      'b text',
    ]);
    expect(await advised(file, typed, `--ignore-fields ${name}`)).toEqual(['a eA==', 'b text']);
  });

  it('needs no flag if it agrees with --value-encoding, or describes another column', async () => {
    const file = lines({ id: 'a', body: 'eA==', name: 'n', body_encoding: 'base64' });
    expect(await imported(file, '--key id --value body --value-encoding base64')).toEqual(['a x']);
    expect(await imported(file, '--key id --value name')).toEqual(['a n']);
  });

  it('keeps --value-encoding from decoding plain text', async () => {
    const file = lines({ key: 'a', value: 'text', base64: false });
    const typed = `${COLUMNS} --value-encoding base64`;
    expect(await advised(file, typed, '--value-encoding-column base64')).toEqual(['a text']);
  });

  it('may describe the key', async () => {
    const file = lines({ key: 'YQ==', value: 'x', key_encoding: 'base64' });
    expect(await advised(file, COLUMNS, '--key-encoding base64')).toEqual(['a x']);
  });
});

describe('a named time zone', () => {
  const typed = (zone: string): string => `${COLUMNS} --expiry-column end --time-zone ${zone}`;
  const file = (time: string): string => `key,value,end\na,x,${time}`;

  it.each([
    ['2041-01-15 12:00', 'Europe/Berlin', '2041-01-15T11:00'],
    ['2041-07-15 12:00', 'europe/berlin', '2041-07-15T10:00'],
    ['2041-07-15 24:00', 'America/New_York', '2041-07-16T04:00'],
    ['2041-07-15 12:00+00', 'Europe/Berlin', '2041-07-15T12:00'],
    ['2041-10-27T02:30+01:00[Europe/Berlin]', 'UTC', '2041-10-27T01:30'],
    ['2041-07-15 12:00:00 Asia/Kolkata', 'Z', '2041-07-15T06:30'],
    ['"2041-07-15 12:00:00,123"', '+02:00', '2041-07-15T10:00'],
    ['"July 15, 2041 at 1:00 PM"', 'UTC', '2041-07-15T13:00'],
    // This day begins at 01:00.
    ['2024-09-08', 'America/Santiago', '2024-09-08T04:00'],
  ])('reads %s in %s', async (time, zone, wanted) => {
    expect(await imported(file(time), typed(zone))).toEqual([`a x ${wanted}`]);
  });

  it.each([
    ['2041-10-27 02:30', '2041-10-27T00:30', '2041-10-27T01:30'],
    ['2041-03-31 02:30', '2041-03-31T00:30', '2041-03-31T01:30'],
  ])('asks about %s, which a change of the clocks repeats or skips', async (time, ...both) => {
    for (const [i, choice] of ['earlier', 'later'].entries())
      expect(await advised(file(time), typed('Europe/Berlin'), `--clock-change ${choice}`)).toEqual(
        [`a x ${both[i]}`],
      );
  });

  it.each(['EST', 'CET', 'Europe/Berln', '2030-01-01T00:00Z'])('is not %s', async (zone) => {
    await expect(imported(file(''), typed(zone))).rejects.toThrow('such as Europe/Berlin');
  });
});
