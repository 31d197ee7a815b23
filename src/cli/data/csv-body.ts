import type { CsvLayout, CsvOptions } from './csv-layout.js';
import { filledCells, type Dialect } from './csv-splitter.js';
import { Doubt, invalidInput } from './file-errors.js';
import type { Input } from './input.js';
import type { Row } from './rows.js';

const TOTALS = /^(?:(?:grand |sub)?total[es]?|totaal|sum|suma|summe|gesamt(?:summe)?) ?:?$/i;
const NUMERIC = /^\s*[+-]?\d[\d.,]*\s*$/;
/** The line that SQL shells and Markdown draw below a header. */
const RULE = /^\s*:?[-=]{2,}:?\s*$/;
const KEEP = 'pass --keep-headers if it is data';

export interface BodyOptions extends CsvOptions {
  /** Treat a last row that is labelled as a total like any other. */
  readonly keepTotals?: boolean | undefined;
  /** Treat rows that look like a header like any other. */
  readonly keepHeaders?: boolean | undefined;
}

/** What is known about a table before its rows are read. */
interface Heading {
  readonly layout: CsvLayout;
  readonly hasHeader: boolean;
  /** The cells of the header, or else the given names. */
  readonly titles: readonly string[];
  /** The position of the first key column, or -1. */
  readonly keyIndex: number;
  /** kv wrote the file, so its quotes and escapes are known. */
  readonly isOwn: boolean;
}

/** Drops the header and empty rows, and marks the rows that are not data or are in doubt. */
export class CsvBody {
  emptyRows = 0;
  readonly #input: Input;
  readonly #heading: Heading;
  readonly #options: BodyOptions;
  readonly #titles: readonly string[];
  readonly #folded: readonly string[];
  #isFirst = true;
  /** A row has shown that the file's backslashes are ordinary text. */
  #isLiteral: boolean;

  constructor(input: Input, heading: Heading, options: BodyOptions) {
    this.#input = input;
    this.#heading = heading;
    this.#options = options;
    this.#titles = heading.titles.map(asTitle);
    this.#folded = this.#titles.map((title) => title.toLowerCase());
    this.#isLiteral = heading.layout.rows.some(hasLiteralBackslash);
  }

  async *of(source: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
    const { hasHeader, layout, isOwn } = this.#heading;
    const { keepTotals, keepHeaders } = this.#options;
    /** A row that is labelled as a total. It is data if another row follows. */
    let held: Row | undefined;
    for await (const chunk of source) {
      const rows: Row[] = [];
      for (const read of chunk) {
        if (hasHeader && read.line === layout.first.line) continue;
        const label = read.cells?.find((cell) => cell.trim() !== '');
        if (label === undefined) {
          this.emptyRows += 1;
          continue;
        }
        const problem = keepHeaders === true ? undefined : this.#headerProblem(read);
        const doubt = isOwn || problem !== undefined ? undefined : this.#doubtAbout(read);
        const row = (doubt ?? problem) === undefined ? read : { doubt, problem, ...read };
        this.#isFirst = false;
        if (held !== undefined) rows.push(held);
        held = keepTotals !== true && TOTALS.test(label.trim()) ? row : undefined;
        if (held === undefined) rows.push(row);
      }
      yield rows;
    }
    const problem = 'the last row looks like a total: pass --keep-totals if it is data';
    if (held !== undefined) yield [{ problem, ...held }];
  }

  /** Says why a row is no data. @throws KvError at a different header */
  #headerProblem(row: Row): string | undefined {
    const { cells = [], line } = row;
    const { hasHeader, keyIndex, isOwn } = this.#heading;
    const isTitle = (i: number): boolean =>
      this.#folded[i] === asTitle(cells[i] ?? '').toLowerCase();
    const isRepeat = this.#titles.every((_, i) => isTitle(i));
    const namesKey = !isOwn && keyIndex >= 0 && isTitle(keyIndex);
    if (this.#isFirst && !hasHeader) {
      const advice = `pass --header-line ${line} to skip it`;
      if (isRepeat || (namesKey && !cells.some((cell) => NUMERIC.test(cell))))
        return `the row looks like a header: ${advice}, or --keep-headers if it is data`;
      return undefined;
    }
    if (isRepeat && filledCells(row) > 1) return `the row repeats the header: ${KEEP}`;
    if (this.#isFirst && cells.length > 1 && cells.every((cell) => RULE.test(cell)))
      return `the row only underlines the header: ${KEEP}`;
    if (hasHeader && this.#isOtherHeader(row))
      throw invalidInput(
        `${this.#input.name}, line ${line}: a second header has other columns: split the file there, or ${KEEP}`,
      );
    return namesKey ? `the key is the name of its column, as in a header: ${KEEP}` : undefined;
  }

  /** The rows below another header would get the wrong names. */
  #isOtherHeader({ cells = [] }: Row): boolean {
    const titles = this.#titles;
    const first = titles.find((title) => title !== '');
    if (first === undefined || !cells.some((cell) => cell.includes(first))) return false;
    const names = new Set(cells.map(asTitle));
    const shared = titles.filter((title) => /\p{L}/u.test(title) && names.has(title)).length;
    return names.has(first) && shared >= 2 && 2 * shared > titles.length;
  }

