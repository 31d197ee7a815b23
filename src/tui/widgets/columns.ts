import { textWidth } from '../../host/text-width.js';
import {
  formatCount,
  formatElapsed,
  formatLatency,
  formatShare,
  UNKNOWN,
} from '../../stdx/figures.js';
import type { Figure } from '../../wording/figure-columns.js';
import { formatRate } from '../text/format.js';
import { clean, span, type Span } from '../text/span.js';
import type { Column } from './Table.js';

/** The width to which a column of long texts may shrink. */
const MIN_TEXT_CELLS = 16;

interface Bounds {
  readonly min: number;
  readonly max: number;
}

interface Texts<Row> {
  /** The title is this in capitals. */
  readonly id: string;
  /** By default, the column is never dropped. */
  readonly drop?: number;
  readonly text: (row: Row) => string;
}

interface Figures<Row> extends Omit<Texts<Row>, 'text'> {
  readonly title?: string;
  readonly width?: number;
  readonly value: (row: Row) => number | undefined;
  readonly show: (value: number) => string;
}

/** Width of the rows' widest text, clamped to `bounds`. */
export function widest<Row>(
  rows: readonly Row[],
  text: (row: Row) => string,
  bounds: Bounds,
): number {
  let width = bounds.min;
  for (const row of rows) width = Math.max(width, textWidth(text(row)));
  return Math.min(width, bounds.max);
}

/** Returns a column that is neither sorted nor dropped. */
export function plainColumn<Row>(
  title: string,
  [min, max]: readonly [min: number, max: number],
  cell: Column<Row>['cell'],
): Column<Row> {
  return { id: title.toLowerCase(), title, align: 'left', min, max, drop: 0, cell };
}

/** Returns a sortable column of texts. */
export function textColumn<Row>({
  id,
  min,
  max,
  drop = 0,
  text,
}: Texts<Row> & Bounds): Column<Row> {
  const cell = (row: Row): Span => span(text(row));
  return { id, title: id.toUpperCase(), align: 'left', min, max, drop, cell, sort: text };
}

/** Returns a column as wide as its widest name, within the bounds. */
export function nameColumn<Row>(
  rows: readonly Row[],
  { min = 4, max = 16, ...names }: Texts<Row> & Partial<Bounds>,
): Column<Row> {
  const width = widest(rows, names.text, { min, max });
  return textColumn({ min: width, max: width, ...names });
}

/** Returns a column as wide as its widest text up to `max`, which shrinks on a narrow screen. */
export function longTextColumn<Row>(
  rows: readonly Row[],
  { max, ...texts }: Texts<Row> & Pick<Bounds, 'max'>,
): Column<Row> {
  const width = widest(rows, (row) => clean(texts.text(row)), { min: texts.id.length, max });
  return textColumn({ min: Math.min(width, MIN_TEXT_CELLS), max: width, ...texts });
}

/** Returns a column of figures, by default of up to six characters. */
export function figureColumn<Row>(figures: Figures<Row>): Column<Row> {
  const { id, title = id.toUpperCase(), drop = 0, value, show } = figures;
  const width = figures.width ?? Math.max(6, title.length);
  const cell = (row: Row): Span => {
    const figure = value(row);
    return figure === undefined ? span(UNKNOWN, 'dim') : span(show(figure));
  };
  return { id, title, align: 'right', min: width, max: width, drop, cell, sort: value };
}

const FORMATS = {
  count: formatCount,
  rate: formatRate,
  latency: formatLatency,
  share: formatShare,
  duration: formatElapsed,
};

/** Returns the column for a figure that the CLI shows too. */
export function sharedColumn<Row>([id, title, unit, drop, value]: Figure<Row>): Column<Row> {
  return figureColumn({ id, title: title.replace(/\/s$/, ''), drop, value, show: FORMATS[unit] });
}
