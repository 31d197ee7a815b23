import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { KvError } from '../errors.js';

/** Maximum length of a list or map in metadata; enough for 10,000 members. */
export const MAX_ITEMS = 16_384;
/** Maximum string length. */
const MAX_TEXT = 1024;

/**
 * A strict, typed cursor over parsed JSON. A wrong type, missing field or unknown field throws
 * KV_FORMAT_UNKNOWN with its path. Unknown fields are rejected because they may change the meaning
 * of an entry.
 */
export class JsonReader {
  readonly #value: unknown;
  readonly #path: string;

  constructor(value: unknown, path: string) {
    this.#value = value;
    this.#path = path;
  }

  /** Reads JSON text. @throws KvError KV_FORMAT_UNKNOWN */
  static parse(bytes: Uint8Array, what: string): JsonReader {
    const text = utf8DecodeStrict(bytes);
    if (text === undefined) throw unreadable(what, 'is not UTF-8');
    try {
      return new JsonReader(JSON.parse(text), what);
    } catch (error) {
      throw unreadable(what, 'is not JSON', error);
    }
  }

  /** Reads an object that has no fields other than these. An absent field reads as undefined. */
  object<K extends string>(fields: readonly K[]): Readonly<Record<K, JsonReader>> {
    const value = this.#value;
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw this.#wrong('an object');
    const known = new Set<string>(fields);
    const extra = Object.keys(value).find((key) => !known.has(key));
    if (extra !== undefined)
      throw unreadable(this.#path, `has the unknown field ${JSON.stringify(extra)}`);
    const members = fields.map((key) => {
      const member: unknown = Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
      return [key, new JsonReader(member, `${this.#path}.${key}`)];
    });
    // The entries are built from `fields`, so the record has exactly these keys.
    return Object.fromEntries(members) as Record<K, JsonReader>;
  }

  /** Reads one field of an object without checking the others. */
  field(key: string): JsonReader {
    const value = this.#value;
    if (typeof value !== 'object' || value === null) throw this.#wrong('an object');
    const member: unknown = Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
    return new JsonReader(member, `${this.#path}.${key}`);
  }

  text(most = MAX_TEXT): string {
    if (typeof this.#value !== 'string' || this.#value.length > most)
      throw this.#wrong(`a string of at most ${most} characters`);
    return this.#value;
  }

  /** Reads a non-negative integer. */
  count(): number {
    if (!isCount(this.#value)) throw this.#wrong('a whole number');
    return this.#value;
  }

  flag(): boolean {
    if (typeof this.#value !== 'boolean') throw this.#wrong('true or false');
    return this.#value;
  }

  /** Reads one of the given strings. */
  oneOf<T extends string>(words: readonly T[]): T {
    const word = words.find((candidate) => candidate === this.#value);
    if (word === undefined)
      throw unreadable(this.#path, `is ${JSON.stringify(this.#value)}, not ${words.join(' or ')}`);
    return word;
  }

  list<T>(read: (item: JsonReader) => T): readonly T[] {
    if (!Array.isArray(this.#value) || this.#value.length > MAX_ITEMS)
      throw this.#wrong(`a list of at most ${MAX_ITEMS} items`);
    return this.#value.map((item, i) => read(new JsonReader(item, `${this.#path}[${i}]`)));
  }

  /** Reads a list of non-negative integers. */
  counts(): readonly number[] {
    const value = this.#value;
    if (Array.isArray(value) && value.length <= MAX_ITEMS && value.every(isCount)) return value;
    return this.list((item) => item.count());
  }

  /** Reads an object with arbitrary keys. */
  map<T>(read: (item: JsonReader) => T): Readonly<Record<string, T>> {
    const value = this.#value;
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw this.#wrong('an object');
    return Object.fromEntries(
      Object.entries(value).map(([key, item]: [string, unknown]) => [
        key,
        read(new JsonReader(item, `${this.#path}.${key}`)),
      ]),
    );
  }

  /** Undefined when absent. */
  optional<T>(read: (item: JsonReader) => T): T | undefined {
    return this.#value === undefined ? undefined : read(this);
  }

  #wrong(wanted: string): KvError {
    return unreadable(this.#path, this.#value === undefined ? 'is missing' : `is not ${wanted}`);
  }
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

function unreadable(what: string, why: string, cause?: unknown): KvError {
  return new KvError('KV_FORMAT_UNKNOWN', `${what} ${why}`, { cause });
}
