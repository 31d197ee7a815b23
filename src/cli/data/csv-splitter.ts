import { Parser } from 'csv-parse';
import { PendingText, type Row, type Splitter } from './rows.js';

/** How the fields of a table are written. */
export interface Dialect {
  readonly separator: string;
  /** The quote character, or empty if quotes are ordinary text. */
  readonly quote: string;
  /** Each separator is followed by a space that is not part of the field. */
  readonly isSpaced: boolean;
}

/** Splits CSV into rows, including empty ones. `line` is the number of the first line. */
export function csvSplitter({ separator, quote, isSpaced }: Dialect, line = 1): Splitter {
  const pending = new PendingText(line);
  const rows: Row[] = [];
  let problem: string | undefined;
  const parser = new Parser({
    delimiter: isSpaced ? [`${separator} `, separator] : separator,
    record_delimiter: ['\r\n', '\n', '\r'],
    quote: quote === '' ? false : quote,
    escape: quote === '' ? null : quote,
    relax_column_count: true,
    // Accepts inch marks, as in: pan 11"
    relax_quotes: true,
  });
  // The parser's position is that of a record only while it pushes it. `on_record` would copy the
  // position for every row, which takes longer than parsing the row.
  parser.push = (cells: string[] | null): boolean => {
    if (cells === null || problem !== undefined) return true;
    const { line: start, text } = pending.take(parser.info.bytes);
    if (quote !== '' && cells.some((cell) => isMisquoted(cell, text, quote)))
      problem = unclosed(start);
    else rows.push({ line: start, text, cells });
    return true;
  };
  // With these options, the parser's only error is a quote that is still open at the end.
  const done = (error?: Error | null): void => {
    if (error) problem ??= unclosed(pending.line);
  };
  const write = (chunk?: Buffer): string | undefined => {
    if (chunk === undefined) parser._flush(done);
    else parser._transform(chunk, 'utf8', done);
    return problem;
  };
  return { pending, rows, write };
}

/**
 * Detects a field whose closing quote is not at its end. The parser then keeps the opening quote.
 * That is right for `"Best" pan`, but not for a field that ran on to a quote in a later row.
 */
function isMisquoted(cell: string, row: string, quote: string): boolean {
  if (!cell.startsWith(quote)) return false;
  if (row.includes(quote + cell.replaceAll(quote, quote + quote) + quote)) return false;
  return /[\r\n]/.test(cell) || cell.includes(`\\${quote}`) || !row.includes(cell);
}

function unclosed(line: number): string {
  return `line ${line}: a quote is not closed: close it and double any quote inside, or pass --quote none`;
}

/** Counts the fields of a row that are not blank. */
export function filledCells({ cells = [] }: Row): number {
  return cells.reduce((count, cell) => (cell.trim() === '' ? count : count + 1), 0);
}
