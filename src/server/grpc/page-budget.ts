import { Shares, type StreamOwner } from '../../core/fair-share.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { within } from '../../env/within.js';
import { onAbort } from '../../stdx/on-abort.js';

/** A stream, which holds at most one page. */
export interface PageHolder {
  readonly owner: StreamOwner;
  /** How long it could wait for memory from now on, before it starves. */
  readonly patienceMs: number;
  /** Ends the stream, and discards its page. */
  evict(): void;
}

/** A stream's wait for memory. A feed's wait goes on through the empty pages that it sends. */
interface Wait {
  readonly sinceMs: number;
  readonly patienceMs: number;
  /** It arrived behind unread pages, so it is unlikely to be one of their kind. */
  isNewcomer: boolean;
  /** It does not start a new wait, or each of its pages could take as long. */
  hasStarved: boolean;
}

const REVIEW_MS = 100;

/**
 * Bounds the bytes of the pages that a listener's streams are reading or sending. A stream gets
 * memory while more is free than its user and its connection hold together. So one connection takes
 * at most a third, and one user half, of what the others leave. Other streams wait, and a page is
 * discarded only for a stream that starves. A few spare pages make that rare.
 */
export class PageBudget {
  readonly #clock: Clock;
  readonly #limitBytes: number;
  readonly #sparePages: number;
  readonly #onSpare = new Set<PageHolder>();
  readonly #waits = new WeakMap<PageHolder, Wait>();
  readonly #evictions: Counter;
  readonly #shares = new Shares();
  readonly #held = new Map<PageHolder, { readonly bytes: number; readonly sentMs: number }>();
  /** The number of streams bounds these. */
  readonly #waiting = new Map<PageHolder, PromiseWithResolvers<void>>();
  #timer: Timer | undefined;

