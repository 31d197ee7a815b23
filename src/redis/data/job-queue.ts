import { asKvError, KvError, type ErrorCode } from '../../core/errors.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import { resultValueBytes, type ClientRequest, type ClientResult } from '../../core/operations.js';
import {
  COMMIT_SHARE,
  runOptimistically,
  type OptimisticCaller,
  type OptimisticRun,
} from '../../core/retry/optimistic-loop.js';
import type { MayWait } from '../../env/caller-access.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Counter } from '../../env/metrics.js';
import type { Random } from '../../env/random.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { byteText } from '../../stdx/byte-text.js';
import { formatDuration } from '../../stdx/duration.js';
import { isErrorReply, OK } from '../reply.js';
import { stringReply, unconditionalEntryOf } from './commands/strings.js';
import { DATA_LIMITS } from './data-limits.js';
import type { FlushMarks } from './flush-mark.js';
import { JobBatch, type JobBatchEnd } from './job-batch.js';
import { finish, isOpen, keyLimit, staleRefusal, tooManyKeys, writes, type Job } from './job.js';
import type { QueueName } from './queue-name.js';
import { execute, readRequest, transactRequest, writeRequest, wrongMode } from './requests.js';
import type { Claim, Release } from './window-share.js';

/** What a queue needs. The queues of one listener differ only in `kind` and `timeoutMs`. */
export interface QueueParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly timeoutMs: number;
  /** The listener's timeout. The additional time of a large job is for its work, not for an outage. */
  readonly replicaWaitMs: number;
  readonly flushMarks: FlushMarks;
  readonly kind: QueueName['kind'];
  readonly isDraining?: (() => boolean) | undefined;
  readonly pauses?: Pick<PauseWatch, 'isStarved'> | undefined;
  readonly batches: Counter;
  readonly conflicts: Counter;
}

/** Refusals that no single command on a partition causes. */
const OUTAGES = new Set<ErrorCode>([
  'KV_UNAVAILABLE',
  'KV_UNREACHABLE',
  'KV_NOT_READY',
  'KV_OVERLOADED',
  'KV_READ_TIMEOUT',
  'KV_WRITE_TIMEOUT',
  'KV_CONTENDED',
  'KV_CLOCK_SKEW',
  'KV_PLAN_REFUSED',
]);
/** A request ends this share of the timeout before its jobs, so that they get its exact error. */
const REQUEST_MARGIN = 0.02;
/** A batch that takes a larger share of the timeout does not count as progress, unless the process is starved. */
const SLOW_BATCH = 0.25;
/** After a write, a queue waits this share of the batch's time for the next commands of its clients. */
const GATHER_SHARE = 0.25;
/** The share of the timeout for which a job waits for missing replicas if it holds up others. */
const SHORT_WAIT_SHARE = 1 / 3;
/** If replicas are reported missing within this share of the timeout, the jobs behind still get their time. */
const PROMPT_REFUSAL = 0.75;
/** A script that has asked for keys so often fails once it has less than this share of its time left. */
const DISCOVERIES = { count: 8, leftShare: 1 / 3 };
/** What each key of a batch across partitions counts in the window: as much as a small operation. */
const KEY_BYTES = 8 * 1024;

/** Runs jobs of one identity and namespace in their order, one batch at a time. */
export class JobQueue {
  readonly #parts: QueueParts;
  /** Called once the queue is empty. It must then take no further job. */
  readonly #onIdle: () => void;
  /** Oldest first, with those of the running batch. Bounded by the limits of the connections. */
  #jobs: Job[];
  #timer: Timer | undefined;
  /** Halved after a refusal, until the job that causes it runs alone. */
  #batchJobs: number = DATA_LIMITS.batchJobs;
  /** Whether the last batch that got an answer had a conflict. */
  #isContended = false;
  /** When a job last failed for lack of replicas. */
  #outageMs = -Infinity;
  #isModeStale = false;
  /** Set while the queue waits for a place. No timer runs then. */
  #claim: Claim | undefined;
  #waitingSinceMs: number | undefined;
  #onArrival: (() => void) | undefined;

