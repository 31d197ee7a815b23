import { textWidth } from '../../host/text-width.js';
import { advised } from '../errors/advice.js';
import type { RenderOptions } from './render-options.js';
import { cleanText } from './show-key.js';

/** Wraps parts to the given width without splitting any part. */
export function flow(parts: readonly string[], width: number, gap = '   '): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const part of parts) {
    if (part === '') continue;
    const longer = line === '' ? part : line + gap + part;
    if (line !== '' && textWidth(longer) > width) {
      lines.push(line);
      line = part;
    } else {
      line = longer;
    }
  }
  return line === '' ? lines : [...lines, line];
}

/** Joins lines into newline-terminated output. */
export function document(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}

/** Lists suggested commands, one per line for pasting, and then any flags to add. */
export function adviceLines(
  commands: readonly string[],
  { advise }: Pick<RenderOptions, 'advise'>,
): readonly string[] {
  const all = advised([...new Set(commands)], advise).map(cleanText);
  const labelled = (label: string, isFlag: boolean): readonly string[] =>
    all
      .filter((one) => one.startsWith('-') === isFlag)
      .map((one, at) => `${at === 0 ? label : '    '} ${one}`);
  return [...labelled('try:', false), ...labelled('add:', true)];
}

/** Formats a time in UTC, rounded down to the second. */
export function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}
