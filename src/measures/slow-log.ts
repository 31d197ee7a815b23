import {
  namespaceIdIn,
  SLOW_LIMITS,
  slowest,
  withoutDroppedKey,
  type NamespaceIds,
  type RequestWait,
  type SlowRequest,
  type WaitKind,
} from '../core/views/slow-views.js';
import type { Clock } from '../env/clock.js';
import { utf8Decode, utf8Encode } from '../stdx/bytes.js';
import type { Interval, Wait } from './wait-log.js';

export interface SlowLogParts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly targetMs: () => number;
  readonly pathOf?: (key: Uint8Array, request: Interval) => readonly Wait[];
  /** The latest times at which this process stood still. */
  readonly stalls?: () => readonly Interval[];
  /** Returns a namespace's default level. */
  readonly levelOf?: (namespace: string) => string | undefined;
  /** The namespaces as this process knows them. Every request calls it. */
  readonly namespaces?: () => NamespaceIds | undefined;
  /** Asks for the namespaces, where a caller's roles can be newer than `namespaces`. Never rejects. */
  readonly lookUpNamespaces?: () => Promise<NamespaceIds>;
  /** Called for each change that does not come through `apply`. */
  readonly changed?: (change: SlowChange) => void;
}

export type SlowChange =
  | { readonly kind: 'request'; readonly request: SlowRequest }
  | { readonly kind: 'reset'; readonly user: string };

/** What a port knows of a request that has just ended. */
interface EndedRequest
  extends Interval, Omit<SlowRequest, 'atMs' | 'tookMs' | 'keyBytes' | 'waits'> {
  /** The longest that it may have waited before `startMs`. */
  readonly unreadMs: number;
  /** `SlowLog.namespaces` when it started, because a request can outlast its namespace. */
  readonly startedIn?: NamespaceIds | undefined;
}

interface Entry {
  readonly id: number;
  /** Monotonic. */
  readonly addedMs: number;
  readonly tookMs: number;
  readonly request: SlowRequest;
}

/** A request displaces another only if it is this much slower, or a growing queue would record them all. */
const MARGIN = 1.05;
/** A wait below this share of its request is left out. */
const MIN_SHARE = 0.05;
const NO_NAMESPACES: NamespaceIds = [];

/** Keeps a server's slowest requests of the last hour, in fixed memory. It holds no values. */
export class SlowLog {
  readonly #parts: SlowLogParts;
  /** Oldest first. The entries of each are slowest first. */
  #periods: { readonly endMs: number; entries: readonly Entry[] }[] = [];
  /** Until `#fullUntilMs`, the latest period takes only requests above `#floorMs`. */
  #fullUntilMs = -Infinity;
  #floorMs = Infinity;
  #nextId = 0;
  /** For each user who has sent SLOWLOG RESET, the first id after it. */
  readonly #resets = new Map<string, number>();

  constructor(parts: SlowLogParts) {
    this.#parts = parts;
  }

  get targetMs(): number {
    return this.#parts.targetMs();
  }

  get namespaces(): NamespaceIds {
    return this.#parts.namespaces?.() ?? NO_NAMESPACES;
  }

