import { clipText } from '../../host/text-width.js';

/**
 * Breaks text into rows of `width` cells, at spaces where possible. Use it where rows must be
 * counted or cut before they are rendered; Ink wraps all other text.
 */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let rest = text;
  while (rest !== '' && width > 0) {
    // Measuring all the rest for each line would take quadratic time.
    const fitting = clipText(rest.slice(0, 16 * width), width, '');
    const blank = fitting.length < rest.length ? fitting.lastIndexOf(' ') : -1;
    const line = blank > width / 2 ? fitting.slice(0, blank) : fitting;
    if (line === '') break;
    lines.push(line);
    rest = rest.slice(line.length).trimStart();
  }
  return lines;
}

/** Gives each item a row, and the spare rows to the first items that need more. */
export function shareRows(needs: readonly number[], rows: number): readonly number[] {
  let spare = Math.max(0, rows - needs.length);
  return needs.slice(0, rows).map((need) => {
    const extra = Math.min(spare, Math.max(0, need - 1));
    spare -= extra;
    return 1 + extra;
  });
}
