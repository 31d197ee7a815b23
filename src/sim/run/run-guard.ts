import type { Scheduler } from '../scheduler.js';
import { describeError } from './describe-error.js';
import type { Findings } from './findings.js';
import type { SimHost } from './sim-options.js';

/**
 * The event budget of a run. A busy cluster has about 0.25 events per virtual ms with five nodes,
 * and 20 with a hundred.
 */
const EVENTS_AT_ONCE = 1_000_000;
const EVENTS_PER_MS = 100;

/** Thrown to abort a run. The recorded violation gives the reason. */
export class EndedByGuard extends Error {}

/** Aborts a run on a livelock or an unhandled error, which later events would only obscure. */
export class RunGuard {
  readonly #scheduler: Scheduler;
  readonly #findings: Findings;
  readonly #takeDefects: SimHost['takeDefects'];

  constructor(scheduler: Scheduler, findings: Findings, takeDefects: SimHost['takeDefects']) {
    this.#scheduler = scheduler;
    this.#findings = findings;
    this.#takeDefects = takeDefects;
  }

  /**
   * Checks the outcome of the last event.
   * @throws EndedByGuard
   */
  check(): void {
    this.#boundEvents();
    if (this.noteDefects()) throw new EndedByGuard('unhandled error');
  }

  /** Records unhandled rejections as violations. Returns whether there were any. */
  noteDefects(): boolean {
    const defects = this.#takeDefects();
    for (const defect of defects)
      this.#findings.add('assertion', `unhandled ${describeError(defect)}`);
    return defects.length > 0;
  }

  /** A livelock barely advances virtual time, so without this bound the run would never finish. */
  #boundEvents(): void {
    const executed = this.#scheduler.executed();
    const nowMs = this.#scheduler.nowMs();
    if (executed <= EVENTS_AT_ONCE + EVENTS_PER_MS * nowMs) return;
    const message = `${executed} events in ${Math.round(nowMs)} ms: more than any load explains`;
    this.#findings.add('works-for-ever', message);
    throw new EndedByGuard(message);
  }
}
