import { describe, expect, it } from 'vitest';
import { RowError } from '../../../../src/cli/data/file-errors.js';
import {
  checkRows,
  openSource,
  type SourceOptions,
} from '../../../../src/cli/data/import-source.js';
import { piped, read, readAndWarn } from '../../../support/data/piped.js';

const has = (text: string): unknown => expect.stringContaining(text);
const COLUMNS = { key: 'key', value: 'value' };
const NOON_MS = Date.UTC(2030, 0, 31, 12);
const DAY_MS = 86_400_000;
const HOUR = { ttlMs: 3_600_000 };
const NOON = { expiresAtMs: NOON_MS };
const IGNORING = { ignoredFields: ['type', 'db'] };
const EXPIRED = { expiresAtMs: 0 };

/** Returns each row's lifetime or problem, and then the warnings. */
async function lifetimes(content: string, options: SourceOptions): Promise<readonly unknown[]> {
  const input = piped(content);
  const source = await openSource(input, options);
  const found: unknown[] = [];
  for await (const rows of source.table.rows)
    for (const row of rows) {
      try {
        const { ttlMs, expiresAtMs } = source.recordOf(row).values[0]!;
        found.push({ ttlMs, expiresAtMs });
      } catch (error) {
        if (!(error instanceof RowError)) throw error;
        found.push(error.message);
      }
    }
  return [...found, ...input.warnings];
}

/** Checks one cell in each format, with and without `--key`. */
async function expectInAll(cell: string, options: SourceOptions, wanted: unknown[]) {
  const name = String(options.ttlColumn ?? options.expiryColumn);
  const json = JSON.stringify({ key: 'k', value: 'v', [name]: cell });
  const files = [`key,value,${name}\nk,v,${cell}`, `key\tvalue\t${name}\nk\tv\t${cell}`];
  for (const file of [...files, json, `[${json}]`])
    for (const mapping of [COLUMNS, { key: 'key' }, {}])
      expect(await lifetimes(file, { ...mapping, ...options })).toEqual(wanted);
}

