import {
  CR,
  FIELDS_MAX,
  LF,
  nextMatch,
  PendingText,
  TOO_MANY_FIELDS,
  type Row,
  type Splitter,
} from './rows.js';

const SPACE = 0x20;
const BACKSLASH = 0x5c;
/** The letters that stand for a control character after a backslash. */
const CONTROLS = { n: '\n', r: '\r', t: '\t', '0': '\0' };

/** How the fields of a table are written. */
export interface Dialect {
  readonly separator: string;
  /** The quote character, or empty if quotes are ordinary text. */
  readonly quote: string;
  /** Each separator is followed by a space that is not part of the field. */
  readonly isSpaced: boolean;
  /** A backslash escapes the next character, inside and outside quotes. */
  readonly hasEscapes: boolean;
}

/** A field's offsets in its row. A `misquoted` field goes on after its closing quote. */
interface Field {
  readonly from: number;
  readonly to: number;
  readonly kind: 'plain' | 'quoted' | 'misquoted';
}

/**
 * Splits CSV into rows, including empty ones. It keeps no more than FIELDS_MAX fields of a row, and
 * accepts quotes inside a field, as in: pan 11"
 */
export class CsvSplitter implements Splitter {
  readonly pending = new PendingText();
  readonly rows: Row[] = [];
  readonly #dialect: Dialect;
  readonly #firstLine: number;
  readonly #quoteCode: number;
  /** The characters that can change the state inside a field. */
  readonly #special: RegExp;
  readonly #escapes: ReadonlyMap<number, number>;
  /** `closing` follows a quote in a quoted field: it is either the end, or the first of two. */
  #state: 'start' | 'spaced' | Field['kind'] | 'closing' = 'start';
  #fields: Field[] = [];
  #fieldStart = 0;
  #isEscaped = false;
  #hasStrayQuote = false;
  /** The stream offset at which a line feed would only complete a CRLF. */
  #afterCr = -1;
  #problem: string | undefined;

