import type { KvClient } from '../../client/client.js';
import type { KeyRecord } from './records.js';
import { retryWhileLimited } from './retry-while-limited.js';

/** Where and how a record is stored. */
export interface RecordTarget {
  readonly client: KvClient;
  readonly hasSiblings: boolean;
  readonly namespace: string;
  readonly level?: string | undefined;
  /** Applies to values without an expiry of their own. */
  readonly ttlMs?: number | undefined;
  /** The time of the target cluster. */
  readonly nowMs: () => number;
  /** Cancels the requests. */
  readonly signal: AbortSignal;
  /** Ends the wait for a rate limit. */
  readonly halted: AbortSignal;
}

/**
 * Replaces a key's values with a record's, or deletes the key if it has none. Writes that share a
 * context replace the key's siblings, but not each other. `onStored` is called after each value.
 * @throws KvError
 */
export async function storeRecord(
  { key, values }: KeyRecord,
  target: RecordTarget,
  onStored?: () => void,
): Promise<void> {
  const { client, hasSiblings, namespace, level, nowMs, signal, halted } = target;
  const read = hasSiblings
    ? await retryWhileLimited(halted, () => client.exists(key, { namespace, level, signal }))
    : undefined;
  const options = { namespace, level, signal, context: read?.context };
  if (values.length === 0) await retryWhileLimited(halted, () => client.delete(key, options));
  for (const { value, expiresAtMs, ttlMs: ownMs = target.ttlMs } of values) {
    await retryWhileLimited(halted, async () => {
      const ttlMs = expiresAtMs === undefined ? ownMs : expiresAtMs - nowMs();
      if (ttlMs === undefined || ttlMs > 0) await client.put(key, value, { ttlMs, ...options });
    });
    onStored?.();
  }
}
