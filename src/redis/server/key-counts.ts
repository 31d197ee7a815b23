import { tokenOf } from '../../core/ring/token.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { ScanResult } from '../../core/scan/scan-messages.js';

const COUNTED_KEYS = 10_000;
/** The rest after a count. It grows with the keys, because all listeners read the same first ones. */
const REST_MS = { min: 60_000, max: 3_600_000, perKey: 0.06, perMs: 100 };
/** A count for INFO then settles for an estimate: tombstones can make a scan last for hours. */
const REFRESH_MS = 10_000;

export interface KeyCount {
  readonly keys: number;
  readonly expiring: number;
  readonly meanTtlMs: number;
}

type Pages = AsyncIterable<Pick<ScanResult, 'entries' | 'progress'>>;

interface Remembered {
  id?: number;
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

  /** Forgets the count of a dropped namespace that had the same name. */
  follow(namespace: string, id: number): void {
    if (this.#entryOf(namespace).id !== id)
      this.#byNamespace.set(namespace, { id, dueMs: -Infinity });
  }

  /** Also discards a count that is under way. */
  forget(namespace: string): void {
    this.#byNamespace.delete(namespace);
  }

  /** @throws KvError */
  async count(namespace: string, pages: Pages, maxMs = Infinity): Promise<KeyCount> {
    const entry = this.#entryOf(namespace);
    const startMs = this.#clock.monotonicMs();
    const tookMs = (): number => this.#clock.monotonicMs() - startMs;
    const { min, max, perKey, perMs } = REST_MS;
    entry.dueMs = startMs + min;
    const count = await countKeys(pages, this.#clock.wallMs(), () => tookMs() >= maxMs);
    entry.dueMs = startMs + Math.min(max, Math.max(min, count.keys * perKey, tookMs() * perMs));
    entry.count = count;
    return count;
  }

  /** Counts at most once a minute. After a failure, the earlier count stays. */
  async refresh(namespace: string, pages: Pages): Promise<void> {
    const entry = this.#entryOf(namespace);
    if (this.#clock.monotonicMs() >= entry.dueMs)
      entry.refresh = this.count(namespace, pages, REFRESH_MS).then(
        () => undefined,
        (error: unknown) => this.#log.warn('could not count keys for INFO', { namespace, error }),
      );
    await entry.refresh;
  }

  #entryOf(namespace: string): Remembered {
    return this.#byNamespace.getOrInsert(namespace, { dueMs: -Infinity });
  }
}

/** Estimates a large database from the share of the ring that its first keys fill. */
async function countKeys(pages: Pages, nowMs: number, isLate: () => boolean): Promise<KeyCount> {
  let seen = 0;
  let keys = 0;
  let expiring = 0;
  let ttlMs = 0;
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
    if (seen <= COUNTED_KEYS && !isLate()) continue;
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
