import { gzipSync } from 'node:zlib';
import { parse } from 'csv-parse/sync';
import { stringify } from 'csv-stringify/sync';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { unlessInvalid } from '../../../src/cli/data/columns.js';
import { CsvSplitter, type Dialect } from '../../../src/cli/data/csv-splitter.js';
import { openSource } from '../../../src/cli/data/import-source.js';
import { JsonFields } from '../../../src/cli/data/json-fields.js';
import { recordValue } from '../../../src/cli/data/records.js';
import { splitRows, type Row } from '../../../src/cli/data/rows.js';
import { KvError } from '../../../src/core/errors.js';
import { piped, read } from '../../support/data/piped.js';

const RUNS = { numRuns: 200 };
const MANY_RUNS = { ...RUNS, numRuns: 10 * RUNS.numRuns };

const textOf = (units: readonly string[], maxLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(...units), maxLength, size: 'max' });
const awkward = textOf([...`a1 ,;|\t"'\\#{}[]:\r\né`.split(''), '😀', '\r\n'], 5);
const chunkBytes = fc.integer({ min: 1, max: 40 });

describe('CSV', () => {
  const PLAIN = { separator: ',', quote: '"', isSpaced: false, hasEscapes: false };
  const table = fc.array(fc.array(awkward, { minLength: 2, maxLength: 3 }), { maxLength: 5 });
  const separator = fc.constantFrom(',', ';', '\t', '§', '😀');

  async function split(text: string, size: number, dialect: Dialect): Promise<readonly Row[]> {
    const all: Row[] = [];
    for await (const rows of splitRows(piped(text, size), new CsvSplitter(dialect)))
      all.push(...rows);
    return all;
  }

  it('splits any text as csv-parse does, or refuses its quotes', async () => {
    const any = textOf(['a', 'é', ',', ',', '"', '""', ' ', '\n', '\r', '\\'], 14);
    await fc.assert(
      fc.property(any, chunkBytes, async (text, size) => {
        const options = { record_delimiter: ['\r\n', '\n', '\r'], relax_column_count: true };
        const rows = await split(text, size, PLAIN).catch((error: unknown) => {
          expect(String(error)).toContain('a quote is not closed');
          expect(() => parse(text, options)).toThrow();
        });
        if (rows === undefined) return;
        expect(rows.map((row) => row.cells)).toEqual(
          parse(text, { relax_quotes: true, ...options }),
        );
        for (const row of rows)
          expect(text.split(/\r\n?|\n/)[row.line - 1]).toBe(row.text.split(/[\r\n]/)[0]);
      }),
      { ...RUNS, numRuns: 3 * RUNS.numRuns },
    );
  });

  it('reads back what csv-stringify or a writer of escapes wrote', async () => {
    await fc.assert(
      fc.property(table, separator, chunkBytes, async (rows, delimiter, size) => {
        const escaped = (cell: string): string =>
          cell.replaceAll(new RegExp(`["\\\\\r\n${delimiter}]`, 'gu'), '\\$&');
        const texts = [
          stringify(rows, { delimiter, quoted_match: /\r/ }),
          rows.map((row) => `${row.map(escaped).join(delimiter)}\r\n`).join(''),
          rows.map((row) => row.map((cell) => `"${escaped(cell)}"`).join(delimiter)).join('\n'),
        ];
        for (const [i, text] of texts.entries()) {
          const back = await split(text, size, {
            ...PLAIN,
            separator: delimiter,
            hasEscapes: i > 0,
          });
          expect(back.map((row) => row.cells)).toEqual(rows);
        }
      }),
      RUNS,
    );
  });

  it('detects the layout of a well-formed table, or asks', async () => {
    const values = fc.array(awkward, { minLength: 1, maxLength: 4 });
    const typical = fc.constantFrom(',', ';', '\t', '|');
    await fc.assert(
      fc.property(values, typical, fc.boolean(), async (cells, delimiter, header) => {
        const columns = ['sku', 'v'];
        const rows = cells.map((cell, i) => [`k${i}`, cell]);
        const text = stringify(rows, { delimiter, header, columns, quoted_match: /\r/ });
        const lines = await read(piped(text), {
          value: 'v',
          columns: header ? undefined : columns,
        }).catch((error: unknown) => {
          expect(String(error)).toContain('--separator');
        });
        for (const [i, line] of lines?.entries() ?? [])
          if (!/^\d+: .*pass --/.test(line)) expect(line).toBe(rows[i]!.join(' '));
      }),
      RUNS,
    );
  });
});