describe('--ttl-column', () => {
  it.each<[string, string, unknown[]]>([
    ['ttl', '3600', [HOUR]],
    ['TTL', ' 3600.0', [HOUR]],
    ['ttl', '1h', [HOUR]],
    ['ttl_ms', '3600000', [HOUR]],
    ['ttl_days', '30', [{ ttlMs: 30 * DAY_MS }]],
    ['ttlHours', '1', [HOUR]],
    ['ttl_days', '36500', [{ ttlMs: 36_500 * DAY_MS }]],
    ['ttl_days', '1h', [HOUR]],
    ['retention', '1h', [HOUR]],
    ['ttl', '1 Hour', [HOUR]],
    ['ttl', 'PT60M', [HOUR]],
    ['ttl', '3 600', [HOUR]],
    ['ttl', '1 day 24:00:00', [{ ttlMs: 2 * DAY_MS }]],
    ['ttl', 'P1M', [{ ttlMs: 30 * DAY_MS }]],
    ['ttl', '3M', [has('not a number')]],
    ['ttl', '1:30', [has('not a number')]],
    ['ttl', '20300131', [has('may be a date')]],
    ['ttl', '', [{}]],
    ['ttl', '-1', [{}]],
    ['ttl', '−1', [{}]],
    ['ttl', '-1.00E+00', [{}]],
    ['ttl', '0', [has('--zero-means')]],
    ['ttl', '-2', [EXPIRED]],
    ['ttl', 'soon', [has('not a number')]],
    ['ttl', `${NOON_MS / 1000}`, [has('--expiry-column')]],
  ])('reads %s = "%s"', (name, cell, wanted) => expectInAll(cell, { ttlColumn: name }, wanted));

  it('asks whether a point in a table groups thousands', async () => {
    const [file, flags] = ['key,ttl\nk,3.600', { key: 'key', ttlColumn: 'ttl' }];
    expect(await lifetimes(file, flags)).toEqual([has('thousands')]);
    expect(await lifetimes(file, { ...flags, decimal: 'point' })).toEqual([{ ttlMs: 3600 }]);
  });

  it('takes its unit from --ttl-unit', () =>
    expectInAll('3600000', { ttlColumn: 'ttl', ttlUnit: 'ms' }, [HOUR]));

  it.each([
    'retention',
    'pttl',
    'daysToLive',
    'ttl_min',
    'ttl_us',
    'ttl_months',
    'ttl(days)',
    'expires_in',
  ])('needs --ttl-unit for a number in %s', async (ttlColumn) => {
    await expectInAll('1', { ttlColumn }, [has('--ttl-unit')]);
    await expectInAll('1', { ttlColumn, ttlUnit: 'h' }, [HOUR]);
  });

  it('reads 0 as --zero-means says', async () => {
    await expectInAll('0', { ttlColumn: 'ttl', zeroMeans: 'never' }, [{}]);
    await expectInAll('0', { ttlColumn: 'ttl', zeroMeans: 'expired' }, [EXPIRED]);
  });

  it('takes no unit from the outer names of a path', async () => {
    const file = '{"key":"k","opening_hours":{"ttl":3600}}';
    expect(await lifetimes(file, { key: 'key', ttlColumn: 'opening_hours.ttl' })).toEqual([HOUR]);
  });

  it.each<[string, SourceOptions, unknown[]]>([
    ['86.400', { decimal: 'comma' }, [{ ttlMs: DAY_MS }]],
    ['86.400', { decimal: 'comma', ttlUnit: 's', numbers: ['n'] }, [{ ttlMs: DAY_MS }]],
    ['86.400', { decimal: 'comma', numbers: ['TTL'] }, [{ ttlMs: DAY_MS }]],
    ['86,400', { decimal: 'comma', numbers: ['ttl'] }, [{ ttlMs: 86_400 }]],
    ['86,400', { decimal: 'comma' }, [{ ttlMs: 86_400 }]],
    ['86,400', { decimal: 'point' }, [{ ttlMs: DAY_MS }]],
    ['86.400', { decimal: 'point' }, [{ ttlMs: 86_400 }]],
    ['86.400 s', { decimal: 'comma' }, [{ ttlMs: DAY_MS }]],
    ['1,5h', { decimal: 'comma' }, [{ ttlMs: 5_400_000 }]],
    ['PT86.400S', { decimal: 'comma' }, [{ ttlMs: 86_400 }]],
    ['3600.0', { decimal: 'comma' }, [HOUR]],
    ['86,400', {}, [has('--decimal')]],
    ['86.400', { ttlUnit: 's' }, [has('--decimal')]],
    ['86.400 s', {}, [has('--decimal')]],
  ])('reads %s with %j', async (cell, flags, wanted) => {
    const options = { key: 'key', ttlColumn: 'ttl', ...flags };
    expect(await lifetimes(`key;n;ttl\nk;1;${cell}`, options)).toEqual(wanted);
  });

  it.each<[string[], number]>([
    [['59.873', '3599.873', '0.512'], 59_873],
    [['86.400', '1.209.600'], DAY_MS],
    [['86,400', '1,209,600'], DAY_MS],
    [['59,873', '-1', '', '0,5'], 59_873],
    [['86.400 s', '1,5h'], DAY_MS],
    [['86.400', '1.209.600 seconds'], DAY_MS],
  ])('learns the decimal mark from the rows %j', async (cells, ttlMs) => {
    const table = ['key;ttl', ...cells.map((cell) => `k;${cell}`)];
    const json = cells.map((ttl) => JSON.stringify({ key: 'k', ttl }));
    for (const lines of [table, json])
      for (const ttlUnit of [undefined, 's'] as const) {
        const found = await lifetimes(lines.join('\n'), { key: 'key', ttlColumn: 'ttl', ttlUnit });
        expect(found[0]).toEqual({ ttlMs });
        expect(found).toHaveLength(cells.length);
      }
  });

  it('takes no decimal mark from rows that disagree or are broken, nor for a JSON number', async () => {
    const flags = { key: 'key', ttlColumn: 'ttl' };
    for (const others of ['k;1.209.600\nk;0.5', 'k;1\nk;2\nk;0.5;x;y'])
      expect((await lifetimes(`key;ttl\nk;86.400\n${others}`, flags))[0]).toEqual(has('thousands'));
    const json = '{"key":"k","ttl":86.400}\n{"key":"k","ttl":"1.209.600"}';
    expect((await lifetimes(json, flags))[0]).toEqual({ ttlMs: 86_400 });
  });

  it("prefers the flag to a row's unit, and both to the name", async () => {
    const flags = { key: 'key', ttlColumn: 'ttl', ttlUnit: 'm' } as const;
    const file = 'key,ttl,ttl_unit\na,60,HOURS\nb,60,';
    expect(await lifetimes(file, flags)).toEqual([HOUR, HOUR, has('says hours')]);
    expect(await lifetimes(file, { ...flags, ttlUnit: undefined })).toEqual([
      { ttlMs: 216_000_000 },
      { ttlMs: 60_000 },
    ]);
    expect(await lifetimes('key,ttl,unit\na,60,days', { ...flags, ttlUnit: undefined })).toEqual([
      has('--ttl-unit'),
    ]);
    await expectInAll('1', { ttlColumn: 'ttl_days', ttlUnit: 'h' }, [HOUR, has('says days')]);
  });

  it('may name a JSON field that only late rows have', async () => {
    const rows = `${'{"key":"a","value":"b"}\n'.repeat(201)}{"key":"a","value":"b","left":"1h"}`;
    const found = await lifetimes(rows, { ...COLUMNS, ttlColumn: 'left' });
    expect(found.at(-1)).toEqual(HOUR);
  });
});

