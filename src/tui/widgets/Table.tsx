import { Box } from 'ink';
import { isValidElement, memo, useContext, type ReactElement, type ReactNode } from 'react';
import { textWidth } from '../../host/text-width.js';
import type { Role, Span } from '../text/span.js';
import { Field, Stack } from './Boxes.js';
import { fit, type ColumnSize } from './fit.js';
import { scrollbar, type Window } from './scroll.js';
import { Text, Tint, useGlyphs, Word } from './Text.js';

/** A column's title, width limits, cell renderer and sort key. */
export interface Column<Row> extends ColumnSize {
  readonly id: string;
  /** Another name that `:sort` accepts. */
  readonly alias?: string | undefined;
  readonly title: string;
  readonly align: 'left' | 'right';
  /** Shown only in tables at least this wide. */
  readonly from?: number | undefined;
  /** A span is cheaper than an element, because an unchanged one is not rendered again. */
  cell(row: Row, width: number): Span | ReactElement;
  /** The sort key. Absent if the column is not sortable. */
  readonly sort?: ((row: Row) => number | string | undefined) | undefined;
}

export interface TableProps<Row> {
  readonly columns: readonly Column<Row>[];
  /** Only the visible rows. */
  readonly rows: readonly Row[];
  readonly width: number;
  /** Where the rows are in a list that scrolls. */
  readonly window?: Window;
  /** Index in the whole list. */
  readonly selected?: number | undefined;
  readonly sort?: { readonly id: string; readonly reverse: boolean } | undefined;
  /** The one-character state marker before the row. */
  readonly mark?: (row: Row) => Span;
  /** A colour for the whole row, overriding the cell colours. */
  readonly tint?: (row: Row) => Role | undefined;
}

/** The room for the selection's pointer and the marker. */
const MARGIN = 3;

/** A row of titles above the rows, with a scrollbar. Columns that do not fit are dropped. */
export function Table<Row>(props: TableProps<Row>): ReactNode {
  const { rows, width, selected, sort, mark, tint } = props;
  const { window = { top: 0, visible: rows.length, total: rows.length } } = props;
  const { descending, ascending } = useGlyphs();
  const inner = width - MARGIN - 1;
  const candidates = props.columns
    .filter((column) => inner >= (column.from ?? 0) || column.id === sort?.id)
    .map((column) => withRoomForArrow(column, column.id === sort?.id));
  const { widths, gap } = fit(candidates, inner);
  const columns = candidates
    .map((column, at) => ({ column, size: { width: widths[at]!, align: column.align } }))
    .filter(({ size }) => size.width > 0);
  const titleOf = ({ id, title }: Column<Row>): Span =>
    id === sort?.id
      ? { text: title + (sort.reverse ? descending : ascending), role: 'accent' }
      : { text: title, role: 'dim' };
  return (
    <Box flexShrink={0} height={1 + window.visible}>
      <Stack width={width - 1}>
        <TableRow gap={gap} width={width - 1}>
          {columns.map(({ column, size }) => (
            <Cell key={column.id} {...size} {...titleOf(column)} />
          ))}
        </TableRow>
        {rows.map((row, at) => (
          <TableRow
            key={at}
            gap={gap}
            width={width - 1}
            isSelected={window.top + at === selected}
            mark={mark?.(row)}
            tint={tint?.(row)}
          >
            {columns.map(({ column, size }) => {
              const content = column.cell(row, size.width);
              return isValidElement(content) ? (
                <Box key={column.id} width={size.width} flexShrink={0}>
                  {content}
                </Box>
              ) : (
                <Cell key={column.id} {...size} {...content} />
              );
            })}
          </TableRow>
        ))}
      </Stack>
      {window.total > window.visible && <Scrollbar {...window} />}
    </Box>
  );
}

interface TableRowProps {
  readonly gap: number;
  readonly width: number;
  readonly isSelected?: boolean;
  readonly mark?: Span | undefined;
  readonly tint?: Role | undefined;
  readonly children: ReactNode;
}

function TableRow({ gap, width, isSelected = false, mark, tint, children }: TableRowProps) {
  const outer = useContext(Tint);
  const marker = (isSelected ? '>' : ' ') + (mark?.text ?? '');
  return (
    <Tint value={outer ?? (isSelected ? 'sel' : tint)}>
      <Box height={1} flexShrink={0} columnGap={gap}>
        {isSelected && (
          // Only text can be inverse, so blanks behind the cells fill the gaps.
          <Box position="absolute" aria-hidden>
            <Text>{' '.repeat(width)}</Text>
          </Box>
        )}
        <Box width={MARGIN} marginRight={-gap} flexShrink={0}>
          <Word text={marker.trimEnd()} role={mark?.role} />
        </Box>
        {children}
      </Box>
    </Tint>
  );
}

type CellProps = Span & Pick<Column<unknown>, 'align'> & { readonly width: number };

const Cell = memo(({ text, ...field }: CellProps): ReactNode => {
  return <Field {...field}>{text}</Field>;
});

const Scrollbar = memo((window: Window): ReactNode => {
  return (
    <Stack marginTop={1} aria-hidden>
      {scrollbar(window, useGlyphs()).map((text, at) => (
        <Word key={at} role="dim" text={text} />
      ))}
    </Stack>
  );
});

/**
 * Reserves room for the sort arrow so that sorting does not shift the layout. The sorted column is
 * never dropped.
 */
function withRoomForArrow<Row>(column: Column<Row>, orders: boolean): Column<Row> {
  if (column.sort === undefined) return column;
  const smallest = textWidth(column.title) + 1;
  const min = Math.max(column.min, smallest);
  const max = Math.max(column.max, smallest);
  return { ...column, min, max, drop: orders ? 0 : column.drop };
}

/** Sorts rows stably by a column, with unknown values last. */
export function sortRows<Row>(
  rows: readonly Row[],
  column: Column<Row> | undefined,
  reverse: boolean,
): readonly Row[] {
  const by = column?.sort;
  if (by === undefined) return reverse ? [...rows].reverse() : rows;
  const keyed = rows.map((row) => ({ row, key: by(row) }));
  keyed.sort((a, b) => {
    if (a.key === undefined || b.key === undefined) {
      return Number(a.key === undefined) - Number(b.key === undefined);
    }
    return compare(a.key, b.key) * (reverse ? -1 : 1);
  });
  return keyed.map(({ row }) => row);
}

const collator = new Intl.Collator('en', { numeric: true });

/** Compares numbers by value and strings in natural order, so n2 comes before n10. */
function compare(a: number | string, b: number | string): number {
  return typeof a === 'number' && typeof b === 'number'
    ? a - b
    : collator.compare(String(a), String(b));
}
