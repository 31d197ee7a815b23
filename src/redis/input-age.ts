import type { KvError } from '../core/errors.js';
import { Backlog, staleInput, type PauseWatch } from '../env/pause-watch.js';

/** Returns the refusal for the writes of one piece of input, if its client may have given up on them. */
export type Staleness = () => KvError | undefined;

/** More input than this may have filled the TCP window, or may be a file that was piped in. */
const BULK_BYTES = 16 * 1024;
/** The time in which the rest of a full window's input arrives. */
const REFILL_MS = 250;
/** After a pause of this length, a client that has closed its end is taken to have timed out. */
const ABANDONED_MS = 1_000;

/** Decides which input of one connection is too old to write, because the process has paused. */
export class InputAge {
  /** Set once the client has closed its end. */
  hasEnded = false;
  /** Judges the input that is being parsed. */
  staleness: Staleness = () => undefined;
  readonly backlog: Backlog;
  readonly #pauses: PauseWatch;
  readonly #timeoutMs: number;
  /** The latest input. */
  #bytes = 0;

  constructor(pauses: PauseWatch, timeoutMs: number, backlog = new Backlog(pauses)) {
    this.backlog = backlog;
    this.#pauses = pauses;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Notes new input. `followsOlder` if earlier input still waits, whose age then counts for both.
   * Returns whether it may have waited through a pause that matters.
   */
  received(bytes: number, followsOlder: boolean): boolean {
    const pauses = this.#pauses;
    const { sinceMs } = this.backlog;
    const abandonedMs = Math.min(ABANDONED_MS, this.#timeoutMs);
    const wasBulk = followsOlder && this.#bytes > BULK_BYTES;
    this.#bytes = (followsOlder ? this.#bytes : 0) + bytes;
    if (!followsOlder)
      this.staleness = () => {
        const pausedMs = pauses.longestSince(sinceMs);
        const isAbandoned = this.hasEnded && this.#bytes <= BULK_BYTES;
        const limitMs = isAbandoned ? abandonedMs : this.#timeoutMs;
        return pausedMs >= limitMs ? staleInput(pausedMs) : undefined;
      };
    if (pauses.longestSince(sinceMs) < abandonedMs) return false;
    if (this.#bytes > BULK_BYTES && !wasBulk) this.backlog.expect(REFILL_MS);
    return true;
  }
}
