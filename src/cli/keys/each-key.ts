import { KvManyError } from '../../client/operations/many-keys.js';

/** Maximum number of concurrent operations per command. */
const AT_ONCE = 32;

/** The outcome of the operation on one key. */
export type KeyOutcome<T> =
  | { readonly kind: 'done'; readonly key: Uint8Array; readonly result: T }
  | { readonly kind: 'failed'; readonly key: Uint8Array; readonly error: unknown };

/**
 * Runs an operation on every key with bounded concurrency. Results keep their order, and a failure
 * does not stop the rest.
 */
export async function eachKey<T>(
  keys: readonly Uint8Array[],
  run: (key: Uint8Array) => Promise<T>,
): Promise<readonly KeyOutcome<T>[]> {
  const settled: KeyOutcome<T>[] = [];
  for (let from = 0; from < keys.length; from += AT_ONCE) {
    const part = keys.slice(from, from + AT_ONCE);
    settled.push(...(await Promise.all(part.map((key) => settle(key, run)))));
  }
  return settled;
}

/** Returns the outcomes of one call for all keys, such as `getMany`. */
export async function allKeys<T>(
  keys: readonly Uint8Array[],
  call: Promise<readonly T[]>,
): Promise<readonly KeyOutcome<T>[]> {
  const { results, failures } = await call.then(
    (all) => ({ results: all, failures: [] }),
    (error: unknown) => {
      if (error instanceof KvManyError) return error as KvManyError<T>;
      return { results: [], failures: keys.map(() => ({ error })) };
    },
  );
  let failed = 0;
  return keys.map((key, at) => {
    const result = results[at];
    if (result !== undefined) return { kind: 'done', key, result };
    return { kind: 'failed', key, error: failures[failed++]?.error };
  });
}

async function settle<T>(
  key: Uint8Array,
  run: (key: Uint8Array) => Promise<T>,
): Promise<KeyOutcome<T>> {
  try {
    return { kind: 'done', key, result: await run(key) };
  } catch (error) {
    return { kind: 'failed', key, error };
  }
}
