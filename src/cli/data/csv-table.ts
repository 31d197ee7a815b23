import { badUsage } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { quoted } from '../../stdx/nearest.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { converter, DATE, NUMBER, spellingNote, type TypeOptions } from './cell-types.js';
import { findColumn, requireColumn } from './columns.js';
import { CsvBody, type BodyOptions } from './csv-body.js';
import { detectLayout, hasWidth } from './csv-layout.js';
import { CsvSplitter, usedWidth, type Dialect } from './csv-splitter.js';
import { Doubt, invalidInput, RowError } from './file-errors.js';
import { guardFormula, unguardFormula } from './formula-guard.js';
import type { Input } from './input.js';
import { STORED_FIELDS } from './records.js';
import { splitRows, type Fields, type Row } from './rows.js';
import { readSample, type Table } from './table.js';

/** The first column of a table of rejected rows. An import ignores it. */
const REASON_COLUMN = 'kv_rejected';
const REJECTED_TABLE = new RegExp(`^["']?${REASON_COLUMN}\\b`);

const INNER_ESCAPE = /\\(?:[\\nrt]|x[\da-f]{2})/g;

export interface CsvTableOptions extends BodyOptions, TypeOptions {}

/** Opens a CSV or TSV file whose header should have these columns, or else holds records. @throws KvError */
export async function openCsv(
  input: Input,
  given: CsvTableOptions,
  columnsWanted: readonly string[] | undefined,
): Promise<Table> {
  const wanted = columnsWanted ?? ['key'];
  // A file of rejected rows has its own header, but is imported with the flags of the original.
  const isRejected = REJECTED_TABLE.test(await input.peek());
  const options: CsvTableOptions = isRejected
    ? { ...given, headerLine: 1, columns: undefined }
    : given;
  const layout = await detectLayout(input, options, wanted);
  const { dialect, first } = layout;
  const hasHeader = options.columns === undefined || options.headerLine !== undefined;
  const header = hasHeader ? (isRejected ? original(first) : first) : undefined;
  const spelt = columnNames(header, options.columns, `${input.name}, line ${first.line}`);
  const names = columnsWanted === undefined ? { ...spelt, all: asRecordFields(spelt.all) } : spelt;
  const isExport = names.all.includes('key') && names.all.includes('valueEncoding');
  const titles = header?.cells ?? names.all;
  const keyIndex = names.all.indexOf(findColumn(wanted[0] ?? '', names.all) ?? '');
  const body = new CsvBody(
    input,
    { layout, hasHeader, titles, keyIndex, isOwn: isExport || isRejected },
    isExport ? { ...options, keepTotals: true } : options,
  );
  const split = splitRows(input, new CsvSplitter(dialect, first.line));
  const { sample, rows } = await readSample(body.of(isRejected ? originals(split) : split));
  // Rejected rows are no evidence of the usual width, or of a column without a name.
  const widthMax = Math.max(titles.length, isRejected ? 0 : layout.width);
  const all = isRejected ? names.all.slice(0, names.named) : names.all;
  const filled = sample.map((row) => (row.cells?.length === all.length ? usedWidth(row) : 0));
  const columns = all.slice(0, Math.max(names.named, ...filled));
  const shape = { all, columns, widthMin: names.named, widthMax, isExport };
  const { notes, fieldsOf, regular } = cellReader(shape, sample, options);
  const { separator, quote } = dialect;
  const format = separator === '\t' ? 'tsv' : 'csv';
  const escape = dialect.hasEscapes ? 'backslash' : undefined;
  const padded = Array.from({ length: widthMax }, (_, i) => columns[i] ?? '');
  return {
    layout: { format, separator, quote, escape, headerLine: header?.line, columns, notes },
    sample: [],
    firstRows: sample,
    firstCells: (name) => regular.map(({ cells }) => cells?.[all.indexOf(name)]?.trim() ?? ''),
    rows,
    emptyRows: () => body.emptyRows,
    fieldsOf,
    // The byte order mark tells a spreadsheet that this is UTF-8, and overrides --encoding.
    rejectedHeader: `\uFEFF${csvLine([REASON_COLUMN, ...padded], dialect)}`,
    rejectedText: (row, reason) =>
      csvLine([`line ${row.line}: ${reason}`, ...(row.cells ?? [])], dialect),
  };
}

/** Gives a column such as `KEY` the name of its field. */
function asRecordFields(names: readonly string[]): readonly string[] {
  const fields = new Map([...STORED_FIELDS].map((field) => [findColumn(field, names), field]));
  return names.map((name) => fields.get(name) ?? name);
}

/** Returns a rejected row as it was in the input: without its reason and formula guards. */
function original(row: Row): Row {
  if (row.problem !== undefined) return row;
  return { ...row, cells: (row.cells ?? []).slice(1).map(unguardFormula) };
}

async function* originals(source: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
  for await (const rows of source) yield rows.map(original);
}

