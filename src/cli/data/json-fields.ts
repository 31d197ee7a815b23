import { quoted } from '../../stdx/nearest.js';
import { RowError } from './file-errors.js';
import { compact, eachEntry, requireEnd, skipSpace, stringOf, valueEnd } from './json-syntax.js';
import { FIELDS_MAX, TOO_MANY_FIELDS, type Fields } from './rows.js';

/** The fields of a JSON object, or the elements of an array. Numbers keep their spelling. */
export class JsonFields implements Fields {
  readonly #text: string;
  readonly #isStrict: boolean;
  readonly #sources = new Map<string, string>();

  /**
   * The last of two fields with one name counts, unless `isStrict` refuses them.
   * @throws RowError unless the text is valid JSON that opens with `bracket`
   */
  constructor(text: string, isStrict = false, bracket: '{' | '[' = '{') {
    this.#text = text;
    this.#isStrict = isStrict;
    const start = skipSpace(text, 0);
    if (text[start] !== bracket) {
      requireEnd(text, valueEnd(text, start));
      throw new RowError('the row is not a JSON object');
    }
    const sources = this.#sources;
    const end = eachEntry(text, start, (name, from) => {
      const to = valueEnd(text, from);
      if (isStrict && sources.has(name))
        throw new RowError(`the field ${quoted(name)} appears twice: remove one`);
      sources.set(name, text.slice(from, to));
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
    return bracket === '{' || bracket === '['
      ? new JsonFields(source, this.#isStrict, bracket)
      : undefined;
  }

  /** Removes only the white space between tokens. */
  json(): string {
    return compact(this.#text);
  }

  #source(name: string): string {
    return this.#sources.get(name) ?? 'null';
  }
}
