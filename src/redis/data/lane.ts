import type { Clock } from '../../env/clock.js';
import { WindowPlace, type OperationWindow, type Sendable } from '../../env/operation-window.js';
import { assert } from '../../stdx/assert.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';

/** Gives a place back, with the size of the value that was read in it, if any. */
export type Release = (valueBytes?: number) => void;

/** Work that needs a place. It may wait in several lanes, and the first with a place starts it. */
export interface Claim {
  readonly requestBytes: number;
  readonly awaitsValue: boolean;
  /** It continues earlier work, which later replies wait for, so it goes first. */
  readonly isResumed: boolean;
  /** Undefined once it has been called. */
  start: ((release: Release) => void) | undefined;
}

export interface LaneParts {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly window: OperationWindow;
}

/**
 * A connection's way into the listener's window. It has one place of its own, and asks the window
 * for one more at a time, so connections take turns. The connection's limits bound its claims.
 */
export class Lane {
  /** When a command of the connection last succeeded while others waited. */
  progressMs = -Infinity;
  readonly #parts: LaneParts;
  readonly #resumed = new FifoQueue<Claim>();
  readonly #fresh = new FifoQueue<Claim>();
  #requested: WindowPlace | undefined;
  #isOwnFree = true;
  #isAdvancing = false;

  constructor(parts: LaneParts) {
    this.#parts = parts;
  }

  /** May start the claim before it returns. */
  add(claim: Claim): void {
    (claim.isResumed ? this.#resumed : this.#fresh).push(claim);
    this.#advance();
  }

  noteProgress(): void {
    if (this.#requested !== undefined) this.progressMs = this.#parts.clock.monotonicMs();
  }

  #next(): Claim | undefined {
    return firstWaiting(this.#resumed) ?? firstWaiting(this.#fresh);
  }

  #advance(): void {
    // Many claims in a row may end before their start returns.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    let next = this.#next();
    for (; next !== undefined && this.#isOwnFree; next = this.#next()) {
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
    if (start === undefined) release();
    else start(release);
  }

  readonly #releaseOwn = (): void => {
    this.#isOwnFree = true;
    this.#advance();
  };

  readonly #granted = (): void => {
    const { window } = this.#parts;
    const place = this.#requested;
    assert(place !== undefined, 'the lane has asked for a place');
    this.#requested = undefined;
    this.#startNext((valueBytes) => {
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