  /** Says how else a row's place, backslashes or quotes can be read. */
  #doubtAbout(row: Row): Doubt | undefined {
    const { line, text } = row;
    const { hasHeader, layout } = this.#heading;
    const { dialect } = layout;
    const { keepHeaders, escape, quote } = this.#options;
    if (this.#isFirst && !hasHeader && keepHeaders !== true && isAboveNumbers(layout.rows))
      return new Doubt(
        `the row may be a header: pass --header-line ${line} to skip it, or --keep-headers if it is data`,
        { headerLine: line },
      );
    if (escape === undefined && !this.#isLiteral && text.includes('\\')) {
      this.#isLiteral = hasLiteralBackslash(row);
      if (seemsEscaped(row, dialect, this.#titles.length))
        return new Doubt(
          'the backslashes may be escapes: pass --escape backslash if they are, --escape twice for cqlsh, or --escape none to keep them',
          { escape: 'none' },
        );
    }
    const problem = quote === undefined ? this.#quoteProblem(row) : undefined;
    return problem === undefined ? undefined : new Doubt(problem, { quote: dialect.quote });
  }

  #quoteProblem({ text, cells = [] }: Row): string | undefined {
    const { hasHeader, layout } = this.#heading;
    const { dialect, first } = layout;
    if (!text.includes(dialect.quote))
      return text.includes("'") && cells.some(isSingleQuoted)
        ? 'a field is in single quotes: pass --quote single to remove them, or --quote double to keep them'
        : undefined;
    const keep = `--quote ${dialect.quote === '"' ? 'double' : 'single'}`;
    if (joinsRows(text, dialect.separator, this.#titles.length))
      return `a quote joins several lines that look like whole rows: pass --quote none if they are, or ${keep}`;
    // Most programs that write TSV never quote, and the others quote the header or only if needed.
    const isQuoting = hasHeader && first.text.includes('"');
    if (dialect.separator === '\t' && !isQuoting && /(?:^|\t)"[^"\t\r\n,;]+"(?:\t|$)/.test(text))
      return `a field is in quotes: pass --quote none to keep them, or ${keep} to remove them`;
    return undefined;
  }
}

/** The byte order mark of an appended file hides the quotes of its first cell from the parser. */
function asTitle(cell: string): string {
  return cell.replace(/^\uFEFF"(.*)"$/, '$1').trim();
}

function isSingleQuoted(cell: string): boolean {
  return cell.length > 2 && cell.startsWith("'") && cell.endsWith("'");
}

/** Whether the first row has no number, but stands above a column of numbers. */
function isAboveNumbers([first, ...others]: readonly Row[]): boolean {
  const { cells = [] } = first ?? {};
  if (others.length === 0 || cells.some((cell) => NUMERIC.test(cell))) return false;
  return cells.some(
    (cell, i) => cell.trim() !== '' && others.every((row) => NUMERIC.test(row.cells?.[i] ?? '')),
  );
}

/** Whether a row has several lines, each of which has the table's width if quotes are text. */
function joinsRows(text: string, separator: string, width: number): boolean {
  let lines = 0;
  for (const [line] of text.matchAll(/[^\r\n]+/g)) {
    if (line.split(separator, width + 1).length !== width) return false;
    lines += 1;
  }
  return lines > 1;
}

/** Whether a row has a backslash before a letter that no program escapes, as in `CORP\ada`. */
function hasLiteralBackslash({ text }: Row): boolean {
  return text.matchAll(/\\([^])/gu).some(([, next = '']) => /(?![bfnrtuvxNZ])\p{L}/u.test(next));
}

/**
 * Standard CSV has no escapes, so a row is in doubt only if each of its backslashes may begin one, it has
 * no doubled or stray quote, and one of these holds:
 * - A backslash stands before a quote or a separator, and the row is irregular without escapes.
 * - It has `\n` or the like, and is written as databases do: with tabs or bars, or with `\N` for null.
 * - It has no `\n` or the like, but a doubled backslash or one at its end.
 */
function seemsEscaped(row: Row, { separator, quote }: Dialect, width: number): boolean {
  const { text, cells = [] } = row;
  const has = { guard: false, letter: false, double: false };
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '\\') {
      const next = text[++at] ?? '\n';
      if ('nrt0x'.includes(next)) has.letter = true;
      else if ('\\\r\n'.includes(next)) has.double = true;
      else if (next === '"' || next === separator) has.guard = true;
      else if (next !== 'N') return false;
    } else if (text[at] === quote) {
      const isEdge = [text[at - 1], text[at + 1]].some((one) => (one ?? separator) === separator);
      if (!isEdge) return false;
    }
  }
  if (has.guard && (row.hasStrayQuote === true || cells.length !== width)) return true;
  return has.letter ? '\t|'.includes(separator) || cells.includes('\\N') : has.double;
}
