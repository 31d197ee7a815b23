import { FifoQueue } from '../../stdx/fifo-queue.js';
import { formatSize } from '../../stdx/size.js';
import { invalidInput } from './file-errors.js';
import type { Input } from './input.js';

/** Holds the largest value in base64, and bounds what an unclosed quote can swallow. */
const ROW_BYTES_MAX = 32 * 1024 * 1024;

/** One row of any format, as it was written. */
export interface Row {
  /** The line on which the row starts, from 1. */
  readonly line: number;
  readonly text: string;
  /** The fields of a CSV row. */
  readonly cells?: readonly string[];
  /** Why the row cannot be used, if its reader already knows. */
  readonly problem?: string;
}

/** The parsed content of a row. */
export interface Fields {
  readonly names: readonly string[];
  /** Returns a string's content, the JSON of another type, or undefined if missing or null. */
  text(name: string): string | undefined;
  /** Whether the field is an object or an array. */
  isNested(name: string): boolean;
  /** Returns the whole row as a JSON object. */
  json(): string;
}

/** Keeps the text that a parser has seen but not finished, so that rows can be cut out unchanged. */
export class PendingText {
  readonly #chunks = new FifoQueue<Buffer>();
  /** The number of bytes already taken from the first chunk. */
  #at = 0;
  #start = 0;
  #end = 0;
  #line: number;
  #endsInCr = false;

  constructor(line = 1) {
    this.#line = line;
  }

  /** The line on which the pending text starts. */
  get line(): number {
    return this.#line;
  }

  /** The stream offset after the last byte added. */
  get end(): number {
    return this.#end;
  }

  get sizeBytes(): number {
    return this.#end - this.#start;
  }

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#end += chunk.length;
  }

  /** Removes and returns the text before a stream offset. */
  take(offset: number): Row {
    let text = '';
    for (let chunk = this.#chunks.peek(); chunk; chunk = this.#chunks.peek()) {
      const to = Math.min(chunk.length, this.#at + offset - this.#start);
      // `Input` never splits a character between chunks.
      text += chunk.toString('utf8', this.#at, to);
      this.#start += to - this.#at;
      this.#at = to;
      if (to < chunk.length) break;
      this.#chunks.shift();
      this.#at = 0;
    }
    const line = this.#line;
    this.#line += text.match(/\r\n?|\n/g)?.length ?? 0;
    if (this.#endsInCr && text.startsWith('\n')) this.#line -= 1;
    this.#endsInCr = text.endsWith('\r');
    return { line, text };
  }
}

/** Finds the rows of one format in a stream of text. */
export interface Splitter {
  readonly pending: PendingText;
  /** Receives the complete rows. The caller removes them. */
  readonly rows: Row[];
  /** Takes the next chunk, or none at the end. Returns a problem if it cannot continue. */
  write(chunk?: Buffer): string | undefined;
}

/** Yields the rows of each chunk. @throws KvError, after all rows before the problem */
export async function* splitRows(
  input: Input,
  splitter: Splitter,
  skipBytes = 0,
): AsyncGenerator<readonly Row[]> {
  const { pending, rows } = splitter;
  let problem: string | undefined;
  for await (const chunk of input.chunks(skipBytes)) {
    pending.add(chunk);
    problem = splitter.write(chunk);
    if (pending.sizeBytes > ROW_BYTES_MAX)
      problem ??= `line ${pending.line}: the row is longer than ${formatSize(ROW_BYTES_MAX)}: look for an unclosed quote or bracket`;
    if (problem !== undefined) break;
    yield rows.splice(0);
  }
  problem ??= splitter.write();
  yield rows.splice(0);
  if (problem !== undefined) throw invalidInput(`${input.name}, ${problem}`);
}

/** Makes a row of each line that does not match `ignored`. */
export function lineSplitter(ignored: RegExp): Splitter {
  const pending = new PendingText();
  const rows: Row[] = [];
  const cut = (offset: number): void => {
    const row = pending.take(offset);
    const text = row.text.replace(/\r?\n$|\r$/, '');
    if (!ignored.test(text)) rows.push({ line: row.line, text });
  };
  const write = (chunk?: Buffer): undefined => {
    if (chunk === undefined) cut(pending.end);
    else
      for (const end of chunk.toString('latin1').matchAll(/\r\n?|\n/g))
        cut(pending.end - chunk.length + end.index + end[0].length);
  };
  return { pending, rows, write };
}
