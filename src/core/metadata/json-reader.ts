import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { KvError } from '../errors.js';

/** Maximum length of a list or map in metadata; enough for 10,000 members. */
export const MAX_ITEMS = 16_384;
/** Maximum string length. */
const MAX_TEXT = 1024;

export type Read<T> = (reader: JsonReader) => T;

export interface Optional<T> {
  readonly ifPresent: Read<T>;
}

/** How to read each field of an object. */
export type Shape = Readonly<Record<string, Read<unknown> | Optional<unknown>>>;

type FieldsOf<S> = {
  readonly [K in keyof S as S[K] extends Read<unknown> ? K : never]: ValueOf<S[K]>;
} & {
  readonly [K in keyof S as S[K] extends Read<unknown> ? never : K]?: ValueOf<S[K]>;
};

type ValueOf<F> = F extends Read<infer T> | Optional<infer T> ? T : never;

type VariantOf<V> = { [K in keyof V]: { readonly kind: K } & FieldsOf<V[K]> }[keyof V];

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
    const json = utf8DecodeStrict(bytes);
    if (json === undefined) throw unreadable(what, 'is not UTF-8');
    try {
      return new JsonReader(JSON.parse(json), what);
    } catch (error) {
      throw unreadable(what, 'is not JSON', error);
    }
  }

  /** Reads an object that has no fields other than those of the shape. */
  object<S extends Shape>(shape: S): FieldsOf<S> {
    const value = this.#value;
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw this.#buildTypeError('an object');
    const extra = Object.keys(value).find((key) => !Object.hasOwn(shape, key));
    if (extra !== undefined)
      throw unreadable(this.#path, `has the unknown field ${JSON.stringify(extra)}`);
    return this.pick(shape);
  }

  /** Reads the fields of the shape, and ignores others, which a later release may add. */
  pick<S extends Shape>(shape: S): FieldsOf<S> {
    const fields: Record<string, unknown> = {};
    for (const [key, read] of Object.entries(shape)) {
      const member = this.field(key);
      if (typeof read === 'function') fields[key] = read(member);
      else if (member.#value !== undefined) fields[key] = read.ifPresent(member);
    }
    return fields as FieldsOf<S>;
  }

  /** Reads an object whose field `kind` selects the shape of its other fields. */
  variant<V extends Readonly<Record<string, Shape>>>(shapes: V): VariantOf<V> {
    const kind = this.field('kind').oneOf(Object.keys(shapes));
    return this.object({ kind: text, ...shapes[kind] }) as VariantOf<V>;
  }

  /** Reads one field of an object without checking the others. */
  field(key: string): JsonReader {
    const value = this.#value;
    if (typeof value !== 'object' || value === null) throw this.#buildTypeError('an object');
    const member: unknown = Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
    return new JsonReader(member, `${this.#path}.${key}`);
  }

  text(max = MAX_TEXT): string {
    if (typeof this.#value !== 'string' || this.#value.length > max)
      throw this.#buildTypeError(`a string of at most ${max} characters`);
    return this.#value;
  }

  /** Reads a non-negative integer. */
  count(): number {
    if (!isCount(this.#value)) throw this.#buildTypeError('a whole number');
    return this.#value;
  }

  countOrText(): number | string {
    return typeof this.#value === 'string' ? this.text() : this.count();
  }

  flag(): boolean {
    if (typeof this.#value !== 'boolean') throw this.#buildTypeError('true or false');
    return this.#value;
  }

  /** Reads one of the given strings. */
  oneOf<T extends string>(words: readonly T[]): T {
    const word = words.find((candidate) => candidate === this.#value);
    if (word === undefined)
      throw unreadable(this.#path, `is ${JSON.stringify(this.#value)}, not ${words.join(' or ')}`);
    return word;
  }

  list<T>(read: Read<T>): readonly T[] {
    if (!Array.isArray(this.#value) || this.#value.length > MAX_ITEMS)
      throw this.#buildTypeError(`a list of at most ${MAX_ITEMS} items`);
    return this.#value.map((item, i) => read(new JsonReader(item, `${this.#path}[${i}]`)));
  }

  /** Reads a list of non-negative integers. */
  counts(): readonly number[] {
    const value = this.#value;
    if (Array.isArray(value) && value.length <= MAX_ITEMS && value.every(isCount)) return value;
    return this.list((item) => item.count());
  }

  /** Reads an object with arbitrary keys. */
  map<T>(read: Read<T>): Readonly<Record<string, T>> {
    const value = this.#value;
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw this.#buildTypeError('an object');
    return Object.fromEntries(
      Object.entries(value).map(([key, item]: [string, unknown]) => [
        key,
        read(new JsonReader(item, `${this.#path}.${key}`)),
      ]),
    );
  }

  /** Reads a value that may be absent, in which case the result is undefined. */
  optional<T>(read: Read<T>): T | undefined {
    return this.#value === undefined ? undefined : read(this);
  }

  #buildTypeError(wanted: string): KvError {
    return unreadable(this.#path, this.#value === undefined ? 'is missing' : `is not ${wanted}`);
  }
}

export const text: Read<string> = (reader) => reader.text();
export const count: Read<number> = (reader) => reader.count();
export const counts: Read<readonly number[]> = (reader) => reader.counts();
export const flag: Read<boolean> = (reader) => reader.flag();
/** Leaves a field for the caller to read later. */
export const unread: Read<JsonReader> = (reader) => reader;

export function oneOf<const T extends string>(words: readonly T[]): Read<T> {
  return (reader) => reader.oneOf(words);
}

export function listOf<T>(read: Read<T>): Read<readonly T[]> {
  return (reader) => reader.list(read);
}

export function mapOf<T>(read: Read<T>): Read<Readonly<Record<string, T>>> {
  return (reader) => reader.map(read);
}

export function objectOf<S extends Shape>(shape: S): Read<FieldsOf<S>> {
  return (reader) => reader.object(shape);
}

/** Lists the kinds that `variant` accepts with these shapes. */
export function kindsOf<K extends string>(shapes: Readonly<Record<K, Shape>>): readonly K[] {
  return Object.keys(shapes) as K[];
}

/** An absent field stays absent, as in `name?: T`. */
export function optional<T>(read: Read<T>): Optional<T> {
  return { ifPresent: read };
}

/** An absent field reads as undefined, as in `name: T | undefined`. */
export function orUndefined<T>(read: Read<T>): Read<T | undefined> {
  return (reader) => reader.optional(read);
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

function unreadable(what: string, why: string, cause?: unknown): KvError {
  return new KvError('KV_FORMAT_UNKNOWN', `${what} ${why}`, { cause });
}
