import { KvError } from '../../core/errors.js';
import type { ClientRequest } from '../../core/operations.js';
import { FLUSH_MARK_KEYS } from '../../core/redis-databases.js';
import type { CallerAccess } from '../../env/caller-access.js';
import type { Clock } from '../../env/clock.js';
import type { Target } from './job.js';
import { execute, snapshotIn, snapshotRequest, transactRequest } from './requests.js';

// A flush tells other listeners that it is running, so that they move no old content behind its scan.
// The mark is two tombstones, which no scan or feed shows and no full disk refuses. BATCHES.md has the argument.

const { begun: BEGUN, running: RUNNING } = FLUSH_MARK_KEYS;

export const FLUSH_MARK = {
  /** How long a listener may rely on one read of the mark. */
  cacheMs: 50,
  /** How often a flush renews its mark, and how long that then holds. */
  renewMs: 5_000,
  leaseMs: 30_000,
} as const;

/** Returns the request that sets or renews the mark. */
export function markRequest(namespace: string, flush: 'begins' | 'continues'): ClientRequest {
  const keys = flush === 'begins' ? [BEGUN, RUNNING] : [RUNNING];
  const writes = keys.map((key) => ({ kind: 'delete', key }) as const);
  return transactRequest(namespace, { conditions: [], writes });
}

/** Reads the marks for one listener. */
export class FlushMarks {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** The latest read in each of the listener's databases. */
  readonly #reads = new Map<string, { readonly sentMs: number; readonly cutMs: Promise<number> }>();

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  /** Returns the origin up to which a running flush deletes all content, or 0. */
  cutMs({ access, namespace }: Target): Promise<number> {
    const nowMs = this.#clock.monotonicMs();
    const latest = this.#reads.get(namespace);
    if (latest !== undefined && nowMs - latest.sentMs < FLUSH_MARK.cacheMs) return latest.cutMs;
    const cutMs = this.#read(access, namespace);
    this.#reads.set(namespace, { sentMs: nowMs, cutMs });
    return cutMs;
  }

  /** An outage of the mark's range must not spread to other keys, and it stops any flush too. */
  async #read(access: CallerAccess, namespace: string): Promise<number> {
    const request = snapshotRequest(namespace, [BEGUN, RUNNING], true);
    const limits = { remainingMs: this.#timeoutMs, mayWait: () => false };
    const snapshot = snapshotIn(await execute(access, request, limits));
    if (snapshot instanceof KvError) return 0;
    const [begunMs = 0, runningMs = 0] = snapshot.entries.map(({ version }) => version?.ms);
    return snapshot.nowMs < runningMs + FLUSH_MARK.leaseMs ? begunMs : 0;
  }
}
