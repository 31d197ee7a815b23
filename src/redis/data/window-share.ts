import type { Clock } from '../../env/clock.js';
import { WindowPlace, type OperationWindow, type Sendable } from '../../env/operation-window.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { assert } from '../../stdx/assert.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';

/** Gives a place back, with the size of the value that was read in it, or the news that nothing ran. */
export type Release = (valueBytes?: number | 'unused') => void;

/** Work that needs a place. It may wait in the shares of several connections, and the first with a place starts it. */
export interface Claim {
  readonly requestBytes: number;
  readonly awaitsValue: boolean;
  /** It works on many partitions at once, so a connection's own place is too small for it. */
  readonly isHeavy: boolean;
  /** It continues earlier work, which later replies wait for, so it goes first. */
  readonly isResumed: boolean;
  /** Undefined once it has been called. */
  start: ((release: Release) => void) | undefined;
}

export interface WindowShareParts {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly window: OperationWindow;
  readonly pauses: Pick<PauseWatch, 'isStarved'> | undefined;
  /** When a command of any connection last succeeded. */
  progressMs: number;
}

/** The timeouts without a success that a connection bears, while there are signs of slowness and not of an outage. */
const SLOW_TIMEOUTS = 6;

/**
 * A connection's share of the listener's window. It has one place of its own, and asks the window
 * for one more at a time, so the window serves connections in rotation. The connection's limits bound its claims.
 * A starved process gives no own places, because many connections would then all time out.
 */
export class WindowShare {
  /** The jobs of the connection that have no reply yet. */
  openJobs = 0;
  /** When a job of the connection last failed for lack of replicas. */
  outageMs = -Infinity;
  /** When a command of the connection last succeeded. */
  #progressMs = -Infinity;
  readonly #parts: WindowShareParts;
  readonly #resumed = new FifoQueue<Claim>();
  readonly #fresh = new FifoQueue<Claim>();
  #requested: WindowPlace | undefined;
  #isOwnFree = true;
  #isAdvancing = false;

  constructor(parts: WindowShareParts) {
    this.#parts = parts;
  }

  /** May start the claim before it returns. */
  add(claim: Claim): void {
    (claim.isResumed ? this.#resumed : this.#fresh).push(claim);
    this.#advance();
  }

  get progressMs(): number {
    return this.#progressMs;
  }

  noteProgress(): void {
    this.#parts.progressMs = this.#progressMs = this.#parts.clock.monotonicMs();
  }

  /** Whether work that has waited since a time was held up by other work, and not by an outage. */
  isMoving(sinceMs: number): boolean {
    const { clock, timeoutMs, pauses, progressMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    const recentMs = Math.max(sinceMs, nowMs - timeoutMs);
    if (this.#progressMs >= recentMs) return true;
    const isSlow = progressMs >= recentMs || pauses?.isStarved === true;
    return isSlow && nowMs - Math.max(sinceMs, this.#progressMs) < SLOW_TIMEOUTS * timeoutMs;
  }

  #next(): Claim | undefined {
    return firstWaiting(this.#resumed) ?? firstWaiting(this.#fresh);
  }

  #advance(): void {
    // Many claims in a row may end before their start returns.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    let next = this.#next();
    const hasOwn = this.#parts.pauses?.isStarved !== true;
    for (; next?.isHeavy === false && this.#isOwnFree && hasOwn; next = this.#next()) {
      this.#isOwnFree = false;
      this.#startNext(this.#releaseOwn);
    }
    this.#isAdvancing = false;
    const { window, timeoutMs } = this.#parts;
    if (next === undefined) {
      if (this.#requested !== undefined) window.leave(this.#requested);
      this.#requested = undefined;
    } else if (this.#requested === undefined) {
      const { requestBytes, awaitsValue } = next;
      this.#requested = new WindowPlace(this.#request, { requestBytes, awaitsValue, timeoutMs });
      window.enter(this.#requested);
    }
  }

  #startNext(release: Release): void {
    const claim = this.#next();
    const start = claim?.start;
    if (claim !== undefined) claim.start = undefined;
    if (start === undefined) release('unused');
    else start(release);
  }

  readonly #releaseOwn = (): void => {
    this.#isOwnFree = true;
    this.#advance();
  };

  readonly #granted = (): void => {
    const { window } = this.#parts;
    const place = this.#requested;
    assert(place !== undefined, 'the connection has asked for a place');
    this.#requested = undefined;
    this.#startNext((valueBytes) => {
      // Its quick end would widen the window.
      if (valueBytes === 'unused') {
        window.withdraw(place);
        return;
      }
      // Jobs have their own deadlines, so the window must not take a failure for silence.
      window.recordReply(valueBytes);
      window.leave(place);
    });
    this.#advance();
  };

  /** A window without bounds on its queue, and without silence, refuses nothing. */
  readonly #request: Sendable = { begin: this.#granted, refuse: this.#granted };
}

function firstWaiting(claims: FifoQueue<Claim>): Claim | undefined {
  while (claims.size > 0 && claims.peek()?.start === undefined) claims.shift();
  return claims.peek();
}
