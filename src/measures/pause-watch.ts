import { KvError } from '../core/errors.js';
import { BEAT_MS, type Clock } from '../env/clock.js';
import { formatDuration } from '../stdx/duration.js';

/** A longer time between two samples is a pause. */
const PAUSE_MS = 2 * BEAT_MS;
/** Timers count whole milliseconds, so they may seem this early or late. */
const ROUNDING_MS = 2;
/** A backlog is read within this time after a pause, or after it began. Without a bound, a busy one would stay old. */
const BACKLOG_MS = 3_000;
/** The turns of the event loop in which input gets from its socket through TLS and HTTP/2. */
const READ_TURNS = 3;
const PAUSES_MAX = 16;
/** A process is starved if its beats are this late on average. One late beat counts for at most `PAUSE_MS`. */
const STARVED_MS = 30;
const LATENESS_WEIGHT = 1 / 8;
/** A beat that the process's own work delays, such as a garbage collection, counts for at most this. */
const BUSY_LATE_MS = 4 * STARVED_MS;

interface Pause {
  readonly endMs: number;
  readonly lengthMs: number;
}

/**
 * Notices when this process stands still: under SIGSTOP, on a frozen machine, or in one long turn of
 * the event loop. Input that arrives meanwhile looks new when it is read, although its sender may
 * have given up, repeated it elsewhere and gone on. Running it would undo the sender's later writes.
 *
 * Only single pauses count, never their sum. A process that is merely slow must not refuse its work.
 *
 * Starvation is judged at the beats alone: one sample in every `BEAT_MS`, however many others there are.
 */
export class PauseWatch {
  /** What arrived before this time has been handled, on every socket that is being read. */
  readMs = Infinity;
  /** When the next beat is due. */
  dueMs = Infinity;
  readonly clock: Clock;
  readonly #stalledMs: (nowMs: number) => number;
  /** Each is later and shorter than the one before it. */
  #pauses: readonly Pause[] = [];
  #sampledMs = Infinity;
  #lateMs = 0;
  #beatCpuMs = 0;

  /** @param stalledMs returns the shorter stall through which the input may have waited, or 0 */
  constructor(clock: Clock, stalledMs: (nowMs: number) => number) {
    this.clock = clock;
    this.#stalledMs = stalledMs;
  }

  /** The sampler calls `begin`, `sampled` and `end`. */
  begin(nowMs: number): void {
    this.readMs = this.#sampledMs = nowMs;
    this.#beat(nowMs, 0);
  }

  sampled(nowMs: number): void {
    const lengthMs = nowMs - this.#sampledMs;
    this.#sampledMs = nowMs;
    if (lengthMs > PAUSE_MS) {
      const longer = this.#pauses.filter((one) => one.lengthMs > lengthMs);
      this.#pauses = [...longer.slice(0, PAUSES_MAX - 1), { endMs: nowMs, lengthMs }];
    }
    if (nowMs > this.dueMs - ROUNDING_MS) this.#beat(nowMs, Math.max(0, nowMs - this.dueMs));
  }

  end(): void {
    this.#sampledMs = this.dueMs = Infinity;
  }

  /** Whether the process has lately had far less processor time than it needs. */
  get isStarved(): boolean {
    const overdueMs = this.clock.monotonicMs() - this.dueMs;
    return this.#lateMs > STARVED_MS || (overdueMs > BUSY_LATE_MS && !this.#wasBusy(overdueMs));
  }

