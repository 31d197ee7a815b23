import { Tokenizer, TokenType, type ParsedTokenInfo } from '@streamparser/json';
import { asError } from '../../stdx/as-error.js';
import { midSentence } from '../../stdx/wording.js';
import { RowError } from './file-errors.js';
import { lineSplitter, PendingText, type Fields, type Row, type Splitter } from './rows.js';

/** The start of a kv command's JSON output. Its rows are in `result.items`. */
const ENVELOPE = /^\s*\{\s*"schemaVersion":\s*\d+,\s*"command":/;
const ITEMS_DEPTH = 3;

/** Returns the JSON format that text starts with, if any. `{user:1}:cart` is not JSON. */
export function jsonFormatOf(head: string): 'json' | 'jsonl' | undefined {
  if (head.startsWith('# line ')) return 'jsonl';
  const text = head.replace(/^(?:\s*(?:#|\/\/).*[\r\n])*/, '').trimStart();
  if (ENVELOPE.test(text) || /^\[\s*[[\]{"]|^\{[ \t]*[\r\n]/.test(text)) return 'json';
  return /^\{\s*["']/.test(text) ? 'jsonl' : undefined;
}

/** Returns the splitter for JSON that starts with `head`. JSON Lines may have `#` comments. */
export function jsonSplitter(format: 'json' | 'jsonl', head: string): Splitter {
  return format === 'jsonl' ? lineSplitter(/^\s*(?:#|$)/) : new ValueSplitter(ENVELOPE.test(head));
}

/**
 * Splits arrays into their elements, and a sequence of objects into those objects. It uses only the
 * positions of tokens: building values would round large numbers.
 */
class ValueSplitter implements Splitter {
  readonly pending = new PendingText();
  readonly rows: Row[] = [];
  readonly #tokenizer = new Tokenizer();
  readonly #isEnvelope: boolean;
  #depth = 0;
  /** The depth inside the array of rows, while it is open. */
  #arrayDepth: number | undefined;
  #isInRow = false;
  #lastString: unknown;

  constructor(isEnvelope: boolean) {
    this.#isEnvelope = isEnvelope;
    this.#tokenizer.onToken = (token) => this.#take(token);
  }

  write(chunk?: Buffer): string | undefined {
    try {
      if (chunk !== undefined) this.#tokenizer.write(chunk);
      else if (this.#depth === 0) this.#tokenizer.end();
      else throw new RowError('the JSON ends before its brackets are closed');
      return undefined;
    } catch (error) {
      const problem = error instanceof RowError ? error.message : syntaxProblem(error);
      return `at or after line ${this.pending.line}: ${problem}`;
    }
  }

  #take({ token, value, offset }: ParsedTokenInfo): void {
    const closes = token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET;
    if (this.#depth === this.#arrayDepth) {
      if (closes || token === TokenType.COMMA) this.#endRow(offset);
      else if (!this.#isInRow) this.#startRow(offset);
      if (closes) this.#arrayDepth = undefined;
    } else if (!this.#isInRow) {
      this.#outsideRows(token, offset);
      if (token === TokenType.STRING) this.#lastString = value;
    }
    if (closes) this.#depth -= 1;
    else if (token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET) this.#depth += 1;
    if (this.#depth === 0) this.#endRow(offset + 1);
  }

  #outsideRows(token: TokenType, offset: number): void {
    this.pending.take(offset);
    if (this.#isEnvelope) {
      if (this.#depth === 1 && this.#lastString === 'error')
        throw new RowError('the command that wrote this input failed');
      const isItems = this.#depth === ITEMS_DEPTH - 1 && this.#lastString === 'items';
      if (isItems && token === TokenType.LEFT_BRACKET) this.#arrayDepth = ITEMS_DEPTH;
    } else if (token === TokenType.LEFT_BRACKET) this.#arrayDepth = 1;
    else if (token === TokenType.LEFT_BRACE) this.#startRow(offset);
    else throw new RowError('invalid JSON: expected an array or an object');
  }

  #startRow(offset: number): void {
    this.pending.take(offset);
    this.#isInRow = true;
  }

  #endRow(offset: number): void {
    if (this.#isInRow) this.rows.push(this.pending.take(offset));
    this.#isInRow = false;
  }
}

/** The fields of a JSON object. Numbers and escapes keep their spelling. */
export class JsonFields implements Fields {
  readonly #text: string;
  readonly #object: Readonly<Record<string, unknown>>;
  #sources: ReadonlyMap<string, string> | undefined;

  /** @throws RowError unless the text is a JSON object */
  constructor(text: string) {
    const value = parseJson(text);
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw new RowError('the row is not a JSON object');
    this.#text = text;
    this.#object = value as Record<string, unknown>;
  }

  get names(): readonly string[] {
    return Object.keys(this.#object);
  }

  text(name: string): string | undefined {
    const value = Object.hasOwn(this.#object, name) ? this.#object[name] : null;
    if (value === null || typeof value === 'string') return value ?? undefined;
    this.#sources ??= memberSources(this.json());
    return this.#sources.get(name);
  }

  isNested(name: string): boolean {
    return typeof this.#object[name] === 'object';
  }

  /** Removes only the white space between tokens. */
  json(): string {
    const text = this.#text;
    let compact = '';
    let from = 0;
    for (let at = 0; at < text.length; at++) {
      if (text[at] === '"') at = closingQuote(text, at);
      else if (text.charCodeAt(at) <= 0x20) {
        compact += text.slice(from, at);
        from = at + 1;
      }
    }
    return compact + text.slice(from);
  }
}

/** @throws RowError */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new RowError(syntaxProblem(cause), { cause });
  }
}

/** Explains the characters with which common mistakes begin. */
const MISTAKES: Readonly<Record<string, string>> = {
  '/': 'comments are not allowed',
  N: 'write null for NaN or None',
  I: 'write null for Infinity',
  "'": 'strings need double quotes',
};

/** Shortens the error of either parser to one line, without the text that it quotes. */
function syntaxProblem(error: unknown): string {
  const reason = asError(error)
    .message.replace(/, (?:\.\.\.)?"[^]*| at (?:chunk )?position "[^]*| in JSON/, '')
    .replaceAll(/\s/g, ' ');
  const advice = MISTAKES[/^Unexpected (?:token )?["'](.)["']$/.exec(reason)?.[1] ?? ''];
  return `invalid JSON: ${midSentence(reason)}${advice === undefined ? '' : `; ${advice}`}`;
}

/** Returns the source text of each member of a valid, compact JSON object. */
function memberSources(json: string): ReadonlyMap<string, string> {
  const sources = new Map<string, string>();
  let start = 1;
  let depth = 0;
  for (let at = 1; at < json.length; at++) {
    const character = json[at];
    if (character === '"') at = closingQuote(json, at);
    else if (depth === 0 && (character === ',' || character === '}')) {
      const colon = closingQuote(json, start) + 1;
      sources.set(JSON.parse(json.slice(start, colon)) as string, json.slice(colon + 1, at));
      start = at + 1;
    } else if (character === '{' || character === '[') depth += 1;
    else if (character === '}' || character === ']') depth -= 1;
  }
  return sources;
}

function closingQuote(json: string, opening: number): number {
  let at = opening + 1;
  while (json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
  return at;
}
