import { stripVTControlCharacters } from 'node:util';
import stringWidth from 'string-width';

/** Characters known to be one cell wide: Latin letters, and our own punctuation, arrows and boxes. */
const NARROW = /^[\x20-\x7e·\u00c0-\u024f…←-↓─-▟▲▼]*$/;
/** On Node.js 20, segmenting takes quadratic time, so long text is split in windows of this length. */
const WINDOW_LENGTH = 256;
const MAX_CACHED_WIDTHS = 4096;

/** Created on first use, because it slows the start of a command. */
let segmenter: Intl.Segmenter | undefined;
/** The library takes microseconds for each character. */
const cachedWidths = new Map<string, number>();

/** Returns the width of text in terminal cells, ignoring colour codes. */
export function textWidth(text: string): number {
  const shown = text.includes('\x1b') ? stripVTControlCharacters(text) : text;
  if (NARROW.test(shown)) return shown.length;
  let cells = 0;
  for (const character of charactersOf(shown)) cells += cellsOf(character);
  return cells;
}

/** Truncates uncoloured text to `width` cells, ending it with `cut` if it was too long. */
export function clipText(text: string, width: number, cut = '…'): string {
  if (fittingStart(text, width) === text) return text;
  return fittingStart(text, width - textWidth(cut)) + fittingStart(cut, width);
}

/** Pads text with spaces to `width` cells. Longer text is unchanged. */
export function padText(text: string, width: number, align: 'left' | 'right' = 'left'): string {
  const blanks = ' '.repeat(Math.max(0, width - textWidth(text)));
  return align === 'left' ? text + blanks : blanks + text;
}

/** Word-wraps text to `width` cells. A longer word gets its own line. */
export function wrapText(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (line !== '' && textWidth(longer) > width) {
      lines.push(line);
      line = word;
    } else {
      line = longer;
    }
  }
  return [...lines, line];
}

/** Returns the longest start of the text that fits into `width` cells. */
function fittingStart(text: string, width: number): string {
  if (NARROW.test(text)) return text.slice(0, Math.max(0, width));
  let length = 0;
  let cells = 0;
  for (const character of charactersOf(text)) {
    cells += cellsOf(character);
    if (cells > width) break;
    length += character.length;
  }
  return text.slice(0, length);
}

/** Yields the characters that a reader sees. A flag, for example, is two code points. */
function* charactersOf(text: string): Generator<string> {
  segmenter ??= new Intl.Segmenter();
  for (let at = 0; at < text.length;) {
    const splitsPair = (text.codePointAt(at + WINDOW_LENGTH - 1) ?? 0) > 0xffff;
    const end = at + WINDOW_LENGTH + (splitsPair ? 1 : 0);
    const characters = Array.from(segmenter.segment(text.slice(at, end)), (one) => one.segment);
    // The last one may continue in the next window.
    if (end < text.length && characters.length > 1) characters.pop();
    for (const character of characters) {
      at += character.length;
      yield character;
    }
  }
}

function cellsOf(character: string): number {
  let cells = cachedWidths.get(character);
  if (cells === undefined) {
    if (cachedWidths.size === MAX_CACHED_WIDTHS) cachedWidths.clear();
    cells = stringWidth(character);
    cachedWidths.set(character, cells);
  }
  return cells;
}