  /** The lines above `firstLine` are skipped, whatever they hold. */
  constructor(dialect: Dialect, firstLine = 1) {
    this.#dialect = dialect;
    this.#firstLine = firstLine;
    this.#quoteCode = dialect.quote.charCodeAt(0);
    const unit = dialect.separator.charCodeAt(0).toString(16).padStart(4, '0');
    this.#special = new RegExp(`[\\r\\n\\\\${dialect.quote}\\u${unit}]`, 'g');
    const literal = ['\\', '"', "'", '\r', '\n', dialect.separator].map((one) => [one, one]);
    this.#escapes = new Map(
      [...literal, ...Object.entries(CONTROLS)].map(([from = '', to = '']) => [
        Buffer.from(from)[0]!,
        Buffer.from(to)[0]!,
      ]),
    );
  }

  write(chunk?: string): string | undefined {
    const { pending } = this;
    if (chunk === undefined) {
      if (this.#state === 'quoted') return unclosed(pending.line);
      if (pending.end > pending.start && pending.line >= this.#firstLine) this.#endRow(pending.end);
      return this.#problem;
    }
    const { separator, hasEscapes, isSpaced } = this.#dialect;
    const separatorCode = separator.charCodeAt(0);
    const base = pending.end - chunk.length;
    for (let at = 0; at < chunk.length && this.#problem === undefined; at++) {
      const code = chunk.charCodeAt(at);
      const isOpen = this.#state === 'quoted';
      if (this.#isEscaped) this.#isEscaped = false;
      else if ((code === LF || code === CR) && !isOpen) this.#endLine(code, base + at);
      else if (pending.line < this.#firstLine) continue;
      else if (code === separatorCode && !isOpen && chunk.startsWith(separator, at)) {
        this.#endField(base + at);
        at += separator.length - 1;
        this.#fieldStart += separator.length;
        if (isSpaced) this.#state = 'spaced';
      } else {
        this.#isEscaped = hasEscapes && code === BACKSLASH;
        this.#advance(code);
        const isInside = this.#state === 'plain' || this.#state === 'quoted';
        const isOrdinary = code > CR && code !== this.#quoteCode && !this.#isEscaped;
        if (isInside && isOrdinary) at = nextMatch(chunk, at + 1, this.#special) - 1;
      }
    }
    return this.#problem;
  }

  #advance(code: number): void {
    const state = this.#state;
    const isQuote = code === this.#quoteCode;
    if (state === 'plain' || state === 'misquoted') this.#hasStrayQuote ||= isQuote;
    else if (state === 'quoted') this.#state = isQuote ? 'closing' : 'quoted';
    else if (state === 'closing') this.#state = isQuote ? 'quoted' : 'misquoted';
    else if (state === 'spaced' && code === SPACE) {
      this.#fieldStart += 1;
      this.#state = 'start';
    } else this.#state = isQuote ? 'quoted' : 'plain';
  }

  #endField(offset: number): void {
    const state = this.#state;
    const to = offset - this.pending.start;
    const kind = state === 'closing' ? 'quoted' : state === 'misquoted' ? state : 'plain';
    if (this.#fields.length <= FIELDS_MAX) this.#fields.push({ from: this.#fieldStart, to, kind });
    this.#hasStrayQuote ||= kind === 'misquoted';
    this.#fieldStart = to;
    this.#state = 'start';
  }

  #endLine(code: number, offset: number): void {
    const isRest = code === LF && offset === this.#afterCr;
    if (!isRest && this.pending.line >= this.#firstLine) this.#endRow(offset);
    this.pending.take(offset + 1);
    if (code === CR) this.#afterCr = offset + 1;
  }

  #endRow(offset: number): void {
    this.#endField(offset);
    const { line, text } = this.pending.take(offset);
    const fields = this.#fields;
    const { quote } = this.#dialect;
    if (
      fields.some((one) => one.kind === 'misquoted' && ranOn(text.slice(one.from, one.to), quote))
    )
      this.#problem = unclosed(line);
    else if (fields.length > FIELDS_MAX)
      this.rows.push({ line, text, cells: [text], problem: TOO_MANY_FIELDS });
    else {
      const cells = fields.map((field) => this.#cell(text, field));
      this.rows.push({ line, text, cells, hasStrayQuote: this.#hasStrayQuote });
    }
    this.#fields = [];
    this.#fieldStart = 0;
    this.#hasStrayQuote = false;
  }

  #cell(row: string, { from, to, kind }: Field): string {
    const { quote, hasEscapes } = this.#dialect;
    const isQuoted = kind === 'quoted';
    const text = isQuoted ? row.slice(from + 1, to - 1) : row.slice(from, to);
    if (!(isQuoted && text.includes(quote)) && !(hasEscapes && text.includes('\\'))) return text;
    // In place, because replacing in a string needs memory for every match.
    const bytes = Buffer.from(text);
    let length = 0;
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at]!;
      const suggestion =
        hasEscapes && byte === BACKSLASH ? this.#escapes.get(bytes[at + 1] ?? -1) : undefined;
      if (suggestion !== undefined || (isQuoted && byte === this.#quoteCode)) at += 1;
      bytes[length++] = suggestion ?? byte;
    }
    return bytes.toString('utf8', 0, length);
  }
}

/**
 * A misquoted field keeps its quotes. That is right for `"Best" pan`, but not for a field that ran
 * on to a quote in a later row, or that escapes its quotes.
 */
function ranOn(field: string, quote: string): boolean {
  const isDoubled = field[field.indexOf(quote, 1) + 1] === quote;
  return isDoubled || /[\r\n]/.test(field) || field.includes(`\\${quote}`);
}

function unclosed(line: number): string {
  return `line ${line}: a quote is not closed: close it and double any quote inside, or pass --quote none or --escape backslash`;
}

/** Counts the fields of a row that are not blank. */
export function filledCells({ cells = [] }: Row): number {
  return cells.reduce((count, cell) => (cell.trim() === '' ? count : count + 1), 0);
}

/** Returns the number of fields up to the last that is not blank. */
export function usedWidth({ cells = [] }: Pick<Row, 'cells'>): number {
  return cells.findLastIndex((cell) => cell.trim() !== '') + 1;
}