/** Formats a rejected row for a spreadsheet, in which negative numbers should stay numbers. */
function csvLine(texts: readonly string[], { separator, quote, hasEscapes }: Dialect): string {
  const escaped = (cell: string, text: string): string => replaced(cell, text, `\\${text}`);
  const cells = texts
    .map((text) => (/^-\d[\d.,]*$/.test(text) ? text : guardFormula(text)))
    .map((cell) => (hasEscapes ? escaped(cell, '\\') : cell));
  const line = cells.map((cell) => {
    if (quote === '')
      return hasEscapes
        ? [separator, '\r', '\n'].reduce(escaped, cell)
        : replaced(cell, separator, ' ');
    // Single quotes are detected only if they surround the names in the header.
    const isPlain = quote === '"' && !/["\r\n,;\t]/.test(cell) && !cell.includes(separator);
    return isPlain ? cell : quote + replaced(cell, quote, quote + quote) + quote;
  });
  return `${line.join(separator)}\n`;
}

/** Replaces a character piece by piece, because `replaceAll` needs memory for every match. */
function replaced(text: string, character: string, by: string): string {
  if (!text.includes(character)) return text;
  const pieces = text.match(/[^]{1,65536}/gu) ?? [];
  return pieces.map((piece) => piece.split(character).join(by)).join('');
}

/**
 * Trims the names and numbers the missing ones. The columns after the first `named` ones may be no
 * more than separators at the end of the header. @throws KvError
 */
function columnNames(
  header: Row | undefined,
  given: readonly string[] | undefined,
  where: string,
): { readonly all: readonly string[]; readonly named: number } {
  const { cells = [], problem } = header ?? {};
  if (problem !== undefined) throw invalidInput(`${where}: ${problem}`);
  if (header !== undefined && given !== undefined && !hasWidth(header, given.length)) {
    const message = `--columns has ${countOf(given.length, 'name')}, but the header (${where}) has ${cells.length}: name every column`;
    throw badUsage(message);
  }
  const titles = (given ?? cells).map((title) => title.trim());
  const seen = new Set<string>();
  for (const title of titles) {
    if (title !== '' && seen.has(title)) {
      const advice = given
        ? ''
        : `, or replace the names with --header-line ${header?.line ?? 1} --columns NAME,..`;
      throw invalidInput(`${where}: two columns are named ${quoted(title)}: rename one${advice}`);
    }
    seen.add(title);
  }
  const unused = (name: string): string => (seen.has(name) ? unused(`${name}_`) : name);
  const all = titles.map((title, i) => title || unused(`column${i + 1}`));
  return { all, named: usedWidth({ cells: titles }) };
}

interface Shape {
  /** The columns, followed by any without a name that the first rows leave empty. */
  readonly all: readonly string[];
  readonly columns: readonly string[];
  readonly widthMin: number;
  /** Rows may end in empty fields up to this width. More suggest an unquoted separator. */
  readonly widthMax: number;
  /** The file has the columns of `kv export`, so its cells are guarded against formulas. */
  readonly isExport: boolean;
}

function cellReader(
  { all, columns, widthMin, widthMax, isExport }: Shape,
  sample: readonly Row[],
  options: CsvTableOptions,
) {
  const numbers = (options.numbers ?? []).map((name) => requireColumn('--number', name, columns));
  const dates = (options.dates ?? []).map((name) => requireColumn('--date', name, columns));
  const fits = ({ cells = [] }: Row): boolean =>
    cells.length >= widthMin && cells.length <= widthMax && usedWidth({ cells }) <= all.length;
  const regular = sample.filter(fits);
  const notes: string[] = [];
  const converters = all.map((name, i) => {
    if (isExport) return unguardFormula;
    const column = { name, sample: regular.map(({ cells }) => cells?.[i] ?? '') };
    if (numbers.includes(name)) return converter(NUMBER, column, options.decimal);
    if (dates.includes(name)) return converter(DATE, column, options.dateOrder);
    const note = spellingNote(name, column.sample);
    if (note !== undefined) notes.push(note);
    return (cell: string) => cell;
  });
  // Members are joined as text. An object would reorder numeric names and lose `__proto__`.
  const members = all.map((name, i) => {
    const label = `${i === 0 ? '' : ','}${JSON.stringify(name)}:`;
    if (!isExport && numbers.includes(name)) return (cell: string) => label + (cell || 'null');
    return (cell: string) => label + JSON.stringify(withinLimit(cell));
  });
  const fieldsOf = (row: Row): Fields => {
    const { cells = [], problem, doubt } = row;
    if (doubt !== undefined) throw doubt;
    if (problem !== undefined) throw new RowError(problem);
    if (!fits(row))
      throw new RowError(`the row has ${countOf(cells.length, 'field')}, not ${columns.length}`);
    const width = usedWidth(row);
    const names = width > columns.length ? all.slice(0, width) : columns;
    const values = names.map((_, i) => converters[i]!(unescaped(cells[i] ?? '', options.escape)));
    return {
      names,
      text: (name) => values[names.indexOf(name)],
      isText: () => true,
      isNested: () => false,
      inside: () => undefined,
      json: () =>
        `${values.reduce((json, cell, i) => withinLimit(json + members[i]!(cell)), '{')}}`,
    };
  };
  return { notes, fieldsOf, regular };
}

/** Undoes the escapes that cqlsh puts into text before it writes that as CSV. @throws RowError */
function unescaped(cell: string, escape: CsvTableOptions['escape']): string {
  if ((escape !== 'backslash' && escape !== 'twice') || !cell.includes('\\')) return cell;
  const isEscaped = !withinLimit(cell).replaceAll(INNER_ESCAPE, '').includes('\\');
  if (escape === 'backslash') {
    if (!isEscaped) return cell;
    throw new Doubt(
      'the text may be escaped twice, as cqlsh writes it: pass --escape twice if it is, or --escape once',
      { escape: 'once' },
    );
  }
  if (!isEscaped) throw new RowError('the text is not escaped twice: pass --escape once');
  return cell.replaceAll(
    INNER_ESCAPE,
    (one) => JSON.parse(`"${one.replace('x', 'u00')}"`) as string,
  );
}

/** Gives up on a value early, because JSON can take six times as much memory. @throws RowError */
function withinLimit(text: string): string {
  if (text.length <= LIMITS.valueBytesHard) return text;
  throw new RowError(`the value is longer than ${formatSize(LIMITS.valueBytesHard)}`);
}
