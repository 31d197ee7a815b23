import { formatSize } from '../../stdx/size.js';
import { invalidInput, type Doubt } from './file-errors.js';
import type { Input } from './input.js';

/** Holds the largest value in base64, and bounds what an unclosed quote can swallow. */
const ROW_BYTES_MAX = 32 * 1024 * 1024;
const TOO_LONG = `the row is longer than ${formatSize(ROW_BYTES_MAX)}: look for an unclosed quote or bracket`;
/** A field takes far more memory than its separator does, so a row's size alone is no bound. */
export const FIELDS_MAX = 200_000;
export const TOO_MANY_FIELDS = `the row has more than ${FIELDS_MAX} fields`;

export const LF = 0x0a;
export const CR = 0x0d;

/** One row of any format, as it was written. */
export interface Row {
  /** The line on which the row starts, from 1. */
  readonly line: number;
  readonly text: string;
  /** The fields of a CSV row. */
  readonly cells?: readonly string[];
  /** A CSV row has a quote that is neither escaped nor around a field. */
  readonly hasStrayQuote?: boolean;
  /** Why the row cannot be used, if its reader already knows. */
  readonly problem?: string | undefined;
  /** How else the row can be read, if its reader already knows. */
  readonly doubt?: Doubt | undefined;
}

/** The parsed content of a row. */
export interface Fields {
  readonly names: readonly string[];
  /** Returns a string's content, the JSON of another type, or undefined if missing or null. */
  text(name: string): string | undefined;
  /** Whether the field is an object or an array. */
  isNested(name: string): boolean;
  /** Returns the fields of an object, or the elements of an array by their index. */
  inside(name: string): Fields | undefined;
  /** Whether the field is a string. */
  isText(name: string): boolean;
  /** Returns the whole row as a JSON object. */
  json(): string;
}

/** Keeps the text that a parser has seen but not finished, so that rows can be cut out unchanged. */
export class PendingText {
  #text = '';
  #start = 0;
  #sizeBytes = 0;
  #line = 1;
  #endsInCr = false;

  /** The line on which the pending text starts. */
  get line(): number {
    return this.#line;
  }

  /** The stream offset of the first pending character. */
  get start(): number {
    return this.#start;
  }

  /** The stream offset after the last character added. */
  get end(): number {
    return this.#start + this.#text.length;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  add(chunk: string): void {
    this.#text += chunk;
    this.#sizeBytes += Buffer.byteLength(chunk);
  }

  /** Removes and returns the text before a stream offset. */
  take(offset: number): Row {
    const line = this.#line;
    const text = this.#text.slice(0, offset - this.#start);
    this.#text = this.#text.slice(text.length);
    this.#start = offset;
    this.#sizeBytes -= Buffer.byteLength(text);
    const lineEnd = text.search(/[\r\n]/);
    if (lineEnd !== 0 && text !== '') this.#endsInCr = false;
    for (let at = lineEnd === -1 ? text.length : lineEnd; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === CR || (code === LF && !this.#endsInCr)) this.#line += 1;
      this.#endsInCr = code === CR;
    }
    return { line, text };
  }
}

/** Returns the offset of the next character that a global pattern matches, or the text's length. */
export function nextMatch(text: string, from: number, character: RegExp): number {
  character.lastIndex = from;
  return character.test(text) ? character.lastIndex - 1 : text.length;
}

/** Finds the rows of one format in a stream of text. */
export interface Splitter {
  readonly pending: PendingText;
  /** Receives the complete rows. The caller removes them. */
  readonly rows: Row[];
  /** Takes the chunk just added to `pending`, or none at the end. Returns a problem that stops it. */
  write(chunk?: string): string | undefined;
}

/** Yields the rows of each chunk. Returns the problem that ended them early, if any. */
async function* rowsOf(
  chunks: AsyncIterable<string>,
  splitter: Splitter,
): AsyncGenerator<readonly Row[], string | undefined> {
  const { pending, rows } = splitter;
  let problem: string | undefined;
  for await (const chunk of chunks) {
    pending.add(chunk);
    problem = splitter.write(chunk);
    if (pending.sizeBytes > ROW_BYTES_MAX) problem ??= `line ${pending.line}: ${TOO_LONG}`;
    if (problem !== undefined) break;
    yield rows.splice(0);
  }
  problem ??= splitter.write();
  yield rows.splice(0);
  return problem;
}

/** Yields the rows of each chunk. @throws KvError, after all rows before the problem */
export async function* splitRows(input: Input, splitter: Splitter): AsyncGenerator<readonly Row[]> {
  const problem = yield* rowsOf(input.chunks(), splitter);
  if (problem === undefined) return;
  const { line, sizeBytes } = splitter.pending;
  const reason = line === 1 && sizeBytes > ROW_BYTES_MAX ? 'first-row-too-large' : undefined;
  throw invalidInput(`${input.name}, ${problem}`, reason);
}

/**
 * Gives whole rows to `take`, without consuming the input, until it returns false. It is called
 * without a row after each chunk. Returns the splitter's problem, if that came first.
 */
export async function peekRows(
  input: Input,
  splitter: Splitter,
  take: (row?: Row) => boolean,
): Promise<string | undefined> {
  const source = rowsOf(input.ahead(), splitter);
  while (splitter.pending.end <= 2 * ROW_BYTES_MAX) {
    const next = await source.next();
    if (next.done === true) return next.value;
    if (!next.value.every((row) => take(row)) || !take()) break;
  }
  return undefined;
}

/** Makes a row of each line that is not blank. */
export function lineSplitter(): Splitter {
  const pending = new PendingText();
  const rows: Row[] = [];
  const cut = (offset: number): void => {
    const row = pending.take(offset);
    if (row.text.trim() !== '') rows.push(row);
  };
  const write = (chunk?: string): undefined => {
    if (chunk === undefined) cut(pending.end);
    else
      for (const { index } of chunk.matchAll(/[\r\n]/g)) {
        cut(pending.end - chunk.length + index);
        pending.take(pending.start + 1);
      }
  };
  return { pending, rows, write };
}