  /** Whether the processor time that the process has used since the last beat explains a delay. */
  #wasBusy(lateMs: number): boolean {
    return (this.clock.cpuMs?.() ?? 0) - this.#beatCpuMs > lateMs / 2;
  }

  /** Returns the length of the longest pause that ended after a monotonic time, or 0. */
  longestSince(sinceMs: number): number {
    const gapMs = this.clock.monotonicMs() - this.#sampledMs;
    const unnoticedMs = gapMs > PAUSE_MS ? gapMs : 0;
    for (const { endMs, lengthMs } of this.#pauses)
      if (endMs > sinceMs) return Math.max(lengthMs, unnoticedMs);
    return unnoticedMs;
  }

  /** The longest pause or stall through which the input that is read now may have waited, or 0. */
  get unreadMs(): number {
    return Math.max(this.#stalledMs(this.clock.monotonicMs()), this.longestSince(this.readMs));
  }

  /** Calls `run` once the input that has arrived is handled, which includes a client's close. */
  afterInput(run: () => void, turns = READ_TURNS): void {
    const { clock } = this;
    const next = turns > 1 ? () => this.afterInput(run, turns - 1) : run;
    if (clock.afterReads === undefined) clock.after(0, run);
    else clock.afterReads(next);
  }

  #beat(nowMs: number, lateMs: number): void {
    const { clock } = this;
    const maxMs = lateMs > BUSY_LATE_MS && this.#wasBusy(lateMs) ? BUSY_LATE_MS : PAUSE_MS;
    this.#lateMs += (Math.min(lateMs, maxMs) - this.#lateMs) * LATENESS_WEIGHT;
    this.#beatCpuMs = clock.cpuMs?.() ?? 0;
    // Where messages and timers run in the order of their times, a punctual timer overtakes none.
    if (clock.afterReads === undefined && lateMs < ROUNDING_MS) this.readMs = nowMs;
    else this.afterInput(() => (this.readMs = nowMs));
    // A late beat may have waited for a quota. A whole period from then on meets the same wait again.
    const sharedMs = lateMs > STARVED_MS ? undefined : clock.sharedDelayMs?.(BEAT_MS);
    this.dueMs = nowMs + (sharedMs ?? BEAT_MS);
  }
}

/** The unread input of one socket or accept queue, which may be older than that of the others. */
export class Backlog {
  readonly #watch: PauseWatch;
  /** It may hold input from `sinceMs` on, until all sockets have been read after `untilMs`. */
  #sinceMs: number;
  #untilMs: number;
  #isHeld = false;
  readonly #createdMs: number;

  /** `sinceMs` is the earliest time at which its first input may have arrived. */
  constructor(watch: PauseWatch, sinceMs = watch.readMs) {
    this.#watch = watch;
    this.#sinceMs = sinceMs;
    this.#untilMs = this.#createdMs = watch.clock.monotonicMs();
    this.expect();
  }

  /** The earliest monotonic time at which the input that is handled now may have arrived. */
  get sinceMs(): number {
    const { readMs, clock } = this.#watch;
    if (!this.#isHeld && readMs > this.#untilMs) return readMs;
    const boundMs = Math.min(readMs, clock.monotonicMs() - BACKLOG_MS);
    return boundMs > this.#createdMs ? Math.max(this.#sinceMs, boundMs) : this.#sinceMs;
  }

  /** The longest pause through which the input that is handled now may have waited, or 0. */
  get pausedMs(): number {
    return this.#watch.longestSince(this.sinceMs);
  }

  /** Notes that the source is no longer read, or is read again. */
  setHeld(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.expect();
    this.#isHeld = isHeld;
  }

  /** Notes that more input of the same age may follow: at once, or within `withinMs`. */
  expect(withinMs = 0): void {
    const nowMs = this.#watch.clock.monotonicMs();
    this.#sinceMs = this.sinceMs;
    this.#untilMs = Math.max(this.#untilMs, nowMs + withinMs);
    // Waiting for the next beat would refuse the retries of a client that is still there.
    if (this.pausedMs > 0)
      this.#watch.afterInput(() => {
        if (!this.#isHeld && this.#untilMs === nowMs) this.#sinceMs = nowMs;
      });
  }
}

/** Returns the refusal of a write that may have waited through a pause for longer than its timeout. */
export function staleInput(pausedMs: number): KvError {
  return new KvError(
    'KV_UNAVAILABLE',
    `the server stood still for ${formatDuration(pausedMs)}, and the request may have waited past its timeout; send it again`,
  );
}
