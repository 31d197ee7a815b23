import type { TraceStep, TraceView } from '../../core/views/trace-views.js';
import type { Clock } from '../../env/clock.js';

/** The summary of a finished, traced operation. */
export type TraceSummary = Omit<TraceView, 'steps' | 'tookMs'>;

/**
 * Records the steps and timings of an operation for `--trace`. Untraced operations have no
 * recorder.
 */
export class TraceRecorder {
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #steps: TraceStep[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  /** Starts a step and returns its index for `end`. */
  begin(node: string, what: string): number {
    this.#steps.push({ node, what, startMs: this.#sinceStart(), tookMs: undefined, note: '' });
    return this.#steps.length - 1;
  }

  /** Finishes a step. */
  end(step: number, note: string): void {
    const begun = this.#steps[step]!;
    this.#steps[step] = { ...begun, tookMs: this.#sinceStart() - begun.startMs, note };
  }

  /** Records an event with no duration, such as a skipped replica or a restamp. */
  note(node: string, what: string, note: string): void {
    this.#steps.push({ node, what, startMs: this.#sinceStart(), tookMs: undefined, note });
  }

  /** Records that nothing was sent to a replica, which is in this state. */
  unsent(node: string, what: string, state: string): void {
    const startMs = this.#sinceStart();
    const note = `not sent: ${state}`;
    this.#steps.push({ node, what, startMs, tookMs: undefined, note, unsent: true });
  }

  /** Returns the trace recorded so far. */
  finish(summary: TraceSummary): TraceView {
    return { ...summary, tookMs: this.#sinceStart(), steps: [...this.#steps] };
  }

  #sinceStart(): number {
    return this.#clock.monotonicMs() - this.#startMs;
  }
}
