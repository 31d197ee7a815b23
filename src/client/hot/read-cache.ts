import { asKvError, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  isWrite,
  withEtag,
  type ClientRequest,
  type ClientResult,
  type KeyRead,
} from '../../core/operations.js';
import { compareVersions, type Version } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import { cacheHash } from '../../stdx/byte-cache.js';
import { byteText } from '../../stdx/byte-text.js';
import { copyBytes } from '../../stdx/bytes.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { LinkedList, type Linked } from '../../stdx/linked-list.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { OperationCall } from '../operations/operation-context.js';

type ReadResult = Extract<ClientResult, { readonly kind: 'read' }>;

type Done = (result: ClientResult | KvError) => void;

/** A read that accepts a copy. */
type CachedRead = KeyRead & { readonly maxStaleMs: number };

/** The counters of reads with `maxStaleMs`. */
export interface CacheStats {
  /** Reads that a copy answered without a request. */
  readonly cacheHits: number;
  /** Reads that sent a request. */
  readonly cacheMisses: number;
  /** Those of them that confirmed the copy, so that no value was sent. */
  readonly cacheNotModified: number;
  /** The memory that the copies take now. */
  readonly cacheBytes: number;
}

export interface ReadCacheParts {
  readonly clock: Clock;
  readonly send: (call: OperationCall, done: Done) => void;
}

/** A point in time by both clocks. The monotonic one may stand still while the machine sleeps. */
interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** What a read showed of a key. A value that has expired keeps its version. */
interface KeyState {
  readonly version: Version | undefined;
  readonly found: boolean;
}

/** A reply that later reads may use. No caller holds its bytes. */
interface Copy extends Linked<Copy> {
  readonly entry: Entry;
  readonly variant: string;
  readonly result: ReadResult;
  /** When its request was sent. The result's age and life count from then. */
  readonly sent: Moment;
  readonly sizeBytes: number;
}

/** A request in flight, whose reply other reads may wait for. */
interface Refresh {
  readonly sent: Moment;
  /** Created for the first waiter. */
  wait?: { readonly waiters: Set<() => void>; readonly end: () => void } | undefined;
}

/** A key that has copies, or cached reads in flight. */
interface Entry {
  readonly name: string;
  /** By kind, level and caller. All of them show `seen`. */
  readonly copies: Map<string, Copy>;
  readonly refreshes: Map<string, Refresh>;
  reads: number;
  /** Counts the evictions after which no read in flight may be cached. */
  evictions: number;
  /** The newest state that a read has shown, and the number of the first request after it. */
  seen: (KeyState & { readonly start: number }) | undefined;
}

/** Memory charged for the objects of a copy. */
const COPY_BYTES = 1024;
/** Keys share the slots that hold the time of the last reply. Sharing only lowers bounds. */
const REPLY_SLOTS = 65_536;
/** The longest wait for another read's request, and the least timeout that allows it. */
const WAIT_MS = 50;
const WAITING_TIMEOUT_MS = 4 * WAIT_MS;

/**
 * Keeps the results of reads with `maxStaleMs`, for a client or a router.
 *
 * A copy's age counts from when its request was sent, plus the age that a router reported, so two
 * caches do not add up. A copy never goes behind what its holder has written or read: every reply
 * passes through here, and the bound sent to a router excludes copies older than the key's last reply.
 */
export class ReadCache {
  readonly #parts: ReadCacheParts;
  readonly #entries = new ChurnMap<string, Entry>();
  /** Least recently used first. */
  readonly #copies = new LinkedList<Copy>();
  /** The namespaces whose last reply could not be cached. Their reads need not wait for each other. */
  readonly #uncached = new Set<string>();
  /** Created by the first cached read, so that other clients pay nothing. */
  #repliedMs: Float64Array | undefined;
  #hasReplies = false;
  /** Numbers the requests in the order in which they start. */
  #requests = 0;
  #isSuspended = false;
  #sizeBytes = 0;
  #hits = 0;
  #misses = 0;
  #notModified = 0;

