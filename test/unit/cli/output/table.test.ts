import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { renderTable, type Column } from '../../../../src/cli/output/table.js';
import { padText, textWidth } from '../../../../src/host/text-width.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';

interface Row {
  readonly name: string;
  readonly count: number;
  readonly note: string;
}

const columns: readonly Column<Row>[] = [
  { title: 'NAME', cell: ({ name }) => name },
  { title: 'COUNT', align: 'right', cell: ({ count }) => String(count) },
  { title: 'NOTE', cell: ({ note }) => note, drop: 1 },
];

const rows: readonly Row[] = [
  { name: 'n1', count: 5, note: 'short' },
  { name: 'node-two', count: 1200, note: '日本' },
];

describe('a table', () => {
  it('aligns text left and numbers right, two spaces apart', () => {
    expect(renderTable(columns, rows, PLAIN_OPTIONS)).toEqual([
      'NAME      COUNT  NOTE',
      'n1            5  short',
      'node-two   1200  日本',
    ]);
  });

  it('drops an optional column before truncating a required one', () => {
    expect(renderTable(columns, rows, { ...PLAIN_OPTIONS, width: 16 })).toEqual([
      'NAME      COUNT',
      'n1            5',
      'node-two   1200',
    ]);
  });

  it('truncates the widest column if none can be dropped', () => {
    expect(renderTable(columns, rows, { ...PLAIN_OPTIONS, width: 11 })).toEqual([
      'NAME  COUNT',
      'n1        5',
      'node…  1200',
    ]);
  });

  it('drops and truncates nothing if the width is unbounded', () => {
    expect(renderTable(columns, rows, { ...PLAIN_OPTIONS, width: 11, bounded: false })).toEqual(
      renderTable(columns, rows, PLAIN_OPTIONS),
    );
  });

  it('keeps a cell with a line break on one line', () => {
    const broken = [{ name: 'a\nb', count: 1, note: '' }];
    expect(renderTable(columns, broken, PLAIN_OPTIONS)[1]).toBe('a b       1');
  });

  it('can omit the header', () => {
    expect(renderTable(columns, rows.slice(0, 1), { ...PLAIN_OPTIONS, header: false })).toEqual([
      'n1  5  short',
    ]);
  });

  it('prints at most the header if there are no rows', () => {
    expect(renderTable(columns, [], PLAIN_OPTIONS)).toEqual(['NAME  COUNT  NOTE']);
    expect(renderTable(columns, [], { ...PLAIN_OPTIONS, header: false })).toEqual([]);
  });

  it('shows wide columns only in wide format, regardless of the width', () => {
    const wide: readonly Column<Row>[] = [
      ...columns,
      { title: 'MORE', cell: () => 'x'.repeat(200), wide: true },
    ];

    expect(renderTable(wide, rows, PLAIN_OPTIONS).join()).not.toContain('MORE');
    expect(renderTable(wide, rows, { ...PLAIN_OPTIONS, wide: true })[1]).toContain('x'.repeat(200));
  });

  it('aligns any text alike over many rows', async () => {
    const text = fc.constantFrom(
      '',
      'a b',
      '日本',
      'ที่นี่',
      'हिन्दी',
      '🫠',
      '🇳🇴',
      '\u0301',
      '¤',
      '$&é',
    );
    const row = fc.record({ name: text, count: fc.nat(99), note: text });
    await fc.assert(
      fc.property(fc.array(row, { maxLength: 160, size: 'max' }), (some) => {
        const width = Math.max(4, ...some.map(({ name }) => textWidth(name)));
        expect(renderTable(columns, some, PLAIN_OPTIONS).slice(1)).toEqual(
          some.map(({ name, count, note }) =>
            `${padText(name, width)}  ${String(count).padStart(5)}  ${note}`.trimEnd(),
          ),
        );
      }),
      { numRuns: 20 },
    );
  });

  it('keeps empty rows, and gives an empty column no width', () => {
    const empty = ['', 'x'].map((note) => ({ name: '', count: 0, note }));
    const options = { ...PLAIN_OPTIONS, header: false };
    expect(renderTable(columns.toSpliced(1, 1), empty, options)).toEqual(['', '  x']);
  });

  it('fits the width and has one line per row for any content', async () => {
    const text = fc.string({ unit: 'grapheme', maxLength: 60 });
    await fc.assert(
      fc.property(
        fc.array(fc.record({ name: text, count: fc.nat(), note: text }), { maxLength: 5 }),
        fc.integer({ min: 20, max: 200 }),
        (some, width) => {
          const lines = renderTable(columns, some, { ...PLAIN_OPTIONS, width });
          expect(lines).toHaveLength(some.length + 1);
          for (const line of lines) expect(textWidth(line)).toBeLessThanOrEqual(width);
        },
      ),
    );
  });
});
