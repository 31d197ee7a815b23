import { KvError, type LimitScope } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { formatRateLimit, type RateLimit } from '../../core/rate-limit.js';
import { partitionOf, tokenOf } from '../../core/ring/token.js';
import type { Metrics, Series } from '../../env/metrics.js';
import { formatDuration } from '../../stdx/duration.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import type { MetadataService } from '../services.js';

/** The share of a limit's count that may come at once. */
const BURST = 0.1;
/** Added to each wait, so that a caller finds more than one token and is refused less often. */
const GATHER_MS = 20;
/** The table of the keys' buckets has this many sets, of `WAYS` buckets each. */
const SETS = 8192;
const WAYS = 8;
/** A key's bucket is its id, the time at which it is full again, and its last use. */
const ID = 0;
const FULL = 1;
const USED = 2;
const FIELDS = 3;

/** The bucket and the refusals of a namespace. */
interface Account {
  fullMs: number;
  readonly refused: Record<LimitScope | 'share', number>;
}

/**
 * Enforces the namespaces' limits on one node, with a token bucket for each namespace and key.
 *
 * A bucket is kept as the time at which it is full again, so it needs no refilling, and a full one
 * needs no memory. Each key is counted exactly. When a set of the table has no room, the key that
 * was written longest ago starts afresh, so a key that keeps meeting its limit is never forgotten.
 */
export class RateLimiter {
  readonly #metadata: Pick<MetadataService, 'current'>;
  /** By namespace id. */
  readonly #accounts = new Map<number, Account>();
  /** Allocated at the first write with a key limit. */
  #keys: Float64Array | undefined;

  constructor(metrics: Metrics, metadata: Pick<MetadataService, 'current'>) {
    this.#metadata = metadata;
    metrics.seriesFrom(
      {
        name: 'kv_limited_operations_total',
        help: "Operations refused by a namespace's limit, its key limit, or a hot key's share of the queue.",
        labelNames: ['namespace', 'limit'],
      },
      () => this.#series(),
    );
  }

  /**
   * Takes a token from each bucket that applies, or else takes none and returns the refusal.
   * @param writtenKey undefined for a read
   */
  admit(
    namespace: Namespace,
    writtenKey: Uint8Array | undefined,
    nowMs: number,
  ): KvError | undefined {
    const { limit, keyLimit } = namespace;
    if (keyLimit === undefined || writtenKey === undefined)
      return limit && this.#take(namespace, limit, nowMs);
    const keys = (this.#keys ??= new Float64Array(SETS * WAYS * FIELDS).fill(-Infinity));
    const at = bucketOf(keys, { namespaceId: namespace.id, key: writtenKey }, nowMs) + FULL;
    const fullMs = (keys[at] = clampFullMs(keys[at]!, keyLimit, nowMs));
    const refusal =
      this.#refusal(namespace, 'key', { limit: keyLimit, debtMs: fullMs - nowMs }) ??
      (limit && this.#take(namespace, limit, nowMs));
    if (refusal === undefined) keys[at] = fullMs + intervalMs(keyLimit);
    return refusal;
  }

  /** Returns the tokens of a superseded write, so that it counts once when its client restamps it. */
  refund(namespace: Namespace, key: Uint8Array, nowMs: number): void {
    const { id: namespaceId, limit, keyLimit } = namespace;
    if (limit !== undefined) this.#accountOf(namespace).fullMs -= intervalMs(limit);
    if (keyLimit !== undefined && this.#keys !== undefined)
      this.#keys[bucketOf(this.#keys, { namespaceId, key }, nowMs) + FULL]! -= intervalMs(keyLimit);
  }

  /** Counts an operation that was refused because its key held its share of the queue. */
  countShareRefusal(namespace: Namespace): void {
    this.#accountOf(namespace).refused.share += 1;
  }

  #take(namespace: Namespace, limit: RateLimit, nowMs: number): KvError | undefined {
    const account = this.#accountOf(namespace);
    account.fullMs = clampFullMs(account.fullMs, limit, nowMs);
    const refusal = this.#refusal(namespace, 'namespace', {
      limit,
      debtMs: account.fullMs - nowMs,
    });
    if (refusal === undefined) account.fullMs += intervalMs(limit);
    return refusal;
  }

