import { KvError } from '../../core/errors.js';
import { byteText } from '../../stdx/byte-text.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import { DATA_LIMITS } from './data-limits.js';
import { finish, jobOf, type Job, type JobContent, type Target } from './job.js';
import type { Lane } from './lane.js';
import type { PartitionQueues, QueueName } from './partition-queues.js';

/** Where a job runs, and beside which others of its connection. */
export interface Route extends QueueName {
  /** Only jobs with the same value are in flight together. */
  readonly company: string;
  /** Consecutive jobs with the same value may form a run. Undefined if this one may not. */
  readonly runScope: string | undefined;
}

interface Waiting {
  readonly job: Job;
  readonly route: Route;
  readonly sinceMs: number;
}

/** A run takes more steps than so few queues, one after the other. */
const FEW_QUEUES = 2;
/** A job does not start after this share of the timeout without a success on its connection. */
const STALLED = 0.5;
const TOO_SLOW = new KvError(
  'KV_UNAVAILABLE',
  'the command could not run in time: earlier commands of its connection were too slow',
);

/** Starts the jobs of one connection so that they take effect in their order. BATCHES.md has the argument. */
export class JobOrder {
  readonly #queues: PartitionQueues;
  readonly #lane: Lane;
  /** Bounded by the limits of the connection. */
  readonly #waiting = new FifoQueue<Waiting>();
  #running = 0;
  /** That of the running jobs. A run has none. */
  #company: string | undefined;
  #endRun: (() => void) | undefined;
  #isGathering = false;
  #isAdvancing = false;

  constructor(queues: PartitionQueues, lane: Lane) {
    this.#queues = queues;
    this.#lane = lane;
  }

  get size(): number {
    return this.#running + this.#waiting.size;
  }

  /** Keeps new jobs waiting while more follow at once, so that they can start as a run. */
  setGathering(isGathering: boolean): void {
    this.#isGathering = isGathering;
    if (!isGathering && this.#waiting.size > 0) this.#advance();
  }

  add(target: Target, { steps, keys, watched, done }: JobContent, route: Route): void {
    const end: Job['done'] = (result) => {
      if (--this.#running === 0) {
        this.#endRun?.();
        this.#endRun = undefined;
      }
      done(result);
      this.#advance();
    };
    const job = jobOf(target, { steps, keys, watched, done: end }, this.#lane);
    if (this.#waiting.size === 0 && !this.#isGathering && this.#fits(route))
      this.#start(job, route);
    else this.#waiting.push({ job, route, sinceMs: this.#queues.options.clock.monotonicMs() });
  }

  #fits({ company }: Route): boolean {
    return this.#running === 0 || company === this.#company;
  }

  #start(job: Job, route: Route): void {
    this.#running += 1;
    this.#company = route.company;
    this.#queues.submit(route, job);
  }

  #advance(): void {
    // Many jobs in a row may end before their start returns.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const waiting = this.#waiting;
    for (let next = waiting.peek(); next && this.#fits(next.route); next = waiting.peek()) {
      const isStalled = this.#isStalled(next);
      if (!isStalled && this.#running === 0 && this.#startRun(next.route)) continue;
      waiting.shift();
      if (isStalled) {
        this.#running += 1;
        finish(next.job, TOO_SLOW);
      } else this.#start(next.job, next.route);
    }
    this.#isAdvancing = false;
  }

  /**
   * A job gets the whole timeout from its start. So that a pipeline does not take a timeout for each
   * command in an outage, or outlast a drain, those that have waited in vain fail together.
   */
  #isStalled({ sinceMs }: Waiting): boolean {
    const { clock, timeoutMs, isDraining } = this.#queues.options;
    const fromMs = isDraining?.() === true ? sinceMs : Math.max(sinceMs, this.#lane.progressMs);
    return clock.monotonicMs() - fromMs > STALLED * timeoutMs;
  }

  /** Starts the waiting jobs that fit one batch, if they would otherwise need several queues. */
  #startRun({ runScope }: Route): boolean {
    if (runScope === undefined || this.#waiting.size <= FEW_QUEUES) return false;
    const keys = new Set<string>();
    const jobs: Job[] = [];
    const names: string[] = [];
    for (const { job, route } of this.#waiting) {
      if (route.runScope !== runScope) break;
      for (const key of job.keys) keys.add(byteText(key));
      if (keys.size > DATA_LIMITS.batchKeys) break;
      if (route.name !== names.at(-1)) names.push(route.name);
      jobs.push(job);
    }
    const run = names.length > FEW_QUEUES ? this.#queues.runOf(jobs, names) : undefined;
    if (run === undefined) return false;
    for (let left = jobs.length; left > 0; left--) this.#waiting.shift();
    this.#running = jobs.length;
    this.#company = undefined;
    this.#endRun = run.end;
    run.start();
    return true;
  }
}
