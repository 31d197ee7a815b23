import { Shares, type StreamOwner } from '../../core/fair-share.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { within } from '../../env/within.js';
import { Deferred } from '../../stdx/deferred.js';
import { onAbort } from '../../stdx/on-abort.js';

/** A stream, which holds at most one page. */
export interface PageHolder {
  readonly owner: StreamOwner;
  /** How long another stream's page may stay unread while this one waits for memory. */
  readonly patienceMs: number;
  /** Ends the stream, and discards its page. */
  evict(): void;
}

const REVIEW_MS = 100;

/**
 * Bounds the bytes of the pages that a listener's streams are reading or sending. A stream gets
 * memory while more is free than its user and its connection hold together. So one connection takes
 * at most a third, and one user half, of what the others leave.
 */
export class PageBudget {
  readonly #clock: Clock;
  readonly #limitBytes: number;
  readonly #evictions: Counter;
  readonly #shares = new Shares();
  readonly #held = new Map<PageHolder, { readonly bytes: number; readonly sentMs: number }>();
  /** The number of streams bounds these. */
  readonly #waiting = new Map<PageHolder, Deferred<void>>();
  #timer: Timer | undefined;

  constructor(
    { clock, metrics }: { readonly clock: Clock; readonly metrics: Metrics },
    limitBytes: number = SCAN_LIMITS.budgetBytes,
  ) {
    this.#clock = clock;
    this.#limitBytes = limitBytes;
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
    const turn = new Deferred<void>();
    this.#waiting.set(holder, turn);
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

  #admit(holder: PageHolder): void {
    if (!this.#fits(holder)) return;
    this.#hold(holder, SCAN_LIMITS.pageBytes);
    this.#endWait(holder);
  }

  /** Users who hold less come first, and then calls with a short deadline. */
  #waiters(): readonly PageHolder[] {
    const shares = this.#shares;
    return [...this.#waiting.keys()].sort(
      (a, b) => shares.compare(a.owner, b.owner) || Number(isPatient(a)) - Number(isPatient(b)),
    );
  }

  #review(): void {
    for (const holder of this.#waiters()) this.#admit(holder);
    if (this.#waiting.size > 0) this.#timer ??= this.#clock.after(REVIEW_MS, () => this.#reclaim());
  }

  /** Gives the memory of unread pages to those who wait, but never to a user who holds more. */
  #reclaim(): void {
    const [shares, nowMs] = [this.#shares, this.#clock.monotonicMs()];
    const evicted: PageHolder[] = [];
    const unread = [...this.#held]
      .filter(([, { bytes }]) => bytes > SCAN_LIMITS.smallPageBytes)
      .sort(([a], [b]) => shares.compare(b.owner, a.owner));
    for (const waiter of this.#waiters()) {
      for (const [holder, { sentMs }] of unread) {
        if (nowMs - sentMs < waiter.patienceMs || !this.#held.has(holder)) continue;
        if (this.#fits(waiter) || shares.compare(holder.owner, waiter.owner) < 0) continue;
        if (isAlike(holder, waiter) && nowMs - sentMs < SCAN_LIMITS.unreadMs.alike) continue;
        this.#hold(holder, 0);
        evicted.push(holder);
      }
      this.#admit(waiter);
    }
    this.#evictions.inc(evicted.length);
    for (const holder of evicted) holder.evict();
    this.#timer = undefined;
    this.#review();
  }
}

function isPatient({ patienceMs }: PageHolder): boolean {
  return patienceMs >= SCAN_LIMITS.unreadMs.max;
}

/** On a slow connection, such streams would keep discarding each other's pages in transit. */
function isAlike(a: PageHolder, b: PageHolder): boolean {
  return (
    a.owner.connection === b.owner.connection &&
    a.owner.user === b.owner.user &&
    isPatient(a) === isPatient(b)
  );
}
