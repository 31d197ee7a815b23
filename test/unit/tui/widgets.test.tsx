import { stripVTControlCharacters } from 'node:util';
import * as fc from 'fast-check';
import { renderToString } from 'ink';
import type { ReactNode } from 'react';
import { describe, expect, it } from 'vitest';
import { joinCells, textWidth } from '../../../src/host/text-width.js';
import { span } from '../../../src/tui/text/span.js';
import { wrap } from '../../../src/tui/text/wrap.js';
import { mostlyPrimary, tokenCell } from '../../../src/tui/views/ring/TokenBar.js';
import { Bar, StackedBar } from '../../../src/tui/widgets/Bar.js';
import { Field, Stack } from '../../../src/tui/widgets/Boxes.js';
import { fit } from '../../../src/tui/widgets/fit.js';
import { histogram } from '../../../src/tui/widgets/histogram.js';
import { Rule } from '../../../src/tui/widgets/Rule.js';
import { position, scrollbar, scrollTo } from '../../../src/tui/widgets/scroll.js';
import { Sparkline } from '../../../src/tui/widgets/Sparkline.js';
import { sortRows, Table, type Column } from '../../../src/tui/widgets/Table.js';
import { Text, ThemeContext } from '../../../src/tui/widgets/Text.js';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { THEMES } from './themes.js';

const styled = (widget: ReactNode, columns = 80): string =>
  joinCells(renderToString(<ThemeContext value={THEMES.mono}>{widget}</ThemeContext>, { columns }));
const shown = (widget: ReactNode, columns = 80): string =>
  stripVTControlCharacters(styled(widget, columns));

const texts = fc.oneof(
  fc.string(),
  fc.string({ unit: 'grapheme' }),
  fc.constantFrom('数据库', '👩‍👩‍👧', 'é'),
);

describe('a field', () => {
  it.each(['किताब', 'क्षत्रिय', 'বাংলা', 'தமிழ்', 'ខ្មែរ', 'น้ำ', 'ｶﾞ'])(
    'keeps %s out of the next one',
    (word) => {
      const cells = (text: string): number => text.replaceAll(/\p{Mn}/gu, '').length;
      expect(textWidth(word)).toBe(cells(word));
      for (const text of [word, word.repeat(30)]) {
        const row = shown(
          <Stack flexDirection="row">
            <Field width={20}>{text}</Field>
            <Text>next</Text>
          </Stack>,
        );
        expect(row).toMatch(new RegExp(`^${word}.*[ …]next$`));
        expect(cells(row)).toBe(24);
      }
    },
  );
});

describe('fit', () => {
  const column = fc
    .record({ min: fc.integer({ min: 1, max: 30 }), more: fc.nat(30), drop: fc.nat(5) })
    .map(({ min, more, drop }) => ({ min, max: min + more, drop }));

  it('never exceeds the width, from 20 to 200 columns', async () => {
    await fc.assert(
      fc.property(
        fc.array(column, { maxLength: 15 }),
        fc.integer({ min: 20, max: 200 }),
        (columns, width) => {
          const { gap, widths } = fit(columns, width);
          const kept = widths.filter((cells) => cells > 0);
          const used =
            kept.reduce((sum, cells) => sum + cells, 0) + gap * Math.max(0, kept.length - 1);
          expect(used).toBeLessThanOrEqual(width);
          for (const [i, cells] of widths.entries())
            expect(cells).toBeLessThanOrEqual(columns[i]!.max);
        },
      ),
      { numRuns: 500 },
    );
  });

  it('drops the column with the highest drop rank before shrinking any below its minimum', () => {
    const columns = [
      { min: 10, max: 10, drop: 0 },
      { min: 10, max: 10, drop: 2 },
      { min: 10, max: 10, drop: 1 },
    ];
    expect(fit(columns, 31).widths).toEqual([10, 0, 10]);
    expect(fit(columns, 32)).toEqual({ gap: 1, widths: [10, 10, 10] });
    expect(fit(columns, 12).widths).toEqual([10, 0, 0]);
    expect(fit(columns, 6).widths).toEqual([6, 0, 0]);
  });

  it('shares spare cells evenly', () => {
    const columns = [
      { min: 2, max: 20, drop: 0 },
      { min: 2, max: 20, drop: 0 },
    ];
    expect(fit(columns, 21).widths).toEqual([10, 10]);
  });
});

