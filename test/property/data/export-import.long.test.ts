import { parse } from 'csv-parse/sync';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { exportWriter } from '../../../src/cli/data/export.js';
import { openSource } from '../../../src/cli/data/import-source.js';
import type { KeyRecord } from '../../../src/cli/data/records.js';
import { FILE_FORMATS } from '../../../src/cli/data/table.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { piped } from '../../support/data/piped.js';

const awkward = fc.constantFrom(
  ...`=+-@'",;|\\\t\r\n \0#é\uFEFF\u2028`.split(''),
  'Total',
  'key',
  '😀',
);
const bytes = fc.oneof(
  fc.uint8Array(),
  fc.string({ unit: awkward, maxLength: 4 }).map(utf8Encode),
  fc.string({ unit: 'binary' }).map(utf8Encode),
);
const expiry = fc.option(fc.integer({ min: 1, max: 2 ** 48 - 1 }), { nil: undefined });
const stored = fc.record({ value: bytes, expiresAtMs: expiry });
const anyRecords = fc.array(
  fc.record({
    key: bytes.filter((key) => key.length > 0),
    values: fc.array(stored, { minLength: 1, maxLength: 2 }),
  }),
);
const RUNS = { numRuns: 100 };

const comparable = ({ key, values }: KeyRecord): unknown => [
  key.toHex(),
  values.map(({ value, expiresAtMs }) => [value.toHex(), expiresAtMs]),
];

it.each(FILE_FORMATS)('reads back any %s export without options', async (format) => {
  const writer = exportWriter(format, 'shop');
  await fc.assert(
    fc.property(anyRecords, async (records) => {
      const body = records.map((record, i) => writer.records([record], i === 0)).join('');
      const source = await openSource(piped(writer.start + body + writer.end, 97), {});
      const back: KeyRecord[] = [];
      for await (const rows of source.table.rows)
        back.push(...rows.map((row) => source.recordOf(row)));
      expect(back.map(comparable)).toEqual(records.map(comparable));
    }),
    RUNS,
  );
});

it.each(FILE_FORMATS)('reads %s rows that span chunks', async (format) => {
  const writer = exportWriter(format, 'shop');
  const records = (await fc.sample(anyRecords, { numRuns: 200 })).flat();
  const source = await openSource(
    piped(writer.start + writer.records(records, true) + writer.end, 61),
    {},
  );
  const back: KeyRecord[] = [];
  for await (const rows of source.table.rows) back.push(...rows.map((row) => source.recordOf(row)));
  expect(back.map(comparable)).toEqual(records.map(comparable));
});

it('exports no cell that a spreadsheet would run', async () => {
  await fc.assert(
    fc.property(anyRecords, (records) => {
      const cells = parse(exportWriter('csv', 'shop').records(records, true)).flat();
      expect(cells.filter((cell) => /^\s*[=+@-]|^[\t\r]/.test(cell))).toEqual([]);
    }),
    RUNS,
  );
});