  constructor(parts: ReadCacheParts) {
    this.#parts = parts;
  }

  /** While set, every read is sent. A router sets it when it may have missed a revocation. */
  set isSuspended(isSuspended: boolean) {
    this.#isSuspended = isSuspended;
  }

  stats(): CacheStats {
    return {
      cacheHits: this.#hits,
      cacheMisses: this.#misses,
      cacheNotModified: this.#notModified,
      cacheBytes: this.#sizeBytes,
    };
  }

  /** Runs any operation. Calls `done` exactly once. */
  send(call: OperationCall, done: Done): void {
    if (!isCachedRead(call.request)) this.#forward(call, done);
    else void this.#read(call.request, call).catch(asKvError).then(done);
  }

  /** Takes note of a key that a scan returned. */
  observeScanned(namespace: string, key: Uint8Array, version: Version): void {
    const entry = this.#replied(namespace, key);
    if (entry !== undefined) this.#show(entry, { version, found: true }, -1);
  }

  /** Drops every copy. Reads in flight are not cached. */
  clear(): void {
    for (const [, entry] of this.#entries.entries()) this.#evict(entry);
    this.#uncached.clear();
  }

  /** Sends the request, and takes note of its result before the caller sees it. */
  #forward(call: OperationCall, done: Done): void {
    const start = this.#requests++;
    this.#parts.send(call, (result) => {
      const { request } = call;
      const entry = this.#replied(request.namespace, request.key);
      if (entry !== undefined) {
        if (!(result instanceof KvError) && result.kind === 'read')
          this.#show(entry, result, start);
        else if (isWrite(request) && mayHaveChanged(result)) this.#evict(entry);
      }
      done(result);
    });
  }

  /** Answers from a copy that is young enough, or else sends the read and keeps its result. */
  async #read(request: CachedRead, call: OperationCall): Promise<ClientResult | KvError> {
    const { signal, timeoutMs } = call;
    const name = nameOf(request.namespace, request.key);
    const variant = `${request.kind} ${request.level.length} ${request.level} ${request.caller?.key ?? ''}`;
    const boundMs = request.trace || signal?.aborted === true ? 0 : request.maxStaleMs;
    const entry = this.#entries.get(name);
    let hit = this.#hit(entry?.copies.get(variant), boundMs);
    const mayWait = !hit && !this.#isSuspended && !this.#uncached.has(request.namespace);
    const refresh = mayWait ? entry?.refreshes.get(variant) : undefined;
    let leftMs = timeoutMs;
    // Without this, every read that arrives during a refresh would send its own.
    if (refresh && timeoutMs >= WAITING_TIMEOUT_MS && this.#sinceMs(refresh.sent) < boundMs) {
      const beganMs = this.#parts.clock.monotonicMs();
      await this.#waitFor(refresh, signal);
      leftMs -= Math.min(WAIT_MS, this.#parts.clock.monotonicMs() - beganMs);
      if (signal?.aborted !== true)
        hit = this.#hit(this.#entries.get(name)?.copies.get(variant), boundMs);
    }
    const result =
      hit ??
      (await this.#refresh(
        { ...request, maxStaleMs: boundMs },
        { ...call, timeoutMs: leftMs },
        { name, variant },
      ));
    return result instanceof KvError || result.kind !== 'read' ? result : answer(request, result);
  }

  #hit(copy: Copy | undefined, boundMs: number): ReadResult | undefined {
    if (copy === undefined || this.#isSuspended) return undefined;
    const { result } = copy;
    const sinceMs = this.#sinceMs(copy.sent);
    const ageMs = sinceMs + (result.ageMs ?? 0);
    const lifeMs = result.lifeMs === undefined ? undefined : Math.floor(result.lifeMs - sinceMs);
    if (ageMs >= boundMs || (lifeMs !== undefined && lifeMs <= 0)) return undefined;
    this.#hits += 1;
    this.#copies.delete(copy);
    this.#copies.add(copy);
    return { ...result, tookMs: 0, ageMs: Math.ceil(ageMs), lifeMs };
  }

  /** Sends the read with the etag of the copy. The result has the value even if the reply has none. */
  async #refresh(
    request: CachedRead,
    call: OperationCall,
    { name, variant }: { readonly name: string; readonly variant: string },
  ): Promise<ClientResult | KvError> {
    const { clock } = this.#parts;
    const entry = this.#entryOf(name);
    const { evictions } = entry;
    const held = entry.copies.get(variant)?.result;
    const sent = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    const refresh: Refresh = { sent };
    const quietMs = Math.max(0, sent.monotonicMs - this.#lastReplyMs(request.key));
    const maxStaleMs = Math.floor(Math.min(request.maxStaleMs, quietMs, LIMITS.staleMaxMs));
    this.#misses += 1;
    entry.reads += 1;
    entry.refreshes.set(variant, refresh);
    try {
      const reply = await new Promise<ClientResult | KvError>((resolve) => {
        this.#forward({ ...call, request: { ...request, maxStaleMs, etag: held?.etag } }, resolve);
      });
      if (reply instanceof KvError) {
        // The caller may have lost its role, or the namespace may be gone.
        if (!reply.row.retryable) this.#drop(entry.copies.get(variant));
        return reply;
      }
      // Other modes have no etag.
      if (reply.kind !== 'read' || reply.etag === undefined) {
        this.#uncached.add(request.namespace);
        return reply;
      }
      this.#uncached.delete(request.namespace);
      if (reply.notModified === true) this.#notModified += 1;
      const value =
        reply.notModified === true ? held?.value : reply.value && copyBytes(reply.value);
      const result = { ...reply, value, etag: copyBytes(reply.etag), notModified: undefined };
      if (entry.evictions === evictions && entry.seen && compareStates(result, entry.seen) === 0)
        this.#keep({ entry, variant, sent, result: { ...result, trace: undefined } });
      return result;
    } finally {
      entry.reads -= 1;
      if (entry.refreshes.get(variant) === refresh) entry.refreshes.delete(variant);
      this.#forgetIfUnused(entry);
      refresh.wait?.end();
    }
  }

  /** Resolves when the refresh ends or is late, or the signal aborts. */
  #waitFor(refresh: Refresh, signal: AbortSignal | undefined): Promise<void> {
    if (refresh.wait === undefined) {
      const waiters = new Set<() => void>();
      const end = (): void => {
        timer.cancel();
        refresh.wait = undefined;
        for (const wake of waiters) wake();
      };
      const timer = this.#parts.clock.after(WAIT_MS, end);
      refresh.wait = { waiters, end };
    }
    const { waiters } = refresh.wait;
    return new Promise((resolve) => {
      const stopListening = signal && onAbort(signal, resolve);
      waiters.add(() => {
        stopListening?.();
        resolve();
      });
    });
  }

  #keep(copy: Pick<Copy, 'entry' | 'variant' | 'sent' | 'result'>): void {
    const { entry, variant, result } = copy;
    const before = entry.copies.get(variant);
    if (before !== undefined && readAtMs(before) > readAtMs(copy)) return;
    this.#drop(before);
    const sizeBytes = COPY_BYTES + entry.name.length + variant.length + (result.value?.length ?? 0);
    if (sizeBytes > LIMITS.readCacheBytes) return;
    const kept: Copy = { sizeBytes, previous: undefined, next: undefined, ...copy };
    entry.copies.set(variant, kept);
    this.#copies.add(kept);
    this.#sizeBytes += sizeBytes;
    while (this.#sizeBytes > LIMITS.readCacheBytes) this.#drop(this.#copies.first);
  }

  /** Records what a read showed, and drops the copies if that is something else. */
  #show(entry: Entry, { version, found }: KeyState, start: number): void {
    const { seen } = entry;
    const order = seen === undefined ? 1 : compareStates({ version, found }, seen);
    // Concurrent reads may end in any order.
    if (order === 0 || (order < 0 && start < (seen?.start ?? 0))) return;
    // A replica is behind, or the key is gone with its tombstone or namespace.
    if (order < 0) entry.evictions += 1;
    entry.seen = { version: version && { ...version }, found, start: this.#requests };
    for (const copy of entry.copies.values()) this.#drop(copy);
  }

  #evict(entry: Entry): void {
    entry.evictions += 1;
    entry.seen = undefined;
    entry.refreshes.clear();
    for (const copy of entry.copies.values()) this.#drop(copy);
  }

  #drop(copy: Copy | undefined): void {
    if (copy === undefined) return;
    copy.entry.copies.delete(copy.variant);
    this.#copies.delete(copy);
    this.#sizeBytes -= copy.sizeBytes;
    this.#forgetIfUnused(copy.entry);
  }

  #entryOf(name: string): Entry {
    let entry = this.#entries.get(name);
    if (entry !== undefined) return entry;
    const copies = new Map<string, Copy>();
    const refreshes = new Map<string, Refresh>();
    entry = { name, copies, refreshes, reads: 0, evictions: 0, seen: undefined };
    this.#entries.set(name, entry);
    return entry;
  }

  #forgetIfUnused({ name, reads, copies }: Entry): void {
    if (reads === 0 && copies.size === 0) this.#entries.delete(name);
  }

  /** Records the time of a reply, and returns the key's entry if it has one. */
  #replied(namespace: string, key: Uint8Array): Entry | undefined {
    this.#hasReplies = true;
    if (this.#repliedMs === undefined) return undefined;
    this.#repliedMs[cacheHash(key) % REPLY_SLOTS] = this.#parts.clock.monotonicMs();
    return this.#entries.size === 0 ? undefined : this.#entries.get(nameOf(namespace, key));
  }

  /** Replies from before the first cached read were not recorded. They count as received then. */
  #lastReplyMs(key: Uint8Array): number {
    this.#repliedMs ??= new Float64Array(REPLY_SLOTS).fill(
      this.#hasReplies ? this.#parts.clock.monotonicMs() : -Infinity,
    );
    return this.#repliedMs[cacheHash(key) % REPLY_SLOTS]!;
  }

  #sinceMs({ monotonicMs, wallMs }: Moment): number {
    const { clock } = this.#parts;
    return Math.max(clock.monotonicMs() - monotonicMs, clock.wallMs() - wallMs);
  }
}

