import { clipText } from '../../host/text-width.js';
import { lineWidth, span, type Line, type Span } from './span.js';

/** Wraps text to `width` cells, breaking at spaces where possible. */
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

/** Wraps text after a label, with a hanging indent. */
export function wrapped(label: Line, { text, role }: Span, width: number): readonly Line[] {
  const indent = lineWidth(label);
  const [first = '', ...rest] = wrap(text, width - indent);
  return [
    [...label, span(first, role)],
    ...rest.map((row) => [span(' '.repeat(indent) + row, role)]),
  ];
}

/** Gives each item a row, and the spare rows to the first items that need more. Marks each cut. */
export function shareRows(items: readonly (readonly Line[])[], rows: number, cut: string): Line[] {
  let spare = Math.max(0, rows - items.length);
  return items.slice(0, rows).flatMap((lines) => {
    const kept = lines.slice(0, 1 + spare);
    spare -= kept.length - 1;
    return kept.length === lines.length ? kept : kept.with(-1, [...(kept.at(-1) ?? []), span(cut)]);
  });
}
