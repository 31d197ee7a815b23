import type { Glyphs } from '../../terminal/theme.js';
import { span, type Role, type Span } from '../../text/span.js';
import { largest, type Sample } from '../../widgets/Sparkline.js';

/** Yellow from the threshold, and red from twice that. */
export function phiRole(phi: Sample, suspectPhi: number): Role {
  if (phi === undefined || phi < suspectPhi) return 'ok';
  return phi < 2 * suspectPhi ? 'warn' : 'bad';
}

/** A row of a chart: its label on the axis, and a cell for each column. */
export interface Lane {
  readonly label: Span;
  readonly cells: readonly Span[];
}

interface ChartOptions {
  /** At least 3. */
  readonly rows: number;
  readonly suspectPhi: number;
  readonly glyphs: Glyphs;
}

/**
 * Plots phi as a line, top row first.
 *
 * The threshold is the middle row. The scale is linear below it. Above, it is logarithmic and ends
 * at the largest value, because the phi of a dead peer grows without limit.
 */
export function phiChart(
  phis: readonly Sample[],
  { rows, suspectPhi, glyphs }: ChartOptions,
): Lane[] {
  const middle = Math.floor((rows - 1) / 2);
  const top = Math.max(2 * suspectPhi, largest(phis));
  const rowOf = (phi: number): number =>
    phi < suspectPhi
      ? Math.floor((phi / suspectPhi) * middle)
      : middle +
        Math.round((Math.log(phi / suspectPhi) / Math.log(top / suspectPhi)) * (rows - 1 - middle));
  const heights = phis.map((phi) => (phi === undefined ? undefined : rowOf(phi)));
  const labelOf = (row: number): Span => {
    if (row === middle) return span(`suspect ${suspectPhi.toFixed(1)}`, 'warn');
    return span(row === rows - 1 ? `phi ${top.toFixed(1)}` : row === 0 ? '0' : '', 'dim');
  };
  return Array.from({ length: rows }, (_, row) => ({
    label: labelOf(row),
    cells: heights.map((to, at) => {
      const stroke = to !== undefined && strokeOf(row, [heights[at - 1] ?? to, to], glyphs);
      if (stroke !== false) return span(stroke, phiRole(phis[at], suspectPhi));
      return span(row === middle ? glyphs.dot : ' ', 'dim');
    }),
  })).reverse();
}

/** Returns the part in one row of a line that steps between two rows. */
function strokeOf(
  row: number,
  [from, to]: readonly [number, number],
  glyphs: Glyphs,
): string | false {
  if (row < Math.min(from, to) || row > Math.max(from, to)) return false;
  if (from === to) return glyphs.rule;
  if (row !== from && row !== to) return glyphs.track;
  return glyphs.corners[(to > from ? 0 : 2) + Number(row === to)]!;
}