  /** Whether to `record` a request. This is all that the others cost, even if all are slow. */
  wants(tookMs: number, nowMs: number): boolean {
    return tookMs > (nowMs < this.#fullUntilMs ? this.#floorMs : this.#parts.targetMs());
  }

  record(ended: EndedRequest): void {
    const request = this.#add({
      atMs: this.#parts.clock.wallMs(),
      tookMs: ended.unreadMs + ended.endMs - ended.startMs,
      keyBytes: ended.key?.length ?? 0,
      waits: this.#waitsOf(ended),
      namespaceId: namespaceIdIn(ended.startedIn ?? NO_NAMESPACES, ended.namespace),
      ...ended,
    });
    this.#parts.changed?.({ kind: 'request', request });
  }

  /** Hides the present entries from one user's `latest`, so that nobody can erase another's evidence. */
  reset(user: string): void {
    this.apply({ kind: 'reset', user });
    this.#parts.changed?.({ kind: 'reset', user });
  }

  /** Takes a change that another process has made to its own log. */
  apply(change: SlowChange): void {
    if (change.kind === 'reset') this.#resets.set(change.user, this.#nextId);
    else if (this.wants(change.request.tookMs, this.#parts.clock.monotonicMs()))
      this.#add(change.request);
  }

  /** Returns the entries of the last `sinceMs`, in no order. */
  since(sinceMs: number = SLOW_LIMITS.keptMs): Entry[] {
    const fromMs = this.#parts.clock.monotonicMs() - Math.min(sinceMs, SLOW_LIMITS.keptMs);
    return this.#periods.flatMap(({ entries }) =>
      entries.filter(({ addedMs }) => addedMs >= fromMs),
    );
  }

  /** Returns the entries after a user's last reset, newest first. */
  latest(user: string): Entry[] {
    const firstId = this.#resets.get(user) ?? 0;
    return this.since()
      .filter(({ id }) => id >= firstId)
      .sort((a, b) => b.id - a.id);
  }

  /** Like `latest`, for a caller to see: without the keys of dropped namespaces. */
  async shownTo(user: string): Promise<Entry[]> {
    const entries = this.latest(user);
    const namespaces = (await this.#parts.lookUpNamespaces?.()) ?? this.namespaces;
    return entries.map((one) => ({ ...one, request: withoutDroppedKey(one.request, namespaces) }));
  }

  #add(given: SlowRequest): SlowRequest {
    const { periodMs, perRecentPeriod, recentMs, perOlderPeriod, keptMs } = SLOW_LIMITS;
    const addedMs = this.#parts.clock.monotonicMs();
    let period = this.#periods.at(-1);
    if (period === undefined || period.endMs <= addedMs) {
      period = { endMs: addedMs + periodMs, entries: [] };
      this.#periods = [...this.#periods.filter(({ endMs }) => endMs > addedMs - keptMs), period];
      for (const older of this.#periods)
        if (older.endMs < addedMs - recentMs && older.entries.length > perOlderPeriod)
          older.entries = older.entries.slice(0, perOlderPeriod);
    }
    const request = boundedCopy({
      ...given,
      level: given.level || (this.#parts.levelOf?.(given.namespace) ?? ''),
      // The request may have created its namespace, or come from a router that did not know the id.
      namespaceId:
        (given.namespaceId ?? 0) > 0
          ? given.namespaceId
          : namespaceIdIn(this.namespaces, given.namespace),
    });
    const entry = { id: this.#nextId++, addedMs, tookMs: request.tookMs, request };
    period.entries = slowest([...period.entries, entry], perRecentPeriod);
    const last = period.entries[perRecentPeriod - 1];
    if (last !== undefined)
      [this.#fullUntilMs, this.#floorMs] = [period.endMs, MARGIN * last.tookMs];
    return request;
  }

  #waitsOf(ended: EndedRequest): RequestWait[] {
    const { key, startMs, endMs, unreadMs } = ended;
    const stalls = this.#parts.stalls?.().toSorted((a, b) => a.startMs - b.startMs) ?? [];
    const tookMs = unreadMs + endMs - startMs;
    const waits = new Map<string, RequestWait>();
    let leftMs = tookMs;
    const add = (kind: WaitKind, node: string, ms: number): void => {
      waits.set(kind + node, { kind, node, ms: ms + (waits.get(kind + node)?.ms ?? 0) });
      leftMs -= ms;
    };
    add('unread', '', unreadMs);
    add('stall', '', coveredMs(ended, stalls));
    // A reply that arrives while this process stands still is not the replica's fault.
    for (const wait of (key && this.#parts.pathOf?.(key, ended)) ?? [])
      add(wait.kind, wait.node, wait.endMs - wait.startMs - coveredMs(wait, stalls));
    add('other', '', leftMs);
    return [...waits.values()]
      .filter(({ ms }) => ms >= MIN_SHARE * tookMs)
      .sort((a, b) => b.ms - a.ms);
  }
}

/** Returns how much of a span lies in the stalls, which are sorted by their start and may overlap. */
function coveredMs(span: Interval, stalls: readonly Interval[]): number {
  let sumMs = 0;
  let fromMs = span.startMs;
  for (const { startMs, endMs } of stalls) {
    sumMs += Math.max(0, Math.min(endMs, span.endMs) - Math.max(startMs, fromMs));
    fromMs = Math.max(fromMs, endMs);
  }
  return sumMs;
}

/** Clients and routers choose these fields, and a slice would keep its whole frame or string alive. */
function boundedCopy(request: SlowRequest): SlowRequest {
  const { textLength, keyBytes, waits } = SLOW_LIMITS;
  const text = (given: string): string =>
    given.length <= textLength ? given : utf8Decode(utf8Encode(given.slice(0, textLength)));
  const figure = (given: number): number => (given >= 0 && given < 2 ** 43 ? given : 0);
  return {
    atMs: figure(request.atMs),
    tookMs: figure(request.tookMs),
    protocol: text(request.protocol),
    operation: text(request.operation),
    client: text(request.client),
    clientName: request.clientName && text(request.clientName),
    user: request.user && text(request.user),
    namespace: text(request.namespace),
    namespaceId: request.namespaceId,
    key: request.key && new Uint8Array(request.key.subarray(0, keyBytes)),
    keyBytes: request.keyBytes,
    sizeBytes: figure(request.sizeBytes),
    level: text(request.level),
    outcome: text(request.outcome),
    waits: request.waits
      .slice(0, waits)
      .map(({ kind, node, ms }) => ({ kind: text(kind), node: text(node), ms: figure(ms) })),
    router: request.router && text(request.router),
  };
}
