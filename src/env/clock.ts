/**
 * An idle server wakes this often. A CPU quota renews every 100 ms. At a multiple of that, each beat
 * would meet a fresh quota and be on time, so `PauseWatch` would miss the starvation.
 */
export const BEAT_MS = 220;

/** A scheduled call that can be cancelled. */
export interface Timer {
  /** Cancels the call. Does nothing if it has already run. */
  cancel(): void;
}

/** The only source of time outside the I/O adapters. Virtual in the simulator. */
export interface Clock {
  /** Wall time in whole milliseconds since 1970; may jump either way. */
  wallMs(): number;
  /** Milliseconds since an arbitrary start; never goes back; fractions allowed. */
  monotonicMs(): number;
  /** The processor time that this process has used. Absent where work takes none. */
  cpuMs?(): number;
  /**
   * Calls `run` once, after at least `delayMs`. An exception from `run` is a bug and stops the
   * node.
   */
  after(delayMs: number, run: () => void): Timer;
  /**
   * Shortens the delay of periodic work by less than `BEAT_MS`, so that it shares a wake-up with
   * other such work. Absent where waking costs nothing.
   */
  sharedDelayMs?(maxMs: number): number;
  /**
   * Called from a timer: calls `run` once the messages that have arrived are handled. Absent where
   * messages and timers run in the order of their times.
   */
  afterReads?(run: () => void): void;
  /**
   * Calls `run` as soon as the messages queued so far have been handed to the network. Absent where
   * sending takes no processor time.
   */
  afterSends?(run: () => void): void;
}