describe('JSON', () => {
  const value = fc.oneof(awkward, fc.jsonValue({ maxDepth: 2, stringUnit: 'binary' }));
  const objects = fc
    .array(value, { minLength: 1, maxLength: 4 })
    .map((all) => all.map((v, i) => ({ sku: `k${i}`, v })));
  const expected = (one: { sku: string }): string => `${one.sku} ${JSON.stringify(one)}`;
  /** Puts any white space after the punctuation of compact JSON. */
  const spread = (json: string, gaps: readonly string[]): string => {
    let i = 0;
    return json.replaceAll(
      /"(?:[^"\\]|\\.)*"|[{}[\],:]/g,
      (token) => token + gaps[i++ % gaps.length]!,
    );
  };
  const gaps = fc.array(fc.constantFrom('', '', ' ', '\n', '\r\n\t', '\n  '), { minLength: 1 });

  it('accepts exactly the objects that JSON.parse accepts, with the same fields', async () => {
    const edit = textOf([...'{}[],:"\\ 01-.eu\t'.split(''), 'null'], 2);
    const edited = fc
      .tuple(fc.dictionary(awkward, value, { maxKeys: 3 }), fc.nat(), fc.nat(2), edit)
      .map(([object, place, length, text]) => {
        const json = JSON.stringify(object, undefined, place % 2);
        const at = place % json.length;
        return (json.slice(0, at) + text + json.slice(at + length)).toWellFormed();
      });
    await fc.assert(
      fc.property(edited, (text) => {
        const fields = unlessInvalid(() => new JsonFields(text));
        if (fields === undefined) {
          if (text.trimStart().startsWith('{')) expect((): unknown => JSON.parse(text)).toThrow();
          return;
        }
        const object = JSON.parse(text) as object;
        expect(JSON.parse(fields.json())).toEqual(object);
        expect(fields.names.toSorted()).toEqual(Object.keys(object).sort());
      }),
      MANY_RUNS,
    );
  });

  it('finds the same rows in every layout', async () => {
    await fc.assert(
      fc.property(objects, gaps, chunkBytes, async (rows, spaces, size) => {
        const each = rows.map((row) => JSON.stringify(row));
        const wrapper = JSON.stringify({ note: '"[', data: { n: [1], rows }, end: {} });
        for (const json of [each.join(''), each.join(), JSON.stringify(rows), wrapper]) {
          const text = spread(json, spaces);
          expect(await read(piped(size > 38 ? gzipSync(text) : text, size))).toEqual(
            rows.map(expected),
          );
        }
      }),
      { ...RUNS, numRuns: RUNS.numRuns / 2 },
    );
  });

  it('rejects each line that was cut short, and keeps every other', async () => {
    await fc.assert(
      fc.property(objects, fc.array(fc.nat(60)), chunkBytes, async (rows, cuts, size) => {
        const all = [{ sku: 'first' }, ...rows];
        const whole = all.map((row) => JSON.stringify(row));
        const lines = whole.map((json, i) => json.slice(0, (i > 0 && cuts[i]) || undefined));
        expect(await read(piped(lines.join('\n'), size))).toEqual(
          all.map((row, i): unknown =>
            lines[i] === whole[i] ? expected(row) : expect.stringMatching(`^${i + 1}: invalid`),
          ),
        );
      }),
      RUNS,
    );
  });
});

it('meets any text with rows or a coded error, whatever its chunks', async () => {
  const any = textOf([...`{}[],:"'\\#; \t\r\n\n1`.split(''), 'sku', '"sku":', '{"sku":1}'], 16);
  const outcome = (text: string, size: number): Promise<unknown> =>
    read(piped(text, size)).catch((error: unknown) => {
      expect(error).toBeInstanceOf(KvError);
      return (error as KvError).code;
    });
  await fc.assert(
    fc.property(any, chunkBytes, async (text, size) => {
      expect(await outcome(text, size)).toEqual(await outcome(text, 65_536));
    }),
    RUNS,
  );
});

it('reads every rejected row of a table back unchanged', async () => {
  const escape = fc.constantFrom(undefined, 'once' as const);
  await fc.assert(
    fc.property(awkward, escape, async (cell, given) => {
      const options = { key: 'sku', value: 'v', escape: given };
      const { table } = await openSource(piped('sku;v\n'), options);
      const text = table.rejectedText({ line: 2, text: '', cells: ['k', cell] }, cell);
      expect(await read(table.rejectedHeader + text, options)).toEqual([`k ${cell}`]);
    }),
    RUNS,
  );
});

it('accepts an expiry exactly if the calendar has it', async () => {
  const parts = fc.tuple(...[400, 13, 32, 25, 60, 60].map((max) => fc.nat(max)));
  await fc.assert(
    fc.property(parts, ([years = 0, month = 0, ...rest]) => {
      const later = [month, ...rest].map((part, i) => '--T::'[i]! + String(part).padStart(2, '0'));
      const expiresAt = `${2000 + years}${later.join('')}.000Z`;
      fc.pre(!expiresAt.includes('T24:00:00'));
      const ms = Date.UTC(2000 + years, month - 1, ...rest);
      const fields = new JsonFields(JSON.stringify({ value: '', expiresAt }));
      expect(unlessInvalid(() => recordValue(fields))?.expiresAtMs).toBe(
        new Date(ms).toISOString() === expiresAt ? ms : undefined,
      );
    }),
    MANY_RUNS,
  );
});
