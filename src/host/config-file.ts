import { parse, TomlError } from 'smol-toml';
import { KvError } from '../core/errors.js';
import { errorMessage } from '../stdx/as-error.js';
import { decodeText, type DecodedText } from '../stdx/decode-text.js';
import { readAtMost } from './secret-file.js';
import { keyPlaces, parsed, type KeyPlace, type Place } from './toml-places.js';

/** A key in a settings file, with its value and position. */
export interface FileEntry {
  readonly key: string;
  readonly value: unknown;
  /** The source text of a numeric value, so that `1.10` does not become 1.1. */
  readonly written: string;
  readonly place: KeyPlace;
}

/** An error message with its source line and a caret under the position. */
interface PlacedProblem {
  readonly line: number;
  readonly text: string;
}

/** Maximum size of a settings file. */
const FILE_BYTES = 1024 * 1024;
/** Maximum number of syntax errors to report. */
const MAX_ERRORS = 10;
/** Maximum width of the source line shown with an error. */
const SHOWN_COLUMNS = 100;

const NOT_UTF8 = 'the file uses ANSI (Windows-1252) or another legacy encoding: save it as UTF-8';

/** A parsed TOML settings file, with its entries, syntax errors and source positions. */
export class ConfigFile {
  readonly path: string;
  readonly entries: readonly FileEntry[];
  /** Syntax errors. `entries` covers the remaining lines. */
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

  /** @throws KvError KV_CONFIG_INVALID if the file is unreadable, too large or not text */
  static read(path: string): ConfigFile {
    let bytes: Uint8Array;
    try {
      bytes = readAtMost(path, FILE_BYTES + 1);
    } catch (error) {
      const reason = errorMessage(error);
      throw new KvError('KV_CONFIG_INVALID', `cannot read ${path}: ${reason}`, { cause: error });
    }
    if (bytes.length > FILE_BYTES)
      throw new KvError(
        'KV_CONFIG_INVALID',
        `${path} is not a settings file: it is larger than 1 MiB`,
      );
    const decoded = decodeText(bytes);
    if (decoded.text.includes('\0'))
      throw new KvError('KV_CONFIG_INVALID', `${path} is not a text file: save it as UTF-8`);
    return new ConfigFile(path, decoded);
  }

  /** Formats a problem with its position, source line and caret. */
  problem({ line, column }: Place, message: string): PlacedProblem {
    const source = (this.#lines[line - 1] ?? '').replaceAll('\t', ' ');
    // For a long line, show only the part around the position.
    const from = Math.max(0, column - 1 - SHOWN_COLUMNS / 2);
    const shown = source.slice(from, from + SHOWN_COLUMNS).trimEnd();
    const head = `  ${line} | `;
    const mark = `${' '.repeat(String(line).length + 2)} | ${' '.repeat(column - 1 - from)}^`;
    const text = `${this.path}:${line}:${column}: ${message}\n${head}${shown}\n${mark}`;
    return { line, text };
  }

  /** Returns an error message if decoding lost characters of the value. */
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

/**
 * Returns the single-line syntax errors and the text without those lines. Stops at the first
 * multi-line error.
 */
function checkSyntax(text: string): {
  readonly errors: readonly TomlError[];
  readonly valid: string;
} {
  const errors: TomlError[] = [];
  const lines = text.split('\n');
  while (errors.length < MAX_ERRORS) {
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

/** Returns advice for common TOML mistakes, based on the parser's reason and the source text. */
function adviceFor(reason: string, line: string, rest: string): string | undefined {
  if (/redefine/.test(reason)) return 'duplicate key';
  if (rest.startsWith('\u00A0')) return 'replace the no-break space with a regular space';
  if (/^\s*```/.test(line)) return 'remove the line with ```';
  if (/escape sequence/.test(reason)) return `put a path with backslashes in single quotes ('')`;
  if (/[\u2018-\u201F]/.test(line)) return 'use straight quotes (")';
  if (/^(?:true|false|yes|no|on|off)\b/i.test(rest)) return 'use true or false';
  if (/invalid value/.test(reason) && rest !== '') return `put text in quotes ("${wordOf(rest)}")`;
  return /^\s*[\w-]+\s*:/.test(line) ? 'use KEY = VALUE' : undefined;
}

function wordOf(text: string): string {
  return /^[^\s#"']*/.exec(text)?.[0] ?? '';
}
