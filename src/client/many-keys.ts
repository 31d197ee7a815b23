import { KvError } from '../core/errors.js';
import { toHex } from '../stdx/bytes.js';
import { bytesOf, type BytesLike } from './arguments.js';

/** Keys of one call that are under way at once; the client itself decides how many of them it sends. */
const AT_ONCE = 2048;

/** One key that failed, as the program gave it, and why. */
export interface KeyFailure {
  readonly key: BytesLike;
  readonly error: KvError;
}

/**
 * Some keys of `getMany`, `putMany` or `deleteMany` failed; all others were read, stored or deleted. `code` is that of the first
 * failure, and `outcome` is `not_applied` only when that is certain for every key that failed.
 */
export class KvManyError<T = unknown> extends KvError {
  /** The keys that failed, in their order. */
  readonly failures: readonly KeyFailure[];
  /** What the call would have returned, with `undefined` in the place of each key that failed. */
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
      cause: error,
    });
    this.name = 'KvManyError';
    this.failures = failures;
    this.results = results;
  }
}

/** A key as the program gave it, and a copy of its bytes. */
interface GivenKey {
  readonly given: BytesLike;
  readonly bytes: Uint8Array;
}

/** All keys are checked before the first one is sent. @throws TypeError naming the one that has the wrong type */
export function keysOf(keys: Iterable<BytesLike>): readonly GivenKey[] {
  return listOf('keys', keys).map((given, i) => ({ given, bytes: bytesOf(`keys[${i}]`, given) }));
}

/** The same for keys with values. Where a key stands twice, its last value is the one that is written. */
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
  const last = new Map(list.map(({ bytes, value }) => [toHex(bytes), value]));
  return { keys: list, values: list.map(({ bytes, value }) => last.get(toHex(bytes)) ?? value) };
}

function listOf<T>(name: string, given: Iterable<T>): readonly T[] {
  // A string is iterable too, but its characters are not what was meant.
  const isList = typeof given === 'object' && !ArrayBuffer.isView(given);
  if (isList && Symbol.iterator in Object(given)) return [...given];
  const wanted =
    name === 'keys'
      ? 'an array, or a Set'
      : 'a Map, or an array of [key, value]: use Object.entries(...)';
  throw new TypeError(`${name} must be ${wanted}`);
}

/**
 * Runs one operation for each key. A key that fails does not end the others, unless no node answers any more: then the rest is not
 * sent, so that a long list does not wait for the time limit of each of its keys.
 * @throws KvManyError when a key failed
 */
export async function runMany<T>(
  keys: readonly GivenKey[],
  run: (key: Uint8Array, i: number) => Promise<T>,
): Promise<readonly T[]> {
  const results = new Array<T | undefined>(keys.length).fill(undefined);
  const failures: (KeyFailure | undefined)[] = [];
  let next = 0;
  let lostInRow = 0;
  const work = async (): Promise<void> => {
    while (next < keys.length) {
      const i = next++;
      const { given, bytes } = keys[i]!;
      try {
        if (lostInRow >= AT_ONCE) throw notSent();
        results[i] = await run(bytes, i);
        lostInRow = 0;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        failures[i] = { key: given, error };
        lostInRow = error.row.retryable && error.code !== 'KV_CANCELLED' ? lostInRow + 1 : 0;
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, keys.length) }, work));
  const [first, ...others] = failures.filter((failure) => failure !== undefined);
  if (first !== undefined) throw new KvManyError([first, ...others], results);
  // Without a failure each key has its result.
  return results as readonly T[];
}

function notSent(): KvError {
  const message = `not sent, because the ${AT_ONCE} keys before it failed too`;
  return new KvError('KV_UNAVAILABLE', message);
}
