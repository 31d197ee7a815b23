import { badUsage } from '../../core/errors.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { nearest, shortened } from '../../stdx/nearest.js';

/** A key or a value. Strings are stored as UTF-8, other types as raw bytes. */
export type BytesLike = string | Uint8Array | ArrayBuffer;

/** Size of the buffer that copies share, and the range of copy sizes that use it. */
const SHARED_BYTES = 64 * 1024;
const SHARED_FROM_BYTES = 64;
const SHARED_TO_BYTES = 4 * 1024;
let shared = new Uint8Array(0);
let sharedBytes = 0;

/** The common prototype of all typed arrays. */
const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object;

/**
 * Copies the bytes of a key or value, so the caller can reuse its buffer immediately without
 * affecting retries.
 * @throws TypeError for an unsupported type, or a string that UTF-8 cannot encode
 */
export function bytesOf(name: string, given: unknown): Uint8Array {
  if (typeof given === 'string') {
    if (given.isWellFormed()) return utf8Encode(given);
    const problem = 'an unpaired surrogate, which UTF-8 cannot encode';
    throw new TypeError(`${name} contains ${problem}: pass its bytes as a Uint8Array`);
  }
  if (isUint8Array(given)) return copyOf(given);
  if (isArrayBuffer(given)) return copyOf(new Uint8Array(given));
  const wanted = `${name} must be a string, a Uint8Array or an ArrayBuffer`;
  // A value must not reach a log.
  const type = typeof given === 'number' ? 'a number' : describe(given);
  throw new TypeError(`${wanted}, not ${type}${adviceFor(given)}`);
}

/**
 * Copies bytes. Small copies share a buffer, because a separate allocation costs more than the
 * copy.
 */
function copyOf(given: Uint8Array): Uint8Array {
  const { length } = given;
  if (length < SHARED_FROM_BYTES || length > SHARED_TO_BYTES) return new Uint8Array(given);
  if (sharedBytes + length > shared.length) {
    shared = new Uint8Array(SHARED_BYTES);
    sharedBytes = 0;
  }
  const copy = shared.subarray(sharedBytes, sharedBytes + length);
  copy.set(given);
  sharedBytes += length;
  return copy;
}

/** Also accepts a Buffer, or an array from another realm such as a test runner's. */
function isUint8Array(given: unknown): given is Uint8Array {
  return Reflect.get(typedArray, Symbol.toStringTag, given) === 'Uint8Array';
}

function isArrayBuffer(given: unknown): given is ArrayBuffer {
  return given instanceof ArrayBuffer || tagOf(given) === 'ArrayBuffer';
}

function tagOf(given: unknown): string {
  return Object.prototype.toString.call(given).slice('[object '.length, -1);
}

/** Describes a value of the wrong type for an error message. */
function describe(given: unknown): string {
  if (given === undefined || given === null) return String(given);
  if (typeof given === 'string') return `the string ${JSON.stringify(shortened(given))}`;
  if (typeof given === 'number') return `the number ${given}`;
  const name = typeof given === 'object' ? tagOf(given) : typeof given;
  return /^[aeio]/i.test(name) ? `an ${lowered(name)}` : `a ${lowered(name)}`;
}

function lowered(name: string): string {
  return name === 'Object' || name === 'Array' ? name.toLowerCase() : name;
}

function adviceFor(given: unknown): string {
  if (typeof given === 'number' || typeof given === 'bigint') return ': use String(...)';
  if (ArrayBuffer.isView(given))
    return ': pass its bytes, new Uint8Array(x.buffer, x.byteOffset, x.byteLength)';
  const tag = tagOf(given);
  if (tag === 'Promise') return ': await it first';
  return tag === 'Object' || tag === 'Array' ? ': use JSON.stringify(...)' : '';
}

/** Validates one argument or option, and throws a TypeError that names it if its type is wrong. */
export type Check = (name: string, given: unknown) => void;

/** One check for each option that a function accepts. */
export type OptionChecks<T> = { readonly [Name in keyof T]-?: Check };

type Checks = Readonly<Record<string, Check>>;
type Fields = Readonly<Record<string, unknown>>;

/** Builds a check from a predicate. `wanted` completes the phrase "must be". */
export function check(wanted: string, accepts: (given: unknown) => boolean): Check {
  return (name, given) => {
    if (!accepts(given)) throw new TypeError(`${name} must be ${wanted}, not ${describe(given)}`);
  };
}

export const TEXT = check('a string', (given) => typeof given === 'string');
export const FLAG = check('true or false', (given) => typeof given === 'boolean');
export const FUNCTION = check('a function', (given) => typeof given === 'function');
export const NUMBER = check('a number', (given) => typeof given === 'number');
export const TIMEOUT = check(
  'a number of milliseconds',
  (given) => typeof given === 'number' && !Number.isNaN(given),
);
export const AGE = check(
  'a number of milliseconds, 0 or more',
  (given) => typeof given === 'number' && given >= 0,
);