describe('--expiry-column', () => {
  it.each<[string, unknown]>([
    [`${NOON_MS / 1000}`, NOON],
    [`${NOON_MS}`, NOON],
    [`${NOON_MS}000000`, NOON],
    ['2030-01-31T13:00:00+01:00', NOON],
    ['2030-01-31 12:00:00+00', NOON],
    ['2030-01-31 12:00:00.000000+0000', NOON],
    ['2030-01-31 12:00:00 UTC', NOON],
    ['20300131T120000Z', NOON],
    ['Thu Jan 31 2030 13:00:00 GMT+0100 (CET)', NOON],
    ['31 Jan 2030 12:00:00 GMT', NOON],
    ['253402300799', { expiresAtMs: 253_402_300_799_000 }],
    ['253402300799999', { expiresAtMs: 253_402_300_799_999 }],
    ['01/02/2030 12:00 UTC', has('--date-order')],
    ['2030-01-31 12:00 CST', has('is not a Unix time or')],
    ['NULL', {}],
    ['0001-01-01T00:00:00Z', {}],
    ['0000-00-00 00:00:00', {}],
    ['2030-01-31 12:00:00', has('--time-zone')],
    ['2030-02-30T12:00:00Z', has('is not a Unix time or')],
    ['3600', has('--ttl-column')],
    ['1.89609E+12', has('rounded')],
    ['1e400', has('too late')],
  ])('reads "%s"', (cell, wanted) => expectInAll(cell, { expiryColumn: 'expires_at' }, [wanted]));

  it.each([
    '2030-01-31 00:00',
    '203001310000',
    '20300131000000',
    '31.01.2030 0:00',
    '1/31/2030 12:00 AM',
  ])('reads %s in the zone of --time-zone', (cell) =>
    expectInAll(cell, { expiryColumn: 'until', timeZone: '-12:00' }, [NOON]),
  );

  it.each([
    ['20300131120000', undefined, has('--time-zone')],
    ['2030-01-31', '-12:00', NOON],
    ['20300131', '-12:00', NOON],
    ['2030013112', undefined, has('ISO 8601')],
    ['640316880000000000', undefined, has('ISO 8601')],
    ['1970-01-01T00:00:00Z', undefined, has('--zero-means')],
  ])('does not guess at %s', (cell, timeZone, wanted) =>
    expectInAll(cell, { expiryColumn: 'until', timeZone }, [wanted]),
  );

  it('learns the order of day and month from other rows, or from --date-order', async () => {
    const [file, flags] = [
      'key,end_utc\na,01/02/2030 12:00',
      { key: 'key', expiryColumn: 'end_utc' },
    ];
    const next = { expiresAtMs: NOON_MS + DAY_MS };
    expect(await lifetimes(`${file}\nb,31/01/2030 12:00`, flags)).toEqual([next, NOON]);
    expect(await lifetimes(file, { ...flags, dateOrder: 'dmy' })).toEqual([next]);
  });

  it('reads the typed values of DynamoDB and MongoDB', async () => {
    const rows = [`{"N":"${NOON_MS / 1000}"}`, `{"$date":{"$numberLong":"${NOON_MS}"}}`];
    const file = rows.map((time) => `{"id":1,"Item":{"ttl":${time}}}`).join('\n');
    expect(await lifetimes(file, { key: 'id', expiryColumn: 'Item.ttl' })).toEqual([NOON, NOON]);
    expect((await lifetimes(file, { key: 'id' })).at(-1)).toEqual(has('--expiry-column Item.ttl'));
  });
});

