import { closeSync, openSync, readSync } from 'node:fs';
import { parse, TomlError } from 'smol-toml';
import { KvError } from '../../../core/errors.js';
import { decodeText, type DecodedText } from '../../../stdx/decode-text.js';
import { keyPlaces, parsed, type KeyPlace, type Place } from './toml-places.js';

/** A key of a settings file, and where it stands. */
export interface FileEntry {
  readonly key: string;
  readonly value: unknown;
  /** The value as it is written, when it is a number: `1.10` is not 1.1 to everybody. */
  readonly written: string;
  readonly place: KeyPlace;
}

/** What is wrong with a line, with the line itself and a mark below the place. */
interface PlacedProblem {
  readonly line: number;
  readonly text: string;
}

/** More than any file of settings has. */
const FILE_BYTES = 1024 * 1024;
/** Errors of the syntax that are told at once. */
const ERRORS_MOST = 10;
/** Columns of a line that are shown with an error. */
const SHOWN_COLUMNS = 100;

const NOT_UTF8 =
  'the file is not UTF-8 but ANSI (Windows-1252) or another old encoding: save it as UTF-8';

/** A TOML file of settings: what its keys say, what is wrong with its syntax, and how an error is told with its place. */
export class ConfigFile {
  readonly path: string;
  readonly entries: readonly FileEntry[];
  /** What is wrong with the syntax; the entries are those of the other lines. */
  readonly problems: readonly PlacedProblem[];
  readonly #lines: readonly string[];
  readonly #isUtf8: boolean;

  private constructor(path: string, { text: saved, isExact }: DecodedText) {
    const text = saved.replaceAll(/\r\n?/g, '\n');
    this.path = path;
    this.#lines = text.split('\n');
    this.#isUtf8 = isExact;
    const { errors, valid } = checkSyntax(text);
    this.problems = errors.map((error) => this.problem(error, this.#syntaxText(error)));
    this.entries = this.#entriesOf(valid);
  }

  /** @throws KvError KV_CONFIG_INVALID when it cannot be read, or is no text */
  static read(path: string): ConfigFile {
    let bytes: Uint8Array;
    try {
      bytes = readAtMost(path, FILE_BYTES + 1);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new KvError('KV_CONFIG_INVALID', `cannot read ${path}: ${reason}`, { cause: error });
    }
    if (bytes.length > FILE_BYTES)
      throw new KvError(
        'KV_CONFIG_INVALID',
        `${path} is not a settings file: it has more than 1 MiB`,
      );
    const decoded = decodeText(bytes);
    if (decoded.text.includes('\0'))
      throw new KvError('KV_CONFIG_INVALID', `${path} is not a text file`);
    return new ConfigFile(path, decoded);
  }

  /** One problem with its place, the line it is in, and a mark below it. */
  problem({ line, column }: Place, message: string): PlacedProblem {
    const source = (this.#lines[line - 1] ?? '').replaceAll('\t', ' ');
    // Of a long line the part around the place is shown.
    const from = Math.max(0, column - 1 - SHOWN_COLUMNS / 2);
    const shown = source.slice(from, from + SHOWN_COLUMNS).trimEnd();
    const head = `  ${line} | `;
    const mark = `${' '.repeat(String(line).length + 2)} | ${' '.repeat(column - 1 - from)}^`;
    const text = `${this.path}:${line}:${column}: ${message}\n${head}${shown}\n${mark}`;
    return { line, text };
  }

  /** What is wrong with text of which the characters were lost; undefined when they are all there. */
  encodingProblem(value: unknown): string | undefined {
    const isLossy = !this.#isUtf8 && JSON.stringify(value).includes('\uFFFD');
    return isLossy ? NOT_UTF8 : undefined;
  }

  #entriesOf(text: string): readonly FileEntry[] {
    const document = parsed(text) ?? {};
    const places = keyPlaces(text);
    const begin = { line: 1, column: 1 };
    return Object.entries(document).map(([key, value]) => {
      const place = places.get(key) ?? { key: begin, value: begin };
      const rest = this.#lines[place.value.line - 1]?.slice(place.value.column - 1) ?? '';
      return { key, value, place, written: /^[^\s,#]*/.exec(rest)?.[0] ?? '' };
    });
  }

  #syntaxText(error: TomlError): string {
    const source = this.#lines[error.line - 1] ?? '';
    if (!this.#isUtf8 && source.includes('\uFFFD')) return NOT_UTF8;
    const reason = /^Invalid TOML document: (.*)/.exec(error.message)?.[1] ?? error.message;
    const advice = adviceFor(reason, source, source.slice(error.column - 1));
    return advice ?? reason;
  }
}

/** Reads a file to its end, or until it has more bytes than it may. */
function readAtMost(path: string, most: number): Uint8Array {
  const file = openSync(path, 'r');
  try {
    const bytes = new Uint8Array(most);
    let length = 0;
    while (length < most) {
      const count = readSync(file, bytes, length, most - length, null);
      if (count === 0) break;
      length += count;
    }
    return bytes.subarray(0, length);
  } finally {
    closeSync(file);
  }
}

/** Every line that is wrong by itself, and the text without these lines; an error over several lines ends the search. */
function checkSyntax(text: string): {
  readonly errors: readonly TomlError[];
  readonly valid: string;
} {
  const errors: TomlError[] = [];
  const lines = text.split('\n');
  while (errors.length < ERRORS_MOST) {
    const valid = lines.join('\n');
    const error = syntaxError(valid);
    if (error === undefined) return { errors, valid };
    errors.push(error);
    const line = lines[error.line - 1] ?? '';
    const isRepeated = /redefine/.test(error.message);
    if (/"""|'''/.test(line) || (!isRepeated && parsed(line) !== undefined)) break;
    lines[error.line - 1] = '';
  }
  return { errors, valid: '' };
}

function syntaxError(text: string): TomlError | undefined {
  try {
    parse(text);
    return undefined;
  } catch (error) {
    if (error instanceof TomlError) return error;
    throw error;
  }
}

/** What people who write TOML now and then get wrong, by the parser's reason and what stands there. */
function adviceFor(reason: string, line: string, rest: string): string | undefined {
  if (/redefine/.test(reason)) return 'this key is in the file twice';
  if (rest.startsWith('\u00A0')) return 'replace the no-break space by a plain one';
  if (/^\s*```/.test(line)) return 'remove the line with ```';
  if (/escape sequence/.test(reason)) return `write a path with backslashes in single quotes ('')`;
  if (/[\u2018-\u201F]/.test(line)) return 'write straight quotes (")';
  if (/^(?:true|false|yes|no|on|off)\b/i.test(rest)) return 'write true or false';
  if (/invalid value/.test(reason) && rest !== '') return `put text in quotes ("${wordOf(rest)}")`;
  return /^\s*[\w-]+\s*:/.test(line) ? 'write KEY = VALUE' : undefined;
}

function wordOf(text: string): string {
  return /^[^\s#"']*/.exec(text)?.[0] ?? '';
}
