import type { KvClient, WriteResult } from '../../client/client.js';
import type { Version } from '../../core/version/version.js';
import type { KeyRecord } from './records.js';
import { retryWhileLimited } from './retry-while-limited.js';

/** Where and how a record is stored. */
export interface RecordTarget {
  readonly client: KvClient;
  readonly hasSiblings: boolean;
  readonly namespace: string;
  readonly level?: string | undefined;
  /** Applies to values without an expiry of their own. `never` overrides the namespace's default. */
  readonly ttlMs?: number | 'never' | undefined;
  /** Cancels the requests. */
  readonly signal: AbortSignal;
  /** Ends the wait for a rate limit. */
  readonly halted: AbortSignal;
  /** Awaited before each attempt to write. */
  readonly beforeWrite?: (() => Promise<void>) | undefined;
}

/**
 * Replaces a key's values with a record's, or deletes the key if it has none. Writes that share a
 * context replace the key's siblings, but not each other. `onStored` is called after each value.
 * Returns the version of the last write. @throws KvError
 */
export async function storeRecord(
  { key, values }: KeyRecord,
  target: RecordTarget,
  onStored?: () => void,
): Promise<Version> {
  const { client, hasSiblings, namespace, level, signal, halted, beforeWrite } = target;
  const write = (attempt: () => Promise<WriteResult>): Promise<WriteResult> =>
    retryWhileLimited(halted, beforeWrite ? () => beforeWrite().then(attempt) : attempt);
  const read = hasSiblings
    ? await retryWhileLimited(halted, () => client.exists(key, { namespace, level, signal }))
    : undefined;
  const options = { namespace, level, signal, context: read?.context };
  let last: WriteResult | undefined;
  for (const { value, expiresAtMs, ttlMs = target.ttlMs } of values) {
    const timed =
      expiresAtMs !== undefined
        ? { expiresAtMs: Math.max(0, expiresAtMs), ...options }
        : ttlMs === 'never'
          ? { expiresAtMs: ttlMs, ...options }
          : { ttlMs, ...options };
    last = await write(() => client.put(key, value, timed));
    onStored?.();
  }
  return (last ?? (await write(() => client.delete(key, options)))).version;
}
