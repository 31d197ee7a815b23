import { formatDuration } from '../../stdx/duration.js';
import {
  formatCount,
  formatLatency,
  formatRate,
  formatShare,
  UNKNOWN,
} from '../../stdx/figures.js';
import type { Figure } from '../../wording/figure-columns.js';
import type { Column } from './table.js';

const FORMATS = {
  count: formatCount,
  rate: formatRate,
  latency: formatLatency,
  share: formatShare,
  duration: formatDuration,
};

/** Returns the column for a figure that the dashboard shows too. */
export function figureColumn<Row>([, title, unit, drop, value]: Figure<Row>): Column<Row> {
  const cell = (row: Row): string => {
    const figure = value(row);
    return figure === undefined ? UNKNOWN : FORMATS[unit](figure);
  };
  return { title, align: 'right', drop, cell };
}