  constructor(jobs: Job[], parts: QueueParts, onIdle: () => void) {
    this.#jobs = jobs;
    this.#parts = parts;
    this.#onIdle = onIdle;
  }

  start(): void {
    this.#claimPlace(false);
  }

  add(job: Job): void {
    const last = this.#jobs.at(-1);
    this.#jobs.push(job);
    if (this.#claim === undefined) this.#setTimer(job);
    else if (job.connection !== last?.connection) job.connection.add(this.#claim);
    this.#onArrival?.();
  }

  /** Each attempt needs one place in the listener's window, from the connection of any job. */
  #claimPlace(isResumed: boolean): void {
    const jobs = this.#jobs;
    const keyCount =
      this.#parts.kind === 'cross-partition'
        ? Math.min(keyCountOf(jobs), DATA_LIMITS.batchKeys)
        : 0;
    const claim: Claim = {
      requestBytes: requestBytesOf(jobs) + KEY_BYTES * keyCount,
      isHeavy: keyCount > DATA_LIMITS.fewKeys,
      awaitsValue: jobs[0]!.commands[0]?.effect === 'read',
      isResumed,
      start: (release) => this.#run(release, isResumed),
    };
    this.#claim = claim;
    for (let at = 0; at < jobs.length && claim.start !== undefined; at++) {
      const { connection } = jobs[at]!;
      if (at === 0 || connection !== jobs[at - 1]!.connection) connection.add(claim);
    }
    if (claim.start !== undefined) this.#waitingSinceMs = this.#parts.clock.monotonicMs();
  }

  /** Uses a place. A first GET or unconditional SET needs no batch and no timer. */
  #run(release: Release, isResumed: boolean): void {
    const { timeoutMs } = this.#parts;
    const job = this.#jobs[0]!;
    const sinceMs = this.#waitingSinceMs;
    this.#claim = this.#waitingSinceMs = undefined;
    const leftMs = sinceMs === undefined ? timeoutMs : this.#endWait(sinceMs);
    const mayGoDirect = !isResumed && this.#jobs.length === 1 && leftMs > COMMIT_SHARE * timeoutMs;
    const request =
      mayGoDirect && staleRefusal(job) === undefined ? directRequestOf(job) : undefined;
    if (request === undefined) return void this.#runBatch(release);
    if (request.kind === 'put') job.state = 'committing';
    const startMs = job.deadlineMs - leftMs;
    job.access
      .execute(request, leftMs, (result) => {
        if (result instanceof KvError) this.#noteRefusal(result, [job], startMs);
        this.#endDirect(job, result, release);
      })
      ?.waitWhile(this.#mayWait([job], startMs));
  }

  /**
   * Gives the jobs back the time that they waited for a place, if their connections made progress
   * meanwhile; `#extendDeadlines` has the reasons. Returns the time that the first job has left.
   */
  #endWait(sinceMs: number): number {
    const { clock, timeoutMs, isDraining } = this.#parts;
    const nowMs = clock.monotonicMs();
    const isMoving = this.#jobs.some(({ connection }) => connection.isMoving(sinceMs));
    if (isMoving && isDraining?.() !== true)
      for (const job of this.#jobs)
        job.deadlineMs = nowMs + Math.min(job.deadlineMs - sinceMs, timeoutMs);
    return this.#jobs[0]!.deadlineMs - nowMs;
  }

  /** Says for how long jobs wait for missing replicas. Those that hold up others wait less, and only once. */
  #mayWait(jobs: readonly Job[], startMs: number): MayWait {
    let wasAlone = false;
    return (retryMs, mayHaveApplied) => {
      const { replicaWaitMs, kind } = this.#parts;
      wasAlone ||= isAlone(jobs);
      // In the queue of one partition, the other jobs lack the same replicas.
      const holdsUpOthers =
        (kind !== 'one-partition' && this.#jobs.length > 1) ||
        jobs.some(({ connection }) => connection.openJobs > 1);
      if (mayHaveApplied || wasAlone || !holdsUpOthers)
        return retryMs < startMs + DATA_LIMITS.replicaWaitShare * replicaWaitMs;
      const hasWaited = [this.#outageMs, ...jobs.map(({ connection }) => connection.outageMs)].some(
        (ms) => ms > startMs - replicaWaitMs,
      );
      return !hasWaited && retryMs < startMs + SHORT_WAIT_SHARE * replicaWaitMs;
    };
  }

  /** Notes jobs that fail. A prompt refusal for missing replicas counts as progress, as a success does. */
  #noteRefusal({ code }: KvError, jobs: readonly Job[], startMs: number): void {
    if (code !== 'KV_UNAVAILABLE' || isAlone(jobs)) return;
    const { clock, replicaWaitMs } = this.#parts;
    const nowMs = (this.#outageMs = clock.monotonicMs());
    for (const { connection } of jobs) connection.outageMs = nowMs;
    if (nowMs - startMs > PROMPT_REFUSAL * replicaWaitMs) return;
    for (const { connection } of jobs) connection.noteProgress();
    this.#extendDeadlines(0);
  }

  #endDirect(job: Job, result: ClientResult | KvError, release: Release): void {
    if (result instanceof KvError && isDropped(result)) {
      this.#isModeStale = true;
      if (isOpen(job)) job.state = 'waiting';
      return void this.#runBatch(release);
    }
    this.#jobs.shift();
    const isIdle = this.#jobs.length === 0;
    if (isIdle) this.#onIdle();
    if (result instanceof KvError) finish(job, result);
    else finish(job, [result.kind === 'read' ? stringReply(valueIn(result)) : OK]);
    if (!isIdle) this.#continue();
    release(result instanceof KvError ? undefined : resultValueBytes(result));
  }

