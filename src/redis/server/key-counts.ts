import { tokenOf } from '../../core/ring/token.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { ScanResult } from '../../core/scan/scan-messages.js';

const COUNTED_KEYS = 10_000;
const REFRESH_MS = 60_000;

export interface KeyCount {
  readonly keys: number;
  readonly expiring: number;
  readonly meanTtlMs: number;
}

type Pages = AsyncIterable<Pick<ScanResult, 'entries' | 'progress'>>;

interface Remembered {
  count?: KeyCount;
  refresh?: Promise<void>;
  /** Monotonic. */
  dueMs: number;
}

/** Counts the keys of a listener's databases, and remembers the counts for INFO. */
export class KeyCounts {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #byNamespace = new Map<string, Remembered>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  known(namespace: string): KeyCount | undefined {
    return this.#byNamespace.get(namespace)?.count;
  }

  /** Also discards a count that is under way. */
  forget(namespace: string): void {
    this.#byNamespace.delete(namespace);
  }

  /** @throws KvError */
  async count(namespace: string, pages: Pages): Promise<KeyCount> {
    const entry = this.#entryOf(namespace);
    entry.dueMs = this.#clock.monotonicMs() + REFRESH_MS;
    const count = await countKeys(pages, this.#clock.wallMs());
    entry.count = count;
    return count;
  }

  /** Counts at most once a minute. After a failure, the earlier count stays. */
  async refresh(namespace: string, pages: Pages): Promise<void> {
    const entry = this.#entryOf(namespace);
    if (this.#clock.monotonicMs() >= entry.dueMs)
      entry.refresh = this.count(namespace, pages).then(
        () => undefined,
        (error: unknown) => this.#log.warn('could not count keys for INFO', { namespace, error }),
      );
    await entry.refresh;
  }

  #entryOf(namespace: string): Remembered {
    const entry = this.#byNamespace.get(namespace) ?? { dueMs: -Infinity };
    this.#byNamespace.set(namespace, entry);
    return entry;
  }
}

/** Estimates a large database from the share of the ring that its first keys fill. */
async function countKeys(pages: Pages, nowMs: number): Promise<KeyCount> {
  let [seen, keys, expiring, ttlMs] = [0, 0, 0, 0];
  let last = { token: -1, keys: 0 };
  for await (const { entries, progress } of pages) {
    seen += entries.length;
    keys = seen;
    for (const { key, expiresAtMs } of entries) {
      const token = tokenOf(key);
      last = { token, keys: token === last.token ? last.keys + 1 : 1 };
      if (expiresAtMs === undefined) continue;
      expiring++;
      ttlMs += Math.max(0, expiresAtMs - nowMs);
    }
    if (seen <= COUNTED_KEYS) continue;
    // A large hash tag tends to be where the count stops, and says nothing about the rest.
    keys = last.keys + (progress > 0 ? Math.round((seen - last.keys) / progress) : 0);
    break;
  }
  return {
    keys,
    expiring: Math.round((expiring * keys) / Math.max(1, seen)),
    meanTtlMs: Math.round(ttlMs / Math.max(1, expiring)),
  };
}
