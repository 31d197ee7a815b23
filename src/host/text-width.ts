import { stripVTControlCharacters } from 'node:util';
import stringWidth from 'string-width';

/** Characters known to be one cell wide: Latin letters, and our own punctuation, arrows and boxes. */
const NARROW = /^[\x20-\x7e·\u00c0-\u024f…←-↓─-▟▲▼]*$/;
const MAX_CACHED_WIDTHS = 4096;
/**
 * Characters that join the one before, but get their own cell in a terminal: spacing vowel signs, and
 * the later consonants of a conjunct.
 */
const JOINING =
  /(?![\u302e\u302f])[\p{Mc}\u0d4e\u0e33\u0eb3\uff9e\uff9f]|(?=\p{L})(?<=\p{M}\u200d?)[\u0900-\u109f\u1780-\u1bff\ua980-\uabff]/gu;
/** The start of the private planes, whose characters take one cell and join nothing. */
const STAND_INS = 0xf0000;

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

/** Replaces the joining characters with stand-ins, so that libraries count cells as a terminal does. */
export function splitCells(text: string): string {
  if (NARROW.test(text)) return text;
  return text.replace(JOINING, (one) =>
    String.fromCodePoint((one.codePointAt(0) ?? 0) + STAND_INS),
  );
}

/** Reverses `splitCells`. */
export function joinCells(text: string): string {
  return text.replace(/[\u{f0000}-\u{10ffff}]/gu, (one) =>
    String.fromCodePoint((one.codePointAt(0) ?? 0) - STAND_INS),
  );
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
  for (const { segment } of segmenter.segment(text)) yield segment;
}

function cellsOf(character: string): number {
  let cells = cachedWidths.get(character);
  if (cells === undefined) {
    if (cachedWidths.size === MAX_CACHED_WIDTHS) cachedWidths.clear();
    cells = stringWidth(splitCells(character));
    cachedWidths.set(character, cells);
  }
  return cells;
}
