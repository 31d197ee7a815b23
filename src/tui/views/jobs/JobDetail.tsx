import type { Area } from '../../state/layout.js';
import { clean, span, type Line } from '../../text/span.js';
import type { Theme } from '../../terminal/theme.js';
import { shareRows, wrapped } from '../../text/wrap.js';

/** In a large cluster, a plan can wait for hundreds of nodes. */
const MAX_WARNING_ROWS = 3;

/** The space available for job details. */
export interface DetailRoom {
  readonly rows: number;
  readonly area: Area;
  readonly theme: Theme;
}

/** Job details, with the most important lines first and a suggested command last. */
export interface Detail {
  readonly facts: readonly Line[];
  /** Renders a table in at most `rows` lines, or nothing if it does not fit. */
  readonly table: (rows: number) => readonly Line[];
  /** Must be read-only, because the user may paste the line into a shell. */
  readonly command: string;
}

/** Wraps a job's obstacle, because its end usually says what to do. */
export function warningLines(
  text: string | undefined,
  role: 'warn' | 'bad',
  { area, theme }: DetailRoom,
): readonly Line[] {
  if (text === undefined) return [];
  const lines = wrapped([span(' ! ')], span(clean(text), role), area.width - 1);
  return shareRows([lines], MAX_WARNING_ROWS, theme.glyphs.cut);
}
