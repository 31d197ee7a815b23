import { utf8Encode } from '../stdx/bytes.js';
import { nearest, shortened } from '../stdx/nearest.js';

/** A key or a value: a string is stored as UTF-8, the others as the bytes that they hold. */
export type BytesLike = string | Uint8Array | ArrayBuffer;

/** Size of the memory that copies share, and of the smallest and the largest copy in it. */
const SHARED_BYTES = 64 * 1024;
const SHARED_FROM_BYTES = 64;
const SHARED_TO_BYTES = 4 * 1024;
let shared = new Uint8Array(0);
let sharedBytes = 0;

/** What all typed arrays inherit from. */
const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object;

/**
 * A copy of the bytes of a key or a value: the caller may reuse its buffer at once, while retries still send what was passed.
 * @throws TypeError for any other type, and for a string that UTF-8 cannot hold
 */
export function bytesOf(name: string, given: unknown): Uint8Array {
  if (typeof given === 'string') {
    if (given.isWellFormed()) return utf8Encode(given);
    const problem = 'half of a surrogate pair, which UTF-8 cannot hold';
    throw new TypeError(`${name} contains ${problem}: pass its bytes as a Uint8Array`);
  }
  if (isUint8Array(given)) return copyOf(given);
  if (isArrayBuffer(given)) return copyOf(new Uint8Array(given));
  const wanted = `${name} must be a string, a Uint8Array or an ArrayBuffer`;
  throw new TypeError(`${wanted}, not ${describe(given)}${adviceFor(given)}`);
}

/** A copy; those of small values share memory, because memory of its own costs more than the copy. */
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

/** True also for a Buffer, and for an array from another realm, such as that of a test runner. */
function isUint8Array(given: unknown): given is Uint8Array {
  return Reflect.get(typedArray, Symbol.toStringTag, given) === 'Uint8Array';
}

function isArrayBuffer(given: unknown): given is ArrayBuffer {
  return given instanceof ArrayBuffer || tagOf(given) === 'ArrayBuffer';
}

function tagOf(given: unknown): string {
  return Object.prototype.toString.call(given).slice('[object '.length, -1);
}

/** A value that has the wrong type, as a message names it. */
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

/** Checks one argument or option, and names it in the TypeError when it has the wrong type. */
export type Check = (name: string, given: unknown) => void;

/** A check for each option that a function knows. */
export type OptionChecks<T> = { readonly [Name in keyof T]-?: Check };

/** A check by a predicate; `wanted` completes "must be". */
export function check(wanted: string, accepts: (given: unknown) => boolean): Check {
  return (name, given) => {
    if (!accepts(given)) throw new TypeError(`${name} must be ${wanted}, not ${describe(given)}`);
  };
}

export const TEXT = check('a string', (given) => typeof given === 'string');
export const FLAG = check('true or false', (given) => typeof given === 'boolean');
export const NUMBER = check('a number', (given) => typeof given === 'number');
/** NaN is refused: it comes from a calculation that went wrong, and no time limit would ever pass. */
export const MILLISECONDS = check(
  'a number of milliseconds',
  (given) => typeof given === 'number' && !Number.isNaN(given),
);

/** One of a few strings. */
export function oneOf(...texts: readonly string[]): Check {
  const wanted = texts.map((text) => JSON.stringify(text)).join(' or ');
  return check(wanted, (given) => typeof given === 'string' && texts.includes(given));
}

/** An object whose fields pass their own checks; it may have others. */
export function objectWith(wanted: string, fields: Readonly<Record<string, Check>> = {}): Check {
  const isObject = check(wanted, (given) => typeof given === 'object' && given !== null);
  return (name, given) => {
    isObject(name, given);
    for (const [field, checkField] of Object.entries(fields))
      checkField(`${name}.${field}`, (given as Readonly<Record<string, unknown>>)[field]);
  };
}

/** An array of which each item passes. */
export function arrayOf(checkItem: Check): Check {
  const isArray = check('an array', Array.isArray);
  return (name, given) => {
    isArray(name, given);
    for (const [i, item] of (given as readonly unknown[]).entries())
      checkItem(`${name}[${i}]`, item);
  };
}

/**
 * Checks the options of a call: TypeScript refuses a wrong name or type, plain JavaScript does not. `undefined` and `null` count as
 * not given.
 * @throws TypeError naming the option
 */
export function checkOptions<T>(
  given: T,
  checks: OptionChecks<T>,
  rules: { readonly ignoreUnknown?: boolean; readonly required?: readonly (keyof T)[] } = {},
): void {
  if (typeof given !== 'object' || given === null)
    throw new TypeError(`the options must be an object, not ${describe(given)}`);
  for (const [name, value] of Object.entries(given)) {
    if (Object.hasOwn(checks, name)) {
      if (value !== undefined && value !== null) checks[name as keyof T](name, value);
    } else if (rules.ignoreUnknown !== true) throw unknownOption(name, Object.keys(checks));
  }
  for (const name of rules.required ?? []) checks[name](String(name), given[name]);
}

function unknownOption(name: string, names: readonly string[]): TypeError {
  const meant = nearest(name, names);
  const next = meant === undefined ? `the options are ${names.join(', ')}` : `use ${meant}`;
  return new TypeError(`there is no option ${JSON.stringify(shortened(name))}: ${next}`);
}
