import { stringify } from 'csv-stringify/sync';
import { countOf } from '../../stdx/wording.js';
import { converter, DATE, NUMBER, spellingNote, type TypeOptions } from './cell-types.js';
import { detectLayout, REASON_COLUMN, type CsvOptions } from './csv-layout.js';
import { csvSplitter, filledCells, type Dialect } from './csv-splitter.js';
import { invalidInput, quoted, RowError } from './file-errors.js';
import { guardFormula, unguardFormula } from './formula-guard.js';
import type { Input } from './input.js';
import { requireColumn } from './key-template.js';
import { splitRows, type Fields, type Row } from './rows.js';
import { readSample, type Table } from './table.js';

const TOTALS = /^(?:(?:grand |sub)?total[es]?|totaal|sum|suma|summe|gesamt(?:summe)?) ?:?$/i;

export interface CsvTableOptions extends CsvOptions, TypeOptions {
  /** Treat a last row that is labelled as a total like any other. */
  readonly keepTotals?: boolean | undefined;
}

/** Opens a CSV or TSV file whose header should have the `wanted` columns. @throws KvError */
export async function openCsv(
  input: Input,
  given: CsvTableOptions,
  wanted: readonly string[],
): Promise<Table> {
  const head = await input.peek();
  // A file of rejected rows has its own header, but is imported with the flags of the original.
  const skip = head.subarray(0, REASON_COLUMN.length + 1).includes(REASON_COLUMN) ? 1 : 0;
  const options = skip === 0 ? given : { ...given, headerLine: 1, columns: undefined };
  const found = detectLayout(head, options, wanted);
  if (found === undefined)
    throw invalidInput(
      `${input.name}, line ${options.headerLine ?? 1}: no header was found: check its quotes, or pass its line as --header-line`,
    );
  const { dialect, first, skipBytes } = found;
  const header = options.columns === undefined ? first : undefined;
  const titles = options.columns ?? (skip === 0 ? first : original(first)).cells ?? [];
  const columns = columnNames(titles, `${input.name}, line ${first.line}`);
  const isExport = columns.includes('key') && columns.includes('valueEncoding');
  const body = new Body(
    { name: input.name, header },
    skip,
    isExport || options.keepTotals === true,
  );
  const { sample, rows } = await readSample(
    body.of(splitRows(input, csvSplitter(dialect, first.line), skipBytes)),
  );
  // Rejected rows are no evidence of the usual width.
  const widthMax = Math.max(titles.length, skip === 0 ? found.width : 0);
  const { notes, fieldsOf } = cellReader({ columns, widthMax, isExport }, sample, options);
  const { separator, quote } = dialect;
  const format = separator === '\t' ? 'tsv' : 'csv';
  const padded = Array.from({ length: widthMax }, (_, i) => columns[i] ?? '');
  return {
    layout: { format, separator, quote, headerLine: header?.line, columns, notes },
    rows,
    emptyRows: () => body.emptyRows,
    fieldsOf,
    // The byte order mark tells a spreadsheet that this is UTF-8, and overrides --encoding.
    rejectedHeader: `\uFEFF${csvLine([REASON_COLUMN, ...padded], dialect)}`,
    rejectedText: (row, reason) =>
      csvLine([`line ${row.line}: ${reason}`, ...(row.cells ?? [])], dialect),
  };
}

/** Returns a rejected row as it was in the input: without its reason and formula guards. */
function original(row: Row): Row {
  return { ...row, cells: (row.cells ?? []).slice(1).map(unguardFormula) };
}

/** Formats a rejected row for a spreadsheet, in which negative numbers should stay numbers. */
function csvLine(texts: readonly string[], { separator, quote }: Dialect): string {
  const cells = texts.map((text) => (/^-\d[\d.,]*$/.test(text) ? text : guardFormula(text)));
  if (quote === '')
    return `${cells.map((cell) => cell.replaceAll(separator, ' ')).join(separator)}\n`;
  // Single quotes are detected only if they surround the names in the header.
  const style = { quote, escape: quote, quoted: quote === "'", quoted_match: /[\r,;\t]/ };
  return stringify([cells], { delimiter: separator, ...style });
}

/** Trims the names and numbers the missing ones. Separators at the end of a header name nothing. */
function columnNames(titles: readonly string[], where: string): readonly string[] {
  const trimmed = titles.map((title) => title.trim());
  const names = trimmed
    .slice(0, trimmed.findLastIndex((title) => title !== '') + 1)
    .map((title, i) => title || `column${i + 1}`);
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name))
      throw invalidInput(`${where}: two columns are named ${quoted(name)}: rename one`);
    seen.add(name);
  }
  return names;
}

