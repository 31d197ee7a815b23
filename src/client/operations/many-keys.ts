import { KvError } from '../../core/errors.js';
import { abridge, LOGGED_KEY_BYTES } from '../../stdx/abridge.js';
import { shareClass } from '../../stdx/share-class.js';
import { bytesOf, type BytesLike } from '../input/arguments.js';

/** Maximum concurrent keys per call. The client's window decides how many of them are in flight. */
const AT_ONCE = 2048;
/** The most failures or results that a logged error lists. */
const LOGGED = 5;

/** A failed key, as the caller passed it, and its error. */
export interface KeyFailure {
  readonly key: BytesLike;
  readonly error: KvError;
}

/**
 * Thrown when some keys of `getMany`, `putMany` or `deleteMany` fail. All other keys succeeded.
 * `code` comes from the first failure. `outcome` is `not_applied` only if that holds for every
 * failed key.
 */
export class KvManyError<T = unknown> extends KvError {
  /** The failed keys, in input order. */
  readonly failures: readonly KeyFailure[];
  /** The results in input order, with `undefined` for each failed key. */
  readonly results: readonly (T | undefined)[];

  constructor(
    failures: readonly [KeyFailure, ...KeyFailure[]],
    results: readonly (T | undefined)[],
  ) {
    const [{ error }] = failures;
    super(error.code, `${failures.length} of ${results.length} keys failed: ${error.message}`, {
      outcome: failures.every((one) => one.error.outcome === 'not_applied')
        ? 'not_applied'
        : 'unknown',
      replicas: error.replicas,
      hints: error.hints,
      retryAfterMs: error.retryAfterMs,
      limitScope: error.limitScope,
      cause: error,
    });
    this.name = 'KvManyError';
    this.failures = failures;
    this.results = results;
    abridge(this, 'failures', {
      isLogged: failures.length <= LOGGED && failures.every(hasShortKey),
    });
    abridge(this, 'results', { isLogged: results.length <= LOGGED && !results.some(hasValue) });
  }
}

shareClass(KvManyError, 'kv.KvManyError');

function hasValue(result: unknown): boolean {
  return (result as { readonly value?: unknown } | undefined)?.value !== undefined;
}

function hasShortKey({ key }: KeyFailure): boolean {
  return (typeof key === 'string' ? key.length : key.byteLength) <= LOGGED_KEY_BYTES;
}

const bulkOptions = new WeakSet<object>();

/** Returns a copy of a call's options, by which the dispatcher recognises each of its keys. */
export function forBulkCall<Options extends object>(options: Options): Options {
  const marked = { ...options };
  bulkOptions.add(marked);
  return marked;
}

export function isOfBulkCall(options: object): boolean {
  return bulkOptions.has(options);
}

/** A key as the caller passed it, and a copy of its bytes. */
export interface GivenKey {
  readonly given: BytesLike;
  readonly bytes: Uint8Array;
}

/** Validates and copies all keys before any is sent. @throws TypeError naming the invalid key */
export function keysOf(keys: Iterable<BytesLike>): readonly GivenKey[] {
  return listOf('keys', keys).map((given, i) => ({ given, bytes: bytesOf(`keys[${i}]`, given) }));
}

/** Like `keysOf`, for key-value pairs. If a key repeats, its last value wins. */
export function entriesOf(entries: Iterable<readonly [key: BytesLike, value: BytesLike]>): {
  readonly keys: readonly GivenKey[];
  readonly values: readonly Uint8Array[];
} {
  const list = listOf('entries', entries).map((entry: unknown, i) => {
    if (!Array.isArray(entry) || entry.length !== 2)
      throw new TypeError(`entries[${i}] must be an array [key, value]`);
    const [given, value] = entry as [BytesLike, BytesLike];
    return {
      given,
      bytes: bytesOf(`the key of entries[${i}]`, given),
      value: bytesOf(`the value of entries[${i}]`, value),
    };
  });
  const last = new Map(list.map(({ bytes, value }) => [bytes.toHex(), value]));
  return { keys: list, values: list.map(({ bytes, value }) => last.get(bytes.toHex()) ?? value) };
}

function listOf<T>(name: string, given: Iterable<T>): readonly T[] {
  // A string is iterable too, but the caller does not mean a list of characters.
  const isList = typeof given === 'object' && !ArrayBuffer.isView(given);
  if (isList && Symbol.iterator in Object(given)) return [...given];
  const wanted =
    name === 'keys'
      ? 'an array or a Set'
      : 'a Map or an array of [key, value]: use Object.entries(...)';
  throw new TypeError(`${name} must be ${wanted}`);
}

/**
 * Runs one operation per key. A failed key does not stop the others. If the cluster stops
 * responding, however, the remaining keys are skipped, so that a long list does not wait for each
 * key to time out.
 * @throws KvManyError if any key fails
 */
export async function runMany<T>(
  keys: readonly GivenKey[],
  run: (key: Uint8Array, i: number) => Promise<T>,
): Promise<readonly T[]> {
  const results = new Array<T | KvError>(keys.length);
  let next = 0;
  let lostInRow = 0;
  const work = async (): Promise<void> => {
    while (next < keys.length) {
      const i = next++;
      const { bytes } = keys[i]!;
      try {
        if (lostInRow >= AT_ONCE) throw notSent();
        results[i] = await run(bytes, i);
        lostInRow = 0;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        results[i] = error;
        lostInRow = error.row.retryable && error.code !== 'KV_CANCELLED' ? lostInRow + 1 : 0;
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, keys.length) }, work));
  return manyResults(keys, results);
}

/** Returns the result of each key. @throws KvManyError if any is an error */
export function manyResults<T>(
  keys: readonly GivenKey[],
  ends: readonly (T | KvError)[],
): readonly T[] {
  const failures: KeyFailure[] = [];
  for (const [at, error] of ends.entries())
    if (error instanceof KvError) failures.push({ key: keys[at]!.given, error });
  const [first, ...others] = failures;
  // Nothing failed, so every key has a result.
  if (first === undefined) return ends as readonly T[];
  const results = ends.map((end) => (end instanceof KvError ? undefined : end));
  throw new KvManyError([first, ...others], results);
}

function notSent(): KvError {
  const message = `not sent, because the previous ${AT_ONCE} keys failed`;
  return new KvError('KV_UNAVAILABLE', message);
}