describe('text', () => {
  it('has its control, invisible and bidirectional characters replaced', () => {
    expect(styled(<Text>{'a\x1b[2Jb\r\n\u202ec\u200b\x9b'}</Text>)).toBe('a?[2Jb???c??');
    expect(styled(<Text>a{['\x1b]52;c;eA\x07', '\x1b[7m']}</Text>)).toBe('a?]52;c;eA??[7m');
  });

  it('wraps within the width without losing text', async () => {
    await fc.assert(
      fc.property(fc.string({ maxLength: 200 }), fc.integer({ min: 1, max: 40 }), (text, width) => {
        const lines = wrap(text, width);
        for (const line of lines) expect(line.length).toBeLessThanOrEqual(width);
        const bare = (from: string): string => from.replaceAll(' ', '');
        expect(bare(lines.join(''))).toBe(bare(text));
      }),
    );
  });
});

describe('a sparkline', () => {
  it('shows the newest samples from zero to the largest, and never fills a cell', () => {
    expect(shown(<Sparkline samples={[9, 1, undefined, 4, 8]} width={4} />)).toBe('▁ ▃▆');
    expect(shown(<Sparkline samples={[1, 2]} width={5} />)).toBe('   ▃▆');
    expect(shown(<Sparkline samples={[0, 0]} width={2} />)).toBe('▁▁');
    expect(shown(<Sparkline samples={[5, 10]} width={2} max={30} />)).toBe('▁▂');
  });

  it('is not inverted in the selected row', () => {
    const column: Column<number> = {
      ...{ id: 'a', title: 'A', align: 'left', min: 2, max: 2, drop: 0 },
      cell: () => <Sparkline samples={[1, 2]} width={2} />,
    };
    const table = <Table columns={[column]} rows={[1]} selected={0} width={9} />;
    expect(styled(table)).toContain('\x1b[7m>  \x1b[27m▃▆\x1b[7m   \x1b[27m');
  });
});

describe('bars', () => {
  it('mark the threshold whether it is reached or not', () => {
    const text = (value: number): string =>
      shown(<Bar value={value} max={3} threshold={1.5} role="ok" width={8} />);
    expect(text(0)).toBe('────┼───');
    expect(text(0.01)).toBe('━───┼───');
    expect(text(1.6)).toBe('━━━━┿───');
    expect(text(2.99)).toBe('━━━━┿━━─');
    expect(text(38)).toBe('━━━━┿━━━');
  });

  it('fill their width when stacked and show even the smallest part', async () => {
    await fc.assert(
      fc.property(
        fc.tuple(fc.integer({ min: 1, max: 1000 }), fc.nat(1000), fc.nat(1000)),
        fc.integer({ min: 3, max: 60 }),
        (sizes, width) => {
          const parts = sizes.map((size, i) => ({ size, text: 'abc'[i]!, role: 'ok' as const }));
          const text = shown(<StackedBar parts={parts} width={width} />);
          expect(text).toHaveLength(width);
          for (const { size, text: mark } of parts) {
            expect(text.includes(mark)).toBe(size > 0);
          }
        },
      ),
    );
  });
});

describe('histogram', () => {
  it('counts every defined sample once, in buckets that double in size', () => {
    const buckets = histogram([0.1, 0.5, 0.9, 3, 1e9, undefined], 0.5, 4);
    expect(buckets).toEqual([
      { below: 0.5, count: 1 },
      { below: 1, count: 2 },
      { below: 2, count: 0 },
      { below: Infinity, count: 2 },
    ]);
  });
});