  /**
   * Returns the refusal if a bucket owes its whole burst. `debtMs` is the time until it is full.
   * The message names no key, because it may reach a log.
   */
  #refusal(
    namespace: Namespace,
    scope: LimitScope,
    { limit, debtMs }: { readonly limit: RateLimit; readonly debtMs: number },
  ): KvError | undefined {
    const waitMs = debtMs - limit.periodMs * BURST;
    if (waitMs < 0) return undefined;
    this.#accountOf(namespace).refused[scope] += 1;
    const retryAfterMs = Math.ceil(waitMs) + GATHER_MS;
    const what = scope === 'key' ? 'writes to one key or hash tag' : 'operations';
    return new KvError(
      'KV_RATE_LIMITED',
      `namespace ${namespace.name} limits ${what} to ${formatRateLimit(limit)} on each node; retry in ${formatDuration(retryAfterMs)}`,
      { retryAfterMs, limitScope: scope, hints: [`kv namespace show ${namespace.name}`] },
    );
  }

  #accountOf({ id }: Namespace): Account {
    let account = this.#accounts.get(id);
    if (account !== undefined) return account;
    const ids = new Set(this.#namespaces().map((one) => one.id));
    for (const known of this.#accounts.keys()) if (!ids.has(known)) this.#accounts.delete(known);
    account = { fullMs: -Infinity, refused: { namespace: 0, key: 0, share: 0 } };
    this.#accounts.set(id, account);
    return account;
  }

  /** A limit that is set has a series before its first refusal. */
  #series(): readonly Series[] {
    return this.#namespaces().flatMap(({ id, name, limit, keyLimit }) =>
      Object.entries(this.#accounts.get(id)?.refused ?? { namespace: 0, key: 0 })
        .filter(
          ([kind, value]) =>
            value > 0 || (kind === 'namespace' ? limit : kind === 'key' && keyLimit),
        )
        .map(([kind, value]) => ({ labels: [name, kind], value })),
    );
  }

  #namespaces(): readonly Namespace[] {
    return this.#metadata.current()?.metadata.namespaces ?? [];
  }
}

function intervalMs({ count, periodMs }: RateLimit): number {
  return periodMs / count;
}

/**
 * Bounds the time at which a bucket is full. An idle bucket saves up no extra tokens, and none owes
 * more than this limit allows, so a raised limit applies at once.
 */
function clampFullMs(fullMs: number, limit: RateLimit, nowMs: number): number {
  return Math.min(Math.max(fullMs, nowMs), nowMs + limit.periodMs * BURST + intervalMs(limit));
}

/** Returns the position of the bucket of a key or its hash tag, and creates it if necessary. */
function bucketOf(
  keys: Float64Array,
  { namespaceId, key }: { readonly namespaceId: number; readonly key: Uint8Array },
  nowMs: number,
): number {
  const hash = murmur3_x86_32(partitionOf(key), namespaceId);
  const id = hash * 2 ** 21 + (tokenOf(key) >>> 11);
  const first = (hash % SETS) * WAYS * FIELDS;
  let chosen = first;
  let chosenUsedMs = Infinity;
  for (let at = first; at < first + WAYS * FIELDS; at += FIELDS) {
    if (keys[at + ID] === id) {
      keys[at + USED] = nowMs;
      return at;
    }
    const usedMs = keys[at + FULL]! <= nowMs ? -Infinity : keys[at + USED]!;
    if (usedMs >= chosenUsedMs) continue;
    chosen = at;
    chosenUsedMs = usedMs;
  }
  keys[chosen + ID] = id;
  keys[chosen + FULL] = keys[chosen + USED] = nowMs;
  return chosen;
}