it.each<[string, SourceOptions, string | undefined]>([
  [
    'key,ttl_days\na,\nb,soon\nc,30\nd,1',
    { key: 'key', ttlColumn: 'ttl_days' },
    '30 is read as 30 days',
  ],
  ['key,ttl\na,86.4', { key: 'key', ttlColumn: 'ttl' }, '86.4 is read as 86.4 seconds'],
  [
    'key,end\na,1896091200',
    { key: 'key', expiryColumn: 'end' },
    '1896091200 is read as 2030-01-31T12:00:00.000Z',
  ],
  ['{"db":0,"key":"k","type":"string","value":"v","ttl":3600}', {}, '3600 is read as 1 hour'],
  ['{"key":"k","value":"v","ttl":"90m"}', {}, '90m is read as 90 minutes'],
  ['{"key":"k","value":"v"}', {}, undefined],
])('the first rows of %j give a sample', async (file, options, wanted) => {
  const source = await openSource(piped(file), options);
  checkRows(source, source.table.firstRows);
  expect(source.input.sample.text).toBe(wanted);
});

describe('a likely column that no flag names', () => {
  it.each([
    ['ttl', '--ttl-column'],
    ['session_ttl', '--ttl-column'],
    ['session_ttl_days', '--ttl-column'],
    ['retention_hours', '--ttl-column'],
    ['retention', '--ttl-column'],
    ['expires_in', '--ttl-column'],
    ['expiresAt', '--expiry-column'],
    ['Expiry Date', '--expiry-column'],
  ])('%s is in doubt', async (name, flag) => {
    for (const file of [`key,value,${name}\nk,v,`, `{"key":"k","value":"v","${name}":null}`]) {
      expect(await read(file, COLUMNS)).toEqual([has(flag)]);
      expect(await readAndWarn(file, { noExpiryColumn: true, ...COLUMNS })).toEqual(['k v']);
    }
  });

  it('is found inside a late row too', async () => {
    const rows = `${'{"key":"a","value":"b"}\n'.repeat(201)}{"key":"a","value":"b","about":{"ttl":1}}`;
    expect((await readAndWarn(rows, COLUMNS)).at(-1)).toEqual(has('202: "about.ttl"'));
  });

  it.each(['title', 'bottle', 'expired', 'expiry_reason', 'experience'])(
    '%s is no such column',
    async (name) => {
      expect(await readAndWarn(`key,value,${name}\nk,v,1`, COLUMNS)).toEqual(['k v']);
    },
  );
});

