import { stripVTControlCharacters } from 'node:util';
import { screenText } from '../../../src/tui/screen/Screen.js';
import type { State } from '../../../src/tui/state/state.js';
import { makeTheme, type Theme } from '../../../src/tui/terminal/theme.js';

/** The themes of the golden frames. */
export const THEMES = {
  colour: makeTheme({ color: true, ascii: false }),
  mono: makeTheme({ color: false, ascii: false }),
  ascii: makeTheme({ color: false, ascii: true }),
} as const;

/** Each theme is shown at one size: the minimum, the standard or a large one. */
export const LOOKS = [
  [60, 15, 'ascii'],
  [80, 24, 'colour'],
  [120, 40, 'mono'],
] as const;

let last: { readonly state: State; readonly theme: Theme; readonly lines: string[] } | undefined;

/** Renders the screen with Ink, and returns its rows with their styles. */
export function frame(state: State, theme: Theme): readonly string[] {
  if (last?.state !== state || last.theme !== theme)
    last = { state, theme, lines: screenText(state, theme).split('\n') };
  return last.lines;
}

export function plain(line: string): string {
  return stripVTControlCharacters(line).trimEnd();
}

/** Formats a frame as a golden file. */
export function snapshot(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`;
}