/** An empty name usually comes from an unset variable, and must not stand for a default. */
export const NAME: Check = (name, given) => {
  TEXT(name, given);
  if (given === '') throw badUsage(`${name} is empty: give a name, or leave it out`);
};

/** The type of `bytesOf`, which checks the rest when it copies. */
export const BYTES: Check = (name, given) => {
  if (typeof given !== 'string' && !isUint8Array(given)) bytesOf(name, given);
};

export const EXPIRY = check(
  'a number or "never"',
  (given) => given === 'never' || typeof given === 'number',
);

/** Accepts only the given strings. */
export function oneOf(...texts: readonly string[]): Check {
  const wanted = texts.map((text) => JSON.stringify(text)).join(' or ');
  return check(wanted, (given) => typeof given === 'string' && texts.includes(given));
}

/** Accepts any object. `wanted` completes the phrase "must be". */
export function anyObject(wanted: string): Check {
  return check(wanted, (given) => typeof given === 'object' && given !== null);
}

/** Accepts an object that has all `required` fields, and no others but the `optional` ones. */
export function objectWith(wanted: string, required: Checks, optional: Checks = {}): Check {
  const isObject = anyObject(wanted);
  const checks = { ...required, ...optional };
  const needed = Object.keys(required);
  return (name, given) => {
    isObject(name, given);
    checkFields(given as Fields, checks, name);
    for (const field of needed)
      if (((given as Fields)[field] ?? undefined) === undefined)
        required[field]!(`${name}.${field}`, (given as Fields)[field]);
  };
}

/** Accepts an object with a `kind`, if it passes the check for that kind. */
export function byKind(wanted: string, kinds: Checks): Check {
  const isObject = anyObject(wanted);
  const isKind = oneOf(...Object.keys(kinds));
  return (name, given) => {
    isObject(name, given);
    const { kind } = given as { readonly kind: string };
    isKind(`${name}.kind`, kind);
    kinds[kind]!(name, given);
  };
}

/** Accepts an array if every item passes the check. */
export function arrayOf(checkItem: Check): Check {
  const isArray = check('an array', Array.isArray);
  return (name, given) => {
    isArray(name, given);
    for (const [i, item] of (given as readonly unknown[]).entries())
      checkItem(`${name}[${i}]`, item);
  };
}

/**
 * Validates option names and types at run time, for callers in plain JavaScript. `undefined` and
 * `null` count as omitted, under any name.
 * @throws TypeError naming the option
 */
export function checkOptions<T>(
  given: T,
  checks: OptionChecks<T>,
  required?: readonly (keyof T & string)[],
): void {
  if (typeof given !== 'object' || given === null)
    throw new TypeError(`the options must be an object, not ${describe(given)}`);
  checkFields(given as Fields, checks);
  if (required !== undefined) for (const name of required) checks[name](name, given[name]);
}

/** For a call without options, which would otherwise seem to obey them. @throws TypeError */
export function refuseOptions(given: unknown): void {
  if (given !== undefined) checkOptions<unknown>(given, {});
}

/** `owner` names a nested object. */
function checkFields(given: Fields, checks: Checks, owner?: string): void {
  const prototype: unknown = Object.getPrototypeOf(given);
  // The second test passes the literals of another realm, such as a test runner's.
  if (
    prototype !== Object.prototype &&
    Object.getPrototypeOf(prototype ?? Object.prototype) !== null
  )
    checkPrototype(given, checks, owner);
  for (const name of Object.keys(given)) {
    const value = given[name];
    if (value === undefined || value === null) continue;
    if (!Object.hasOwn(checks, name)) throw unknownField(name, Object.keys(checks), owner);
    checks[name]!(owner === undefined ? name : `${owner}.${name}`, value);
  }
}

/** Only own fields are checked and copied, so a Map or an inherited field would be missed. */
function checkPrototype(given: Fields, checks: Checks, owner = 'the options'): void {
  if (tagOf(given) !== 'Object')
    throw new TypeError(`${owner} must be a plain object, not ${describe(given)}`);
  const names = [...Object.keys(checks), ...Object.keys(Object.getPrototypeOf(given) as object)];
  const inherited = names.find((name) => name in given && !Object.hasOwn(given, name));
  if (inherited !== undefined)
    throw new TypeError(`${inherited} is inherited by ${owner}: pass a plain object`);
}

function unknownField(name: string, names: readonly string[], owner?: string): TypeError {
  const quoted = JSON.stringify(shortened(name));
  const noun = owner === undefined ? 'option' : 'field';
  const valid = names.length > 0 ? `valid ${noun}s are ${names.join(', ')}` : 'this call has none';
  const suggestion = nearest(name, names);
  const next = suggestion === undefined ? valid : `use ${suggestion}`;
  const place = owner === undefined ? '' : ` in ${owner}`;
  return new TypeError(`unknown ${noun} ${quoted}${place}: ${next}`);
}