describe.each(['"db":"crm"', '"db":0', '"event":"signup"'])(
  'records with a type and %s',
  (mark) => {
    const row = (fields: string): string => `{"type":"string",${mark},"key":"6b",${fields}}\n`;
    const late = (fields: string): string => row('"value":"v"').repeat(200) + row(fields);

    it.each([
      '"value":"aGVsbG8=","valueEncoding":"base64"',
      '"value":"v","encoding":"hex"',
      '"value":"v","expiresAt":"2030-01-31T12:00:00Z"',
      '"value":"v","expiresAt":"2030-01-31T12:00:00Z","ttl":"1h"',
      '"siblings":[{"value":"a"},{"value":"62","valueEncoding":"hex"}]',
      '"change":"delete"',
    ])('keep the meaning of %s in a late row', async (fields) => {
      const last = async (file: string): Promise<unknown> => {
        const source = await openSource(piped(file), IGNORING);
        const records = [];
        for await (const rows of source.table.rows)
          records.push(...rows.map((one) => source.recordOf(one)));
        return records.map(({ key, values }) => ({ key, values })).at(-1);
      };
      expect(await last(late(fields))).toEqual(await last(`{"key":"6b",${fields}}`));
    });

    it('may have no unknown field', async () => {
      const file = late('"value":"62","value_encoding":"hex"');
      expect(await lifetimes(file, IGNORING)).toContainEqual(has('"value_encoding" is unknown'));
    });
  },
);