/** Drops the header and empty rows, and marks rows that are not data. */
class Body {
  emptyRows = 0;
  readonly #header: Row | undefined;
  readonly #name: string;
  readonly #titles: readonly string[];
  readonly #skip: number;
  readonly #keepsTotals: boolean;

  constructor(file: { name: string; header: Row | undefined }, skip: number, keepsTotals: boolean) {
    this.#name = file.name;
    this.#header = file.header;
    this.#titles = file.header?.cells?.slice(skip).map(asTitle) ?? [];
    this.#skip = skip;
    this.#keepsTotals = keepsTotals;
  }

  async *of(source: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
    /** A row that is labelled as a total. It is data if another row follows. */
    let held: Row | undefined;
    for await (const chunk of source) {
      const rows: Row[] = [];
      for (const whole of chunk) {
        if (whole.line === this.#header?.line) continue;
        const row = this.#checked(whole);
        const label = row.cells?.find((cell) => cell.trim() !== '');
        if (label === undefined) {
          this.emptyRows += 1;
          continue;
        }
        if (held !== undefined) rows.push(held);
        held = !this.#keepsTotals && TOTALS.test(label.trim()) ? row : undefined;
        if (held === undefined) rows.push(row);
      }
      yield rows;
    }
    const problem = 'the last row looks like a total: pass --keep-totals if it is data';
    if (held !== undefined) yield [{ problem, ...held }];
  }

  /** @throws KvError at a different header, because the rows below it would get the wrong names */
  #checked(whole: Row): Row {
    const row = this.#skip === 0 ? whole : original(whole);
    const titles = this.#titles;
    const first = titles.find((title) => title !== '');
    if (first === undefined || !row.cells?.some((cell) => cell.includes(first))) return row;
    if (filledCells(row) < 2) return row;
    const cells = row.cells.map(asTitle);
    if (titles.every((title, i) => title === (cells[i] ?? '')))
      return { problem: 'the row repeats the header', ...row };
    const names = new Set(cells);
    const shared = titles.filter((title) => /\p{L}/u.test(title) && names.has(title)).length;
    if (!names.has(first) || shared < 2 || 2 * shared <= titles.length) return row;
    throw invalidInput(
      `${this.#name}, line ${row.line}: a second header has other columns: split the file there`,
    );
  }
}

/** The byte order mark of an appended file hides the quotes of its first cell from the parser. */
function asTitle(cell: string): string {
  return cell.replace(/^\uFEFF"(.*)"$/, '$1').trim();
}

interface Shape {
  readonly columns: readonly string[];
  /** Rows may end in empty fields up to this width. More suggest an unquoted separator. */
  readonly widthMax: number;
  /** The file has the columns of `kv export`, so its cells are guarded against formulas. */
  readonly isExport: boolean;
}

function cellReader(
  { columns, widthMax, isExport }: Shape,
  sample: readonly Row[],
  options: TypeOptions,
): { readonly notes: readonly string[]; readonly fieldsOf: (row: Row) => Fields } {
  const numbers = (options.numbers ?? []).map((name) => requireColumn('--number', name, columns));
  const dates = (options.dates ?? []).map((name) => requireColumn('--date', name, columns));
  const fits = ({ cells = [] }: Row): boolean =>
    cells.length >= columns.length &&
    cells.length <= widthMax &&
    cells.every((cell, i) => i < columns.length || cell.trim() === '');
  const regular = sample.filter(fits);
  const notes: string[] = [];
  const converters = columns.map((name, i) => {
    if (isExport) return unguardFormula;
    const column = { name, sample: regular.map(({ cells }) => cells?.[i] ?? '') };
    if (numbers.includes(name)) return converter(NUMBER, column, options.decimal);
    if (dates.includes(name)) return converter(DATE, column, options.dateOrder);
    const note = spellingNote(name, column.sample);
    if (note !== undefined) notes.push(note);
    return (cell: string) => cell;
  });
  // Members are joined as text. An object would reorder numeric names and lose `__proto__`.
  const members = columns.map((name, i) => {
    const label = `${i === 0 ? '' : ','}${JSON.stringify(name)}:`;
    if (!isExport && numbers.includes(name)) return (cell: string) => label + (cell || 'null');
    return (cell: string) => label + JSON.stringify(cell);
  });
  const fieldsOf = (row: Row): Fields => {
    const { cells = [], problem } = row;
    if (problem !== undefined) throw new RowError(problem);
    if (!fits(row))
      throw new RowError(`the row has ${countOf(cells.length, 'field')}, not ${columns.length}`);
    const values = converters.map((convert, i) => convert(cells[i]!));
    return {
      names: columns,
      text: (name) => values[columns.indexOf(name)],
      isNested: () => false,
      json: () => `${values.reduce((json, cell, i) => json + members[i]!(cell), '{')}}`,
    };
  };
  return { notes, fieldsOf };
}
