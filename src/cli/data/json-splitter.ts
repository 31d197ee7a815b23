import { quoted } from '../../stdx/nearest.js';
import { RowError } from './file-errors.js';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  stringOf,
  valueEnd,
} from './json-syntax.js';
import { CR, LF, nextMatch, PendingText, type Row, type Splitter } from './rows.js';

const codesOf = (text: string): ReadonlySet<number> =>
  new Set(Array.from(text, (one) => one.charCodeAt(0)));

const HASH = 0x23;
const SLASH = 0x2f;
/** The characters that matter inside a string. */
const IN_STRING = /["\\\r\n]/g;
/** The record separator of RFC 7464, and the byte order mark of an appended file. */
const MARKS = codesOf('\x1e\uFEFF');
/** A line that ends in one of these expects more. */
const EXPECTING = codesOf('{[,:');
/** A line that starts with one of these continues an object. */
const CONTINUING = codesOf('"}],:');
/** What JSON has outside its strings, apart from brackets. */
const SYNTAX = codesOf(',:0123456789+-.Etruefalsn');
/** A broken object that swallowed more lines stays one row. */
const SWALLOWED_MAX = 10_000;

/** An object that holds the rows in an array. */
export interface Wrapper {
  readonly path: readonly string[];
  /** It is the output of a kv command, which may have no rows, or an error. */
  readonly isEnvelope?: boolean;
  /** Called for each of its own fields. A RowError stops the splitter. */
  readonly onField?: (name: string) => void;
  /** Called for each other array of objects. */
  readonly onOtherRows?: () => void;
}

/**
 * Where the splitter is. It starts `between` values at the top level. "row" marks where a row ends.
 *
 *     between ─ # ───────▶ comment ─ line end ─▶ between
 *     between ─ no JSON ─▶ junk ──── line end ─▶ between, row     (JSON Lines only)
 *
 *     between ─ { ───────▶ object ── last } ───▶ closed
 *                          object ── broken ───▶ between, row
 *                          closed ── line end, { or [ ─▶ between, row
 *                          closed ── other text ─▶ junk
 *
 *     between ─ [ ───────▶ array ─── a value ──▶ element ─ , or ] ─▶ array, row
 *                          array ─── ] ────────▶ between, or the wrapper around it
 *     between ─ [ ───────▶ bracket ─ { or line end ─▶ array       (JSON Lines only)
 *                          bracket ─ other text ─▶ junk
 *
 *     between ─ { ───────▶ wrapper ─ [ on its path ─▶ array       (with a `Wrapper` only)
 *                          wrapper ─ last } ───▶ between
 *
 * An object is `closed` until the rest of its line shows that the bracket was meant. A `bracket` is
 * a `[` that may not be JSON.
 */
type State =
  | 'between'
  | 'comment'
  | 'junk'
  | 'object'
  | 'closed'
  | 'bracket'
  | 'wrapper'
  | 'array'
  | 'element';

/**
 * Splits JSON into objects and the elements of arrays, wherever its lines end. It follows only the
 * quotes and brackets; `JsonFields` checks each row. A broken object at the top level becomes a row
 * that ends where the next begins, so one bad line does not hide the others.
 */
export class JsonSplitter implements Splitter {
  readonly pending = new PendingText();
  readonly rows: Row[] = [];
  readonly #isLines: boolean;
  readonly #wrapper: Wrapper | undefined;
  /** The brackets around the rows. */
  readonly #opener: number;
  readonly #closer: number;
  #state: State = 'between';
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** With `entries`: inside an array of objects, as dumps of Redis have one for each database. */
  #isInList = false;
  /** The last character that was neither white space nor inside a string. */
  #last = 0;
  #indent = 0;
  #isLineStart = true;
  /** The top-level object: its indentation, and the offset after its closing bracket. */
  #object = { indent: 0, end: 0, isFirstLine: true, isDamaged: false };
  /** The depth inside the array of rows. */
  #arrayDepth = 0;
  /** The wrapper: how much of the path is open, and the last string at that level. */
  #search = { matched: 0, name: '', isFound: false };

  /**
   * In JSON Lines, a line that is not JSON is a row. In other JSON, it stops the splitter. With
   * `entries`, an object takes the place of the array, and each row is a name, a colon and a value.
   */
  constructor(format: 'json' | 'jsonl' | 'entries', wrapper?: Wrapper) {
    this.#opener = format === 'entries' ? OPEN_OBJECT : OPEN_ARRAY;
    this.#closer = format === 'entries' ? CLOSE_OBJECT : CLOSE_ARRAY;
    this.#isLines = format === 'jsonl';
    this.#wrapper = wrapper;
  }

  write(chunk?: string): string | undefined {
    try {
      if (chunk === undefined) this.#finish();
      else this.#scan(chunk);
      return undefined;
    } catch (error) {
      if (!(error instanceof RowError)) throw error;
      return `at or after line ${this.pending.line}: ${error.message}`;
    }
  }

  #scan(chunk: string): void {
    const { pending } = this;
    const base = pending.end - chunk.length;
    for (let at = 0; at < chunk.length; at++) {
      const code = chunk.charCodeAt(at);
      if (code === LF || code === CR) this.#endLine(base + at);
      else if (this.#isInString) {
        this.#isInString = this.#isEscaped || code !== QUOTE;
        this.#isEscaped = !this.#isEscaped && code === BACKSLASH;
        if (this.#isInString && !this.#isEscaped) at = nextMatch(chunk, at + 1, IN_STRING) - 1;
        else if (!this.#isInString && this.#state === 'wrapper') this.#endString(base + at + 1);
      } else if (code === 0x20 || code === 0x09) {
        if (this.#isLineStart) this.#indent += 1;
      } else if (this.#depth > 0 || !MARKS.has(code)) {
        this.#take(code, base + at);
        this.#last = code;
        this.#isLineStart = false;
      }
    }
    const isOutside = ['between', 'comment', 'array', 'wrapper'].includes(this.#state);
    if (isOutside && !this.#isInString) pending.take(pending.end);
  }

  #finish(): void {
    if (this.#state === 'object') this.#breakObject(this.pending.end);
    else if (this.#depth > 0 || this.#isInList)
      throw new RowError('the JSON ends before its brackets are closed');
    else this.#endLine(this.pending.end);
  }

  #take(code: number, offset: number): void {
    const state = this.#state;
    if (state === 'object') this.#inObject(code, offset);
    else if (state === 'element' || state === 'array') this.#inArray(code, offset);
    else if (state === 'between') this.#begin(code, offset);
    else if (state === 'wrapper') this.#inWrapper(code, offset);
    else if (state === 'closed' && (code === OPEN_OBJECT || code === OPEN_ARRAY)) {
      this.#endRow(this.#object.end, 'between');
      this.#begin(code, offset);
    } else if (state === 'bracket' && code === OPEN_OBJECT) {
      this.#state = 'array';
      this.#inArray(code, offset);
    } else if (state === 'bracket' || (state === 'closed' && code !== COMMA)) this.#beginJunk();
  }

  #begin(code: number, offset: number): void {
    this.pending.take(offset);
    if (code === COMMA) return;
    if (code === HASH) this.#state = 'comment';
    else if (code === this.#opener && this.#wrapper === undefined) {
      this.#depth = this.#arrayDepth = 1;
      this.#state = this.#isLines ? 'bracket' : 'array';
    } else if (code === OPEN_OBJECT) {
      this.#depth = 1;
      this.#state = this.#wrapper === undefined ? 'object' : 'wrapper';
      this.#object = { indent: this.#indent, end: 0, isFirstLine: true, isDamaged: false };
      this.#search.isFound = false;
    } else if (code === SLASH && !this.#isLines)
      throw new RowError('invalid JSON: comments are not allowed');
    else if (this.#wrapper !== undefined) throw new RowError('invalid JSON: expected an object');
    else if (code === (this.#isInList ? CLOSE_ARRAY : OPEN_ARRAY) && this.#opener === OPEN_OBJECT)
      this.#isInList = !this.#isInList;
    else if (this.#isInList)
      throw new RowError('this array holds more than objects: remove --entries');
    else this.#beginJunk();
  }

  #beginJunk(): void {
    if (!this.#isLines) throw new RowError('invalid JSON: expected an array or an object');
    this.#state = 'junk';
    this.#depth = 0;
  }

  #endLine(offset: number): void {
    const state = this.#state;
    const object = this.#object;
    if (this.#isInString && state !== 'object')
      throw new RowError('invalid JSON: a string is not closed on its line');
    if (state === 'object') {
      const isDamaged = object.isDamaged || this.#isInString;
      // A program that waits for the response to a bad line sends no further line.
      if (isDamaged && object.isFirstLine && !EXPECTING.has(this.#last)) this.#breakObject(offset);
      object.isFirstLine = false;
    } else if (state === 'closed') this.#endRow(object.end, 'between');
    else if (state === 'junk') this.#endRow(offset, 'between');
    else if (state === 'comment') this.#state = 'between';
    else if (state === 'bracket') this.#state = 'array';
    this.#isInString = this.#isEscaped = false;
    this.#isLineStart = true;
    this.#indent = 0;
  }

  /** Returns whether the character is a quote or a bracket. */
  #follow(code: number): boolean {
    if (code === QUOTE) this.#isInString = true;
    else if (code === OPEN_OBJECT || code === OPEN_ARRAY) this.#depth += 1;
    else if (code === CLOSE_OBJECT || code === CLOSE_ARRAY) this.#depth -= 1;
    else return false;
    return true;
  }

  #endRow(offset: number, next: State): void {
    this.rows.push(this.pending.take(offset));
    this.#state = next;
  }

  #inObject(code: number, offset: number): void {
    const object = this.#object;
    const mayBegin = this.#isLineStart && this.#indent <= object.indent && !CONTINUING.has(code);
    if (mayBegin && (code === HASH || !EXPECTING.has(this.#last))) {
      this.#breakObject(offset);
      this.#begin(code, offset);
      return;
    }
    if (!this.#follow(code)) object.isDamaged ||= !SYNTAX.has(code);
    if (this.#depth > 0) return;
    object.end = offset + 1;
    this.#state = 'closed';
  }

  /** Ends an object that was never closed. The lines that it swallowed are rows of their own. */
  #breakObject(offset: number): void {
    const { line, text } = this.pending.take(offset);
    const lines = new PendingText();
    lines.add(text);
    const cut = (end: number): void => {
      const piece = lines.take(end);
      this.rows.push({ line: line + piece.line - 1, text: piece.text.trimEnd() });
    };
    const starts: number[] = [];
    for (const { 1: indent = '', index } of text.matchAll(/[\r\n]([ \t]*)[^\s"}\],:]/g)) {
      if (indent.length <= this.#object.indent) starts.push(index + 1);
      if (starts.length > SWALLOWED_MAX) break;
    }
    if (starts.length <= SWALLOWED_MAX) starts.forEach(cut);
    cut(text.length);
    this.#state = 'between';
    this.#depth = 0;
  }

  #inArray(code: number, offset: number): void {
    if (this.#depth === this.#arrayDepth) {
      const isEnd = code === COMMA || code === this.#closer;
      if (!isEnd && code === CLOSE_OBJECT)
        throw new RowError('invalid JSON: unexpected "}" in an array');
      if (!isEnd && code === CLOSE_ARRAY)
        throw new RowError('invalid JSON: unexpected "]" in an object');
      if (isEnd && this.#state === 'element') this.#endRow(offset, 'array');
      else if (!isEnd && this.#state === 'array') {
        this.pending.take(offset);
        this.#state = 'element';
      }
      if (code === this.#closer) this.#state = this.#depth === 1 ? 'between' : 'wrapper';
    }
    this.#follow(code);
  }

  #inWrapper(code: number, offset: number): void {
    const { path = [], isEnvelope = false, onField, onOtherRows } = this.#wrapper ?? {};
    const search = this.#search;
    this.pending.take(offset);
    if (code === COLON && this.#depth === 1) {
      if (isEnvelope && search.name === 'error')
        throw new RowError('the command that wrote this input failed');
      onField?.(search.name);
    }
    if (code === OPEN_OBJECT && this.#last === OPEN_ARRAY) onOtherRows?.();
    const isOnPath =
      this.#last === COLON &&
      this.#depth === search.matched + 1 &&
      search.name === path[search.matched];
    this.#follow(code);
    const isLast = search.matched === path.length - 1;
    if (isOnPath && isLast && code === this.#opener) {
      search.isFound = true;
      this.#arrayDepth = this.#depth;
      this.#state = 'array';
    } else if (isOnPath && !isLast && code === OPEN_OBJECT) search.matched += 1;
    else if (this.#depth > 0) search.matched = Math.min(search.matched, this.#depth - 1);
    else if (search.isFound || isEnvelope) this.#state = 'between';
    else throw this.#notFound(path);
  }

  #notFound(path: readonly string[]): RowError {
    const wanted = this.#opener === OPEN_ARRAY ? 'array' : 'object';
    return new RowError(`the object has no ${wanted} ${quoted(path.join('.'))}`);
  }

  #endString(offset: number): void {
    const { text } = this.pending.take(offset);
    if (this.#depth !== this.#search.matched + 1) return;
    this.#search.name = stringOf(text.slice(0, valueEnd(text, 0)));
  }
}