describe('a file from Redis', () => {
  it.each([
    ['"a\\ufffd"', true],
    ['{"f":"\\ufffd"}', true],
    ['"\\u00ff\\u0000\\u00fe"', true],
    ['"\\\\xff"', true],
    ['"Grüße, 数\\u0000"', false],
  ])('with the value %s may have changed bytes: %s', async (value, isChanged) => {
    const details = `"type":"string","value":${value}`;
    const wanted = isChanged ? [has('--value-encoding utf8')] : [{}];
    expect(await lifetimes(`{"db":0,"key":"k",${details}}`, {})).toEqual(wanted);
    const flags = { entries: true, key: 'key', value: 'value.value' };
    expect(await lifetimes(`{"k":{${details}}}`, flags)).toEqual(wanted);
  });

  it('may have its values in base64', async () => {
    const file = '{"db":0,"key":"k","ttl":-1,"type":"string","value":"aGVsbG8=\\n"}';
    expect(await read(file, { key: undefined, valueEncoding: 'base64' })).toEqual(['k hello']);
  });

  it.each([
    ['redis-dump', '"db":0,"ttl":3600,"size":1', HOUR],
    ['redis-dump, without an expiry', '"db":0,"ttl":-1,"size":1', {}],
    ['redis-dump, in the last second', '"db":0,"ttl":0,"size":1', EXPIRED],
    ['a tool that writes all numbers with a point', '"db":0,"ttl":-1.0', {}],
    ['RIOT', `"ttl":${NOON_MS}`, NOON],
    ['RIOT-X', '"ttl":"2030-01-31T12:00:00Z"', NOON],
    ['rdb', '"db":0,"expiration":"2030-01-31T20:00:00+08:00","encoding":"string"', NOON],
  ])('is read as %s writes it', async (_, fields, wanted) => {
    const file = `[{"key":"k ","type":"string","value":"v",${fields}}]`;
    expect(await lifetimes(file, {})).toEqual([wanted]);
    expect(await read(file, { key: undefined })).toEqual(['k  v']);
  });

  it('may have its types in upper case, as in RIOT 2', async () => {
    const file = '[{"key":"k","ttl":-1,"value":"v","type":"STRING"}]';
    expect(await lifetimes(file, {})).toEqual([{}]);
  });

  it.each(['expiry', 'expire_at', 'ttl_ms'])('is refused with a field %s', async (name) => {
    const row = '{"key":"k","value":"v","db":0,"type":"string"}\n';
    const file = `${row.repeat(201)}${row.replace('}', `,"${name}":${NOON_MS}}`)}`;
    expect((await lifetimes(file, {})).at(-1)).toEqual(has(`--expiry-column ${name}`));
    expect(await lifetimes(file, { expiryColumn: name })).toContainEqual(NOON);
  });

  it('may have its TTLs in milliseconds, if a flag says so', async () => {
    const file = '{"key":"k","type":"string","value":"v","ttl":2592000000}';
    await expect(lifetimes(file, {})).resolves.toEqual([has('--ttl-unit')]);
    const flags = { ttlColumn: 'ttl', ttlUnit: 'ms' } as const;
    expect(await lifetimes(file, flags)).toEqual([{ ttlMs: 2_592_000_000 }]);
  });

  it('needs a flag for other types and for a second database', async () => {
    const file = `{"db":0,"key":"a","type":"hash","hash":{"f":"1"}}
      {"db":1,"key":"a","type":"string","value":"v"}`;
    const ignoring = (...ignoredFields: string[]) => read(file, { key: undefined, ignoredFields });
    expect(await ignoring()).toContainEqual(has('--ignore-fields type'));
    expect(await ignoring('type')).toContainEqual(has('--ignore-fields db'));
    expect(await ignoring('type', 'db')).toEqual(['a {"f":"1"}', 'a v']);
  });

  it.each([
    // It divides the PTTL of -1 by 1,000, and adds that to the time of the dump.
    [
      'redis-dump-load',
      [',"ttl":-0.001,"expireat":1798604189.943183', `,"ttl":1.468,"expireat":${NOON_MS / 1000}.0`],
      ['--expiry-column value.expireat', { expiryColumn: 'value.expireat' }, NOON],
    ],
    [
      "npm's redis-dump",
      ['', ',"ttl":3600'],
      ['--ttl-column value.ttl', { ttlColumn: 'value.ttl' }, HOUR],
    ],
  ] as const)(
    'of %s is read with the flags that its refusal names',
    async (_, [permanent, expiring], [advice, flag, wanted]) => {
      const file = `{"h":{"type":"hash","value":{"a":"1"}${permanent}},"s":{"type":"string","value":"x"${expiring}}}`;
      await expect(lifetimes(file, {})).rejects.toThrow(
        `--entries --key key --value value.value ${advice}`,
      );
      const flags = { entries: true, key: 'key', value: 'value.value', ignoredFields: ['type'] };
      expect(await lifetimes(file, { ...flags, ...flag })).toEqual([{}, wanted]);
      expect((await lifetimes(file, { ...flags, ttlColumn: 'value.ttl' }))[0]).toEqual({});
    },
  );

  it('of redis-rdb-tools is read with the flag that its refusal names', async () => {
    const file = '[{\r\n"a":"1",\r\n"h":{"f":"1"}},{\r\n"b":"2"}]';
    const entries = { key: undefined, entries: true };
    await expect(lifetimes(file, {})).rejects.toThrow('pass --entries');
    expect(await readAndWarn(file, entries)).toEqual([
      'a 1',
      'h {"f":"1"}',
      'b 2',
      has('no expiries'),
    ]);
    await expect(read(file.slice(0, -1), entries)).rejects.toThrow('ends before');
  });

  it.each([
    'REDIS0011\xfa\x09redis-ver',
    'VALKEY080\xfa',
    '*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n',
    '#TS:1798604189\r\n*2\r\n$6\r\nSELECT\r\n',
    'SELECT 0\nSET k v\n',
    "SET     k 'a b'\n",
    'DEL     h\nHMSET   h a 1\n',
  ])('that starts with %j is named with the way to move in', async (start) => {
    await expect(read(piped(Buffer.from(start, 'latin1')))).rejects.toThrow('RedisShake');
  });
});