  async #runBatch(release: Release): Promise<void> {
    this.#prune();
    const hasJobs = this.#jobs.length > 0;
    if (hasJobs)
      await runOptimistically(this.#callerOf(this.#jobs[0]!), (run) => this.#runOnce(run));
    this.#continue();
    if (hasJobs) {
      release();
      return;
    }
    // Thousands of jobs may fail in a row, and on a starved process that would count as a pause.
    if (this.#parts.pauses?.isStarved === true) this.#parts.clock.after(0, () => release('unused'));
    else release('unused');
  }

  #callerOf({ access, namespace }: Job): OptimisticCaller {
    const { clock, random, timeoutMs } = this.#parts;
    return {
      clock,
      random,
      time: () => ({ timeoutMs, deadlineMs: this.#jobs.at(-1)?.deadlineMs ?? 0 }),
      giveBack: (commit, remainingMs) =>
        execute(this.#jobs.findLast(isOpen)?.access ?? access, transactRequest(namespace, commit), {
          remainingMs,
        }),
    };
  }

  /** Runs the jobs at the front of the queue. Returns their conflict, if they had one. */
  async #runOnce(run: OptimisticRun): Promise<KvError | undefined> {
    if (run.number > 1) this.#prune();
    // Jobs that arrive from here on wait for the next batch, whose read starts after them.
    const waiting = this.#jobs.slice(0, this.#batchJobs);
    if (waiting.length === 0) return undefined;
    this.#clearTimer();
    this.#setTimer(waiting[0]!);
    try {
      return await this.#attempt(waiting, run);
    } catch (thrown) {
      const error = asKvError(thrown);
      for (const job of waiting) finish(job, job.state === 'committing' ? uncertain(error) : error);
      return undefined;
    }
  }

  #continue(): void {
    this.#prune();
    this.#clearTimer();
    if (this.#jobs.length === 0) this.#onIdle();
    else this.#claimPlace(true);
  }