function isCachedRead(request: ClientRequest): request is CachedRead {
  return (request.kind === 'get' || request.kind === 'exists') && request.maxStaleMs !== undefined;
}

/** Builds the caller's own result. It has no value if the caller sent a matching etag. */
function answer(request: KeyRead, result: ReadResult): ReadResult {
  if (result.etag === undefined) return result;
  const own = withEtag(result, copyBytes(result.etag), request.etag);
  const { value, version } = own;
  return { ...own, value: value && copyBytes(value), version: version && { ...version } };
}

function nameOf(namespace: string, key: Uint8Array): string {
  return `${namespace.length} ${namespace}${byteText(key)}`;
}

function compareStates(a: KeyState, b: KeyState): number {
  if (a.version === undefined || b.version === undefined)
    return Number(a.version !== undefined) - Number(b.version !== undefined);
  return compareVersions(a.version, b.version) || Number(b.found) - Number(a.found);
}

/** The monotonic time at which the cluster had this result, at the earliest. */
function readAtMs({ sent, result }: Pick<Copy, 'sent' | 'result'>): number {
  return sent.monotonicMs - (result.ageMs ?? 0);
}

/** A refusal changes nothing, so a caller without the right to write cannot evict copies. */
function mayHaveChanged(result: ClientResult | KvError): boolean {
  if (!(result instanceof KvError)) return true;
  return result.outcome !== 'not_applied' || result.code === 'KV_SUPERSEDED';
}
