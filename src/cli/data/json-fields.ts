import { quoted } from '../../stdx/nearest.js';
import { RowError } from './file-errors.js';
import { compact, eachEntry, requireEnd, skipSpace, stringOf, valueEnd } from './json-syntax.js';
import { FIELDS_MAX, TOO_MANY_FIELDS, type Fields } from './rows.js';

/** The source of a name that appears twice. No JSON value is empty. */
const REPEATED = '';

/** The fields of a JSON object, or the elements of an array. Numbers keep their spelling. */
export class JsonFields implements Fields {
  readonly #text: string;
  readonly #sources = new Map<string, string>();

  /** @throws RowError unless the text is valid JSON that opens with `bracket` */
  constructor(text: string, bracket: '{' | '[' = '{') {
    this.#text = text;
    const start = skipSpace(text, 0);
    if (text[start] !== bracket) {
      requireEnd(text, valueEnd(text, start));
      throw new RowError('the row is not a JSON object');
    }
    const sources = this.#sources;
    const end = eachEntry(text, start, (name, from) => {
      const to = valueEnd(text, from);
      sources.set(name, sources.has(name) ? REPEATED : text.slice(from, to));
      if (sources.size > FIELDS_MAX) throw new RowError(TOO_MANY_FIELDS);
      return to;
    });
    requireEnd(text, end);
  }

  get names(): readonly string[] {
    return [...this.#sources.keys()];
  }

  text(name: string): string | undefined {
    const source = this.#source(name);
    if (source === 'null') return undefined;
    return source.startsWith('"') ? stringOf(source) : compact(source);
  }

  isText(name: string): boolean {
    return this.#source(name).startsWith('"');
  }

  isNested(name: string): boolean {
    return /^[[{]/.test(this.#source(name));
  }

  inside(name: string): JsonFields | undefined {
    const source = this.#source(name);
    const [bracket] = source;
    return bracket === '{' || bracket === '[' ? new JsonFields(source, bracket) : undefined;
  }

  /** Removes only the white space between tokens. */
  json(): string {
    return compact(this.#text);
  }

  #source(name: string): string {
    const source = this.#sources.get(name) ?? 'null';
    if (source === REPEATED) throw new RowError(`the field ${quoted(name)} appears twice`);
    return source;
  }
}
