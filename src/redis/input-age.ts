import { KvError } from '../core/errors.js';
import { Backlog, staleInput, type PauseWatch } from '../measures/pause-watch.js';

/** Returns the refusal for the writes of one piece of input, if its client may have given up on them. */
export type Staleness = () => KvError | undefined;

/** More input than this may have filled the TCP window, or may be a file that was piped in. */
const BULK_BYTES = 16 * 1024;
/** The time in which the rest of a full window's input arrives. */
const REFILL_MS = 250;
/** A client that closes its end after so long a silence is taken to have timed out. */
const WAITED_MS = 250;
/** So is one that closes it during so long a pause of this process. */
const ABANDONED_MS = 1_000;

const LEFT = new KvError(
  'KV_UNAVAILABLE',
  'the client closed the connection while the command waited',
);

/** Decides which input of one connection is too old to write, because its client may have moved on. */
export class InputAge {
  /** Judges the input that is being parsed. */
  staleness: Staleness = () => undefined;
  readonly #backlog: Backlog;
  readonly #pauses: PauseWatch;
  readonly #timeoutMs: number;
  /** The latest input. */
  #bytes = 0;
  /** When it came, or when the connection was ready for more. */
  #activeMs = 0;
  /** `ended` may be a half-close, after which the client still reads. */
  #client: 'open' | 'ended' | 'gone' = 'open';
  readonly #abandonment = new AbortController();
  /** Aborts if the client has timed out. It may send its commands again, so they must not apply. */
  readonly abandoned: AbortSignal = this.#abandonment.signal;

  constructor(pauses: PauseWatch, timeoutMs: number, backlog = new Backlog(pauses)) {
    this.#backlog = backlog;
    this.#pauses = pauses;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Notes new input. `followsOlder` if earlier input still waits, whose age then counts for both.
   * Returns whether it may have waited through a pause that matters.
   */
  received(bytes: number, followsOlder: boolean): boolean {
    const pauses = this.#pauses;
    const { sinceMs } = this.#backlog;
    const receivedMs = (this.#activeMs = pauses.clock.monotonicMs());
    const abandonedMs = Math.min(ABANDONED_MS, this.#timeoutMs);
    const wasBulk = followsOlder && this.#bytes > BULK_BYTES;
    this.#bytes = (followsOlder ? this.#bytes : 0) + bytes;
    // Thousands of commands may share it, and an error for each would itself pause the process.
    let refusal: KvError | undefined;
    if (!followsOlder)
      this.staleness = () => {
        if (this.abandoned.aborted) return LEFT;
        if (this.#client === 'gone' && pauses.clock.monotonicMs() - receivedMs > this.#timeoutMs)
          return LEFT;
        const pausedMs = pauses.longestSince(sinceMs);
        const isAbandoned = this.#client !== 'open' && this.#bytes <= BULK_BYTES;
        const limitMs = isAbandoned ? abandonedMs : this.#timeoutMs;
        return pausedMs >= limitMs ? (refusal ??= staleInput(pausedMs)) : undefined;
      };
    if (pauses.longestSince(sinceMs) < abandonedMs) return false;
    if (this.#bytes > BULK_BYTES && !wasBulk) this.#backlog.expect(REFILL_MS);
    return true;
  }

  setReading(isReading: boolean): void {
    this.#activeMs = this.#pauses.clock.monotonicMs();
    this.#backlog.setHeld(!isReading);
  }

  /** Notes that no more input will come. A half-close follows the last command at once. */
  ended(isClosed: boolean): void {
    const silentMs = this.#pauses.clock.monotonicMs() - this.#activeMs;
    const hasWaited = silentMs - this.#pauses.longestSince(this.#activeMs) >= WAITED_MS;
    if (this.#client === 'open' && hasWaited) this.#abandonment.abort(LEFT);
    if (this.#client !== 'gone') this.#client = isClosed ? 'gone' : 'ended';
  }
}