  #clearTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Removes finished jobs, and those that must not start here. */
  #prune(): void {
    const { clock, timeoutMs } = this.#parts;
    const earliestMs = clock.monotonicMs() + COMMIT_SHARE * timeoutMs;
    // A reply can add jobs to the array, and the loop visits those too.
    for (const job of this.#jobs) {
      if (!isOpen(job)) continue;
      const stale = staleRefusal(job);
      if (stale !== undefined) finish(job, stale);
      else if (job.deadlineMs < earliestMs) finish(job, this.#timeoutOf(job));
      else if (job.keys.length > DATA_LIMITS.keys && writes(job.commands))
        finish(job, tooManyKeys());
      else if (job.access.ended.aborted)
        finish(job, new KvError('KV_FORBIDDEN', 'the login is no longer accepted; log in again'));
    }
    this.#jobs = this.#jobs.filter(isOpen);
  }

  /** @throws KvError if the namespace cannot be looked up */
  async #attempt(waiting: readonly Job[], run: OptimisticRun): Promise<KvError | undefined> {
    const { clock, timeoutMs, batches, flushMarks } = this.#parts;
    const { access, namespace } = waiting[0]!;
    const mode =
      (this.#isModeStale ? undefined : access.modeOf(namespace)) ??
      (await access.openNamespace(namespace, { create: false }));
    this.#isModeStale = false;
    for (const job of waiting) {
      const refusal = modeRefusal(job, mode);
      if (refusal !== undefined) finish(job, refusal);
    }
    const jobs = leadingJobs(waiting.filter(isOpen), mode);
    if (jobs.length === 0 || mode === 'siblings') return undefined;
    batches.inc();
    const startMs = clock.monotonicMs();
    const mayWait = this.#mayWait(jobs, startMs);
    const marginMs = REQUEST_MARGIN * timeoutMs;
    const noteProgress = (): void => this.#extendDeadlines(0);
    const prune = (): void => this.#prune();
    const options = { clock, mode, marginMs, noteProgress, prune, mayWait, flushMarks, run };
    const keysBefore = keyCountOf(jobs);
    const end = await new JobBatch(jobs, options).run();
    if (keyCountOf(jobs) > keysBefore) this.#noteDiscovery(jobs, keysBefore);
    if (end.kind === 'needs-namespace') await this.#createNamespace(jobs);
    else if (end.kind === 'refused') await this.#handleRefusal(end, startMs);
    else if (end.kind === 'conflict') return this.#noteConflict(end.error);
    else if (end.kind !== 'withdrawn') await this.#noteEnd(end, jobs, startMs);
    return undefined;
  }