describe('scrolling', () => {
  const list = fc.record({
    top: fc.nat(1000),
    visible: fc.integer({ min: 1, max: 50 }),
    total: fc.nat(1000),
  });

  it('keeps the selected row visible and the window within the list', async () => {
    await fc.assert(
      fc.property(list, fc.nat(999), (old, wanted) => {
        const selected = old.total === 0 ? undefined : wanted % old.total;
        const { top, visible } = scrollTo(old, selected);
        expect(top).toBeGreaterThanOrEqual(0);
        expect(top).toBeLessThanOrEqual(Math.max(0, old.total - visible));
        if (selected === undefined) return;
        expect(selected).toBeGreaterThanOrEqual(top);
        expect(selected).toBeLessThan(top + visible);
      }),
    );
  });

  it('puts the thumb at an end only when no rows are hidden there', () => {
    const bars = (top: number): string =>
      scrollbar({ top, visible: 5, total: 100 }, { thumb: '#', track: '|' }).join('');
    expect(bars(0)).toBe('#||||');
    expect(bars(95)).toBe('||||#');
    expect(scrollbar({ top: 0, visible: 3, total: 3 }, { thumb: '#', track: '|' }).join('')).toBe(
      '   ',
    );
    expect(position({ top: 11, visible: 13, total: 640 })).toBe('12-24/640');
    expect(position({ top: 0, visible: 13, total: 13 })).toBe('');
  });
});

describe('rules and tables', () => {
  it('draw a rule at exactly its width for any title', async () => {
    await fc.assert(
      fc.property(texts, fc.integer({ min: 20, max: 90 }), (title, width) => {
        const rule = shown(<Rule title={title} note="1-9/10" />, width);
        expect(rule).toMatch(/^──.*─ 1-9\/10 ──$/su);
        expect(textWidth(rule)).toBeLessThanOrEqual(width);
      }),
      { numRuns: 30 },
    );
  });

  it('keep every row of a table within its width', async () => {
    const columns = ['a', 'b', 'c'].map((id, i): Column<string> => ({
      ...{ id, title: id.repeat(3), align: i === 1 ? 'right' : 'left' },
      ...{ min: 5 * (i + 1), max: 30, drop: i, cell: (row) => span(row) },
    }));
    await fc.assert(
      fc.property(
        fc.array(texts, { maxLength: 4 }),
        fc.integer({ min: 20, max: 120 }),
        (rows, width) => {
          const table = <Table columns={columns} rows={rows} selected={0} width={width} />;
          const lines = shown(table, width).split('\n');
          expect(lines).toHaveLength(rows.length + 1);
          for (const line of lines) expect(textWidth(line)).toBeLessThanOrEqual(width);
        },
      ),
      { numRuns: 30 },
    );
  });

  it('sort names naturally, with unknown values last in both directions', () => {
    const column = { sort: (row: string) => (row === '-' ? undefined : row) } as Column<string>;
    expect(sortRows(['n10', '-', 'n9', 'n1'], column, false)).toEqual(['n1', 'n9', 'n10', '-']);
    expect(sortRows(['n10', '-', 'n9', 'n1'], column, true)).toEqual(['n10', 'n9', 'n1', '-']);
  });
});

describe('token bar', () => {
  it('assigns each cell to the node that is primary for most of it', () => {
    const { ring } = fakeTick(SIX_NODES);
    const quarter = 2 ** 30;
    const ranges = [
      { start: 3 * quarter, end: quarter, replicas: ['n2', 'n1'] },
      { start: quarter, end: 2 * quarter, replicas: ['n1', 'n2'] },
      { start: 2 * quarter, end: 3 * quarter, replicas: ['n3', 'n2'] },
    ];
    expect(mostlyPrimary({ ...ring, ranges }, 8)).toEqual([1, 1, 0, 0, 2, 2, 1, 1]);
    const largest = ring.nodes.map(({ strip }) => strip[20] ?? 0);
    expect(mostlyPrimary(ring, 40)[20]).toBe(largest.indexOf(Math.max(...largest)));
  });

  it('places a token', () => {
    expect(tokenCell(0, 80)).toBe(0);
    expect(tokenCell(0xffffffff, 80)).toBe(79);
    expect(tokenCell(0x80000000, 80)).toBe(40);
  });
});