  constructor(
    { clock, metrics }: { readonly clock: Clock; readonly metrics: Metrics },
    limitBytes: number = SCAN_LIMITS.budgetBytes,
  ) {
    this.#clock = clock;
    this.#sparePages = Math.floor((limitBytes * SCAN_LIMITS.spareShare) / SCAN_LIMITS.pageBytes);
    this.#limitBytes = limitBytes - this.#sparePages * SCAN_LIMITS.pageBytes;
    metrics.gaugeFrom(
      {
        name: 'kv_page_memory_bytes',
        help: 'Bytes of the pages that scans and change feeds are reading or sending.',
      },
      () => this.#shares.total,
    );
    this.#evictions = metrics.counter({
      name: 'kv_page_evictions_total',
      help: 'Scans and change feeds that were ended because others needed the memory of their unread page.',
    });
  }

  /** Waits for the memory of one page, and returns whether the holder has it. */
  async reserve(holder: PageHolder, waitMs: number, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false;
    if (this.#held.has(holder)) return true;
    const turn = Promise.withResolvers<void>();
    this.#waiting.set(holder, turn);
    this.#waitOf(holder).isNewcomer = !this.#fits(holder) && this.#isStuck(holder.owner);
    this.#review();
    if (!this.#held.has(holder) && waitMs > 0) {
      const forget = onAbort(signal, () => this.#endWait(holder));
      await within(this.#clock, waitMs, turn.promise);
      forget();
    }
    this.#waiting.delete(holder);
    return this.#held.has(holder);
  }

  /** Counts a page that is being sent, in place of its reservation. */
  charge(holder: PageHolder, bytes: number): void {
    this.#hold(holder, bytes, this.#clock.monotonicMs());
    this.#review();
  }

  release(holder: PageHolder): void {
    this.#hold(holder, 0);
    this.#review();
  }

  #hold(holder: PageHolder, bytes: number, sentMs = Infinity): void {
    this.#shares.add(holder.owner, bytes - (this.#held.get(holder)?.bytes ?? 0));
    if (bytes === 0) this.#onSpare.delete(holder);
    if (bytes === 0) this.#held.delete(holder);
    else this.#held.set(holder, { bytes, sentMs });
  }

  #endWait(holder: PageHolder): void {
    this.#waiting.get(holder)?.resolve();
    this.#waiting.delete(holder);
  }

  #fits({ owner }: PageHolder): boolean {
    const shares = this.#shares;
    return shares.ofUser(owner) + shares.ofConnection(owner) < this.#limitBytes - shares.total;
  }

  #waitOf(holder: PageHolder): Wait {
    return this.#waits.getOrInsertComputed(holder, () => ({
      sinceMs: this.#clock.monotonicMs(),
      patienceMs: holder.patienceMs,
      isNewcomer: false,
      hasStarved: false,
    }));
  }

  #isPatient(holder: PageHolder): boolean {
    return (this.#waits.get(holder) ?? holder).patienceMs >= SCAN_LIMITS.unreadMs.max;
  }

  /** Whether none of a user's regular pages has moved lately. */
  #isStuck({ user }: StreamOwner): boolean {
    const sinceMs = this.#clock.monotonicMs() - SCAN_LIMITS.unreadMs.min;
    return [...this.#held].every(
      ([one, { sentMs }]) => one.owner.user !== user || sentMs <= sinceMs || this.#onSpare.has(one),
    );
  }

  #admit(holder: PageHolder): void {
    if (!this.#fits(holder)) {
      // Calls with a short deadline keep half of the spare pages to themselves.
      const patientShare = this.#waitOf(holder).isNewcomer ? 0.5 : 0;
      const share = this.#isPatient(holder) ? patientShare : 1;
      if (this.#onSpare.size >= share * this.#sparePages) return;
      this.#onSpare.add(holder);
    }
    this.#grant(holder);
  }

  #grant(holder: PageHolder): void {
    if (!this.#waitOf(holder).hasStarved) this.#waits.delete(holder);
    this.#hold(holder, SCAN_LIMITS.pageBytes);
    this.#endWait(holder);
  }

  #starves(holder: PageHolder, nowMs: number): boolean {
    const wait = this.#waitOf(holder);
    const isServed = this.#shares.ofUser(holder.owner) > 0;
    const limitMs = isServed ? Infinity : SCAN_LIMITS.patienceMs.unserved;
    return (wait.hasStarved ||= nowMs - wait.sinceMs >= Math.min(wait.patienceMs, limitMs));
  }

  /** Users who hold less come first, and then calls with a short deadline. */
  #waiters(): readonly PageHolder[] {
    const shares = this.#shares;
    return [...this.#waiting.keys()].sort(
      (a, b) =>
        shares.compare(a.owner, b.owner) || Number(this.#isPatient(a)) - Number(this.#isPatient(b)),
    );
  }

  #review(): void {
    for (const holder of this.#waiters()) this.#admit(holder);
    if (this.#waiting.size > 0) this.#timer ??= this.#clock.after(REVIEW_MS, () => this.#reclaim());
  }

  /** Gives the memory of unread pages to those who starve, but never to a user who holds more. */
  #reclaim(): void {
    const shares = this.#shares;
    const nowMs = this.#clock.monotonicMs();
    const evicted: PageHolder[] = [];
    const unread = [...this.#held]
      .filter(([, { bytes }]) => bytes > SCAN_LIMITS.smallPageBytes)
      .sort(([a], [b]) => shares.compare(b.owner, a.owner));
    const { min, max, alike } = SCAN_LIMITS.unreadMs;
    for (const waiter of this.#waiters()) {
      if (!this.#starves(waiter, nowMs)) continue;
      const unreadMs = this.#isPatient(waiter) ? max : min;
      // Large pages can exceed a share, and the waiter needs only the place of one.
      const enoughBytes = shares.total - SCAN_LIMITS.pageBytes;
      const hasRoom = (): boolean => this.#fits(waiter) || shares.total <= enoughBytes;
      for (const [holder, { sentMs }] of unread) {
        if (hasRoom()) break;
        if (nowMs - sentMs < (this.#isAlike(holder, waiter) ? alike : unreadMs)) continue;
        if (!this.#held.has(holder) || shares.compare(holder.owner, waiter.owner) < 0) continue;
        this.#hold(holder, 0);
        evicted.push(holder);
      }
      if (hasRoom()) this.#grant(waiter);
    }
    this.#evictions.inc(evicted.length);
    for (const holder of evicted) holder.evict();
    this.#timer = undefined;
    this.#review();
  }

  /** On a slow connection, such streams would keep discarding each other's pages in transit. */
  #isAlike(a: PageHolder, b: PageHolder): boolean {
    return (
      a.owner.connection === b.owner.connection &&
      a.owner.user === b.owner.user &&
      this.#isPatient(a) === this.#isPatient(b)
    );
  }
}