  #noteConflict(error: KvError): KvError {
    this.#parts.conflicts.inc();
    this.#isContended = true;
    return error;
  }

  async #noteEnd({ kind }: JobBatchEnd, jobs: readonly Job[], startMs: number): Promise<void> {
    const tookMs = Math.max(1, this.#parts.clock.monotonicMs() - startMs);
    const answered = jobs.filter((job) => !isOpen(job)).length;
    this.#isContended = false;
    this.#batchJobs = Math.min(2 * this.#batchJobs, DATA_LIMITS.batchJobs);
    if (kind !== 'failed' && answered > 0) this.#extendDeadlines(tookMs);
    // Busy clients send their next commands at once. Those would just miss the next batch, and each
    // command would take the time of two.
    if (kind === 'written' && answered > 1)
      await this.#pause(Math.min(GATHER_SHARE * tookMs, DATA_LIMITS.gatherMs), answered);
  }

  /** Gives a script the time for the keys that it has asked for, unless it finds them too slowly. */
  #noteDiscovery(jobs: readonly Job[], keysBefore: number): void {
    const { clock, timeoutMs } = this.#parts;
    const addedMs =
      DATA_LIMITS.keyMs * (keyCountOf(jobs) - Math.max(keysBefore, DATA_LIMITS.batchKeys));
    if (addedMs > 0) for (const job of this.#jobs) job.deadlineMs += addedMs;
    const lateMs = clock.monotonicMs() + DISCOVERIES.leftShare * timeoutMs;
    for (const job of jobs)
      if (job.discoveries >= DISCOVERIES.count && job.deadlineMs < lateMs)
        finish(job, undeclaredKeys(job));
  }

  /** Waits for some time, or until so many jobs have arrived. */
  #pause(waitMs: number, arrivals: number): Promise<void> {
    return new Promise((resolve) => {
      let missing = arrivals;
      const end = (): void => {
        timer.cancel();
        this.#onArrival = undefined;
        resolve();
      };
      const timer = this.#parts.clock.after(waitMs, end);
      this.#onArrival = () => {
        if (--missing === 0) end();
      };
    });
  }

  /** Creates the namespace for the first open job, which writes. If that fails, only it fails. */
  async #createNamespace(jobs: readonly Job[]): Promise<void> {
    const job = jobs.find(isOpen);
    if (job === undefined) return;
    try {
      await job.access.openNamespace(job.namespace, { create: true });
    } catch (thrown) {
      // Whatever became of the namespace, the command has written nothing.
      const { code, message, hints } = asKvError(thrown);
      finish(job, new KvError(code, message, { hints, cause: thrown }));
    }
  }

  /**
   * The time of a job counts from its start, so a long queue that moves does not time out. In an
   * outage it does not move, and all its jobs fail within one timeout. A draining listener extends
   * nothing, because it must answer every job before it closes the connections.
   */
  #extendDeadlines(tookMs: number): void {
    const { clock, timeoutMs, isDraining, pauses } = this.#parts;
    const isSlow = tookMs > SLOW_BATCH * timeoutMs && pauses?.isStarved !== true;
    if (isSlow || isDraining?.() === true) return;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    for (const job of this.#jobs) job.deadlineMs = deadlineMs;
  }

  /** Fails the jobs that cause a refusal, or halves their batch to find them. */
  async #handleRefusal(end: JobBatchEnd & { kind: 'refused' }, startMs: number): Promise<void> {
    const { error } = end;
    const jobs = end.jobs.filter(isOpen);
    if (jobs.length === 0) return;
    if (isDropped(error)) {
      this.#isModeStale = true;
      await this.#pause(DATA_LIMITS.backoffMs, Infinity);
      return;
    }
    const mayBePartial = error.code === 'KV_UNAVAILABLE' && this.#parts.kind !== 'one-partition';
    let failures = new Map<Job, KvError>();
    if (jobs.length === 1 || (OUTAGES.has(error.code) && !mayBePartial))
      failures = new Map(jobs.map((job) => [job, error]));
    else if (mayBePartial) failures = await lostJobs(jobs, SLOW_BATCH * this.#parts.replicaWaitMs);
    if (failures.size === 0) this.#batchJobs = Math.ceil(jobs.length / 2);
    else this.#noteRefusal(error, [...failures.keys()], startMs);
    for (const [job, failure] of failures) finish(job, failure);
  }

  /** Makes sure that a timer runs. Deadlines rise along the queue, so one timer serves all jobs. */
  #setTimer(oldest: Job): void {
    const { clock } = this.#parts;
    this.#timer ??= clock.after(Math.max(0, oldest.deadlineMs - clock.monotonicMs()), () => {
      const nowMs = clock.monotonicMs();
      for (const job of this.#jobs) if (job.deadlineMs <= nowMs) finish(job, this.#timeoutOf(job));
      this.#timer = undefined;
      const next = this.#jobs.find(isOpen);
      if (next !== undefined) this.#setTimer(next);
    });
  }

  #timeoutOf({ state, discoveries }: Job): KvError {
    const timeout = formatDuration(this.#parts.timeoutMs);
    if (state === 'committing')
      return uncertain(
        new KvError('KV_WRITE_TIMEOUT', `the write was not confirmed within ${timeout}`),
      );
    const late = (code: ErrorCode, cause: string): KvError =>
      new KvError(code, `the command could not run within ${timeout}: ${cause}`);
    if (this.#isContended) return late('KV_CONTENDED', 'other clients kept changing its keys');
    return late(
      'KV_UNAVAILABLE',
      discoveries > 0
        ? 'its script had to run again to find its keys; declare them in KEYS'
        : 'the replicas, or earlier commands, were too slow',
    );
  }
}

