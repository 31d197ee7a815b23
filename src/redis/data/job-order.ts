import { KvError } from '../../core/errors.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import { DATA_LIMITS } from './data-limits.js';
import type { JobQueues, QueueSet } from './job-queues.js';
import { finish, jobOf, keyLimit, type Job, type JobContent, type Target } from './job.js';
import { isSameName, type QueueName } from './queue-name.js';
import type { WindowShare } from './window-share.js';

/** The queue of a job. */
interface JobRoute {
  readonly set: QueueSet;
  readonly name: QueueName;
}

interface Waiting {
  readonly job: Job;
  readonly route: JobRoute;
  readonly sinceMs: number;
}

/** Going through so few queues, one after the other, takes fewer decisions than one batch across partitions. */
const FEW_QUEUES = 2;
/** A job does not start after this share of the timeout without a success on its connection. */
const STALLED = 0.5;
const TOO_SLOW = new KvError(
  'KV_UNAVAILABLE',
  'the command could not run in time: earlier commands of its connection were too slow',
);

/** Starts the jobs of one connection so that they take effect in their order. BATCHES.md has the argument. */
export class JobOrder {
  readonly #queues: JobQueues;
  readonly #share: WindowShare;
  /** Bounded by the limits of the connection. */
  readonly #waiting = new FifoQueue<Waiting>();
  #running = 0;
  /** That of the job that started last, unless it is in a pipeline queue. */
  #route: JobRoute | undefined;
  #endPipeline: (() => void) | undefined;
  #isGathering = false;
  #isAdvancing = false;

  constructor(queues: JobQueues, share: WindowShare) {
    this.#queues = queues;
    this.#share = share;
  }

  get size(): number {
    return this.#running + this.#waiting.size;
  }

  /** Keeps new jobs waiting while more follow at once, so that they can start in a pipeline queue. */
  setGathering(isGathering: boolean): void {
    this.#isGathering = isGathering;
    if (!isGathering && this.#waiting.size > 0) this.#advance();
  }

  add(target: Target, { commands, keys, watched, done }: JobContent, route: JobRoute): void {
    const end: Job['done'] = (result) => {
      if (--this.#running === 0) {
        this.#endPipeline?.();
        this.#endPipeline = undefined;
      }
      done(result);
      this.#advance();
    };
    const job = jobOf(target, { commands, keys, watched, done: end }, this.#share);
    if (this.#waiting.size === 0 && !this.#isGathering && this.#fits(route))
      this.#start(job, route);
    else this.#waiting.push({ job, route, sinceMs: this.#queues.options.clock.monotonicMs() });
  }

  /** Whether a job may start beside those that are running. */
  #fits({ set, name }: JobRoute): boolean {
    if (this.#running === 0) return true;
    const running = this.#route;
    if (running?.set !== set) return false;
    if (isSameName(running.name, name)) return true;
    return !set.isOrdered && name.kind === 'one-partition' && running.name.kind === name.kind;
  }

  #start(job: Job, route: JobRoute): void {
    this.#running += 1;
    this.#route = route;
    this.#queues.submit(route.set, route.name, job);
  }

  #advance(): void {
    // Many jobs in a row may end before their start returns.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const waiting = this.#waiting;
    for (let next = waiting.peek(); next && this.#fits(next.route); next = waiting.peek()) {
      const isStalled = this.#isStalled(next);
      if (!isStalled && this.#running === 0 && this.#startPipeline(next.route)) continue;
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
    const fromMs = isDraining?.() === true ? sinceMs : Math.max(sinceMs, this.#share.progressMs);
    return clock.monotonicMs() - fromMs > STALLED * timeoutMs;
  }

  /** Starts the waiting jobs that fit one batch, if they would otherwise need several queues. */
  #startPipeline({ set }: JobRoute): boolean {
    if (!set.isOrdered || this.#waiting.size <= FEW_QUEUES) return false;
    const jobs: Job[] = [];
    const names: QueueName[] = [];
    const fits = keyLimit(DATA_LIMITS.batchKeys);
    for (const { job, route } of this.#waiting) {
      if (route.set !== set || !fits(job)) break;
      const last = names.at(-1);
      if (last === undefined || !isSameName(last, route.name)) names.push(route.name);
      jobs.push(job);
    }
    const pipeline =
      names.length > FEW_QUEUES ? this.#queues.pipelineFor(set, names, jobs) : undefined;
    if (pipeline === undefined) return false;
    for (let left = jobs.length; left > 0; left--) this.#waiting.shift();
    this.#running = jobs.length;
    this.#route = undefined;
    this.#endPipeline = pipeline.end;
    pipeline.start();
    return true;
  }
}
