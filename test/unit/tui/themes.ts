import type { Line } from '../../../src/tui/text/span.js';
import { makeTheme } from '../../../src/tui/terminal/theme.js';

/** The themes of the golden frames. */
export const THEMES = {
  colour: makeTheme({ color: true, ascii: false }),
  mono: makeTheme({ color: false, ascii: false }),
  ascii: makeTheme({ color: false, ascii: true }),
} as const;
/** The minimum size, the standard size and a large size. */
export const SIZES = [
  [60, 15],
  [80, 24],
  [120, 40],
] as const;

/** Formats a frame as a golden file. Trims trailing spaces, as an editor would. */
export function snapshot(lines: readonly Line[], options: keyof typeof THEMES): string {
  const painted = lines.map((line) => THEMES[options].paint(line));
  return `${painted.map((line) => line.trimEnd()).join('\n')}\n`;
}