/** On a node that is alone, the jobs behind could not succeed either, so an early failure helps nobody. */
function isAlone(jobs: readonly Job[]): boolean {
  return jobs[0]?.access.isAlone?.() === true;
}

/** Returns the one request that runs a job, if it is a GET or an unconditional SET. */
function directRequestOf(job: Job): ClientRequest | undefined {
  const { commands, keys, watched, access, namespace } = job;
  const command = commands[0];
  const key = keys[0];
  if (watched !== undefined || command === undefined || commands.length > 1 || key === undefined)
    return undefined;
  const mode = access.modeOf(namespace);
  if (mode !== 'serial' && mode !== 'lww') return undefined;
  if (command.spec.name === 'get') return readRequest('get', namespace, key);
  if (command.effect !== 'set' || command.spec.name === 'mset') return undefined;
  const entry = unconditionalEntryOf(command.args);
  return entry === undefined || isErrorReply(entry)
    ? undefined
    : writeRequest(namespace, { key, entry });
}

/** Reads each key of a batch once, and returns the jobs that have one without a quorum. */
async function lostJobs(jobs: readonly Job[], remainingMs: number): Promise<Map<Job, KvError>> {
  const limits = { remainingMs, mayWait: () => false };
  const reads = new Map<string, Promise<ClientResult | KvError>>();
  for (const { access, namespace, keys } of jobs)
    for (const key of keys)
      void reads.getOrInsertComputed(byteText(key), () =>
        execute(access, readRequest('exists', namespace, key), limits),
      );
  const lost = new Map<Job, KvError>();
  for (const job of jobs)
    for (const key of job.keys) {
      const result = await reads.get(byteText(key));
      if (result instanceof KvError && result.code === 'KV_UNAVAILABLE') lost.set(job, result);
    }
  return lost;
}

/** Estimates what the next batch sends. */
function requestBytesOf(jobs: readonly Job[]): number {
  let bytes = 0;
  for (const { commands } of jobs)
    for (const { args } of commands) for (const { length } of args) bytes += length;
  return Math.min(bytes, DATA_LIMITS.transactionBytes);
}

function keyCountOf(jobs: readonly Job[]): number {
  return jobs.reduce((sum, { keys }) => sum + keys.length, 0);
}

function valueIn({ found, value }: ClientResult & { kind: 'read' }): Uint8Array | undefined {
  return found ? (value ?? new Uint8Array(0)) : undefined;
}

/** Returns the jobs from the front of the queue that fit one batch. */
function leadingJobs(jobs: readonly Job[], mode: NamespaceMode | undefined): readonly Job[] {
  if (jobs.length < 2) return jobs;
  // Without transactions, the order of two keys holds only if one request follows the other.
  const fits = keyLimit(mode === 'lww' ? 1 : DATA_LIMITS.batchKeys);
  const end = jobs.findIndex((job) => !fits(job));
  return end < 0 ? jobs : jobs.slice(0, Math.max(1, end));
}

function modeRefusal(job: Job, mode: NamespaceMode | undefined): KvError | undefined {
  if (mode === undefined || mode === 'serial') return undefined;
  const { namespace, commands, watched } = job;
  if (watched !== undefined) return wrongMode('MULTI', namespace, mode);
  for (const { spec, effect } of commands) {
    const name = spec.name.toUpperCase();
    if (mode === 'siblings' || effect === 'update')
      return wrongMode(
        name === 'SET' && mode === 'lww' ? 'a conditional SET' : name,
        namespace,
        mode,
      );
  }
  return undefined;
}

/** Whether the namespace was dropped after its mode was looked up. */
function isDropped({ code, outcome }: KvError): boolean {
  return code === 'KV_NAMESPACE_UNKNOWN' && outcome === 'not_applied';
}

function undeclaredKeys({ discoveries, keys }: Job): KvError {
  return new KvError(
    'KV_USAGE',
    `the script ran out of time after ${discoveries} runs, which found ${keys.length} of its keys; declare them in KEYS`,
  );
}

function uncertain({ code, message }: KvError): KvError {
  return new KvError(code, message, { outcome: 'unknown' });
}
