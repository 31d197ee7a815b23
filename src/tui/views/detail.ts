import type { Area } from '../layout.js';
import type { Line } from '../line.js';
import type { Theme } from '../theme.js';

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
