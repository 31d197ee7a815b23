import { expected, KvError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import { isConflict, type OptimisticRun } from '../../core/retry/optimistic-loop.js';
import { unchangedSince, type KeyState, type PartitionSnapshot } from '../../core/snapshot.js';
import type { Condition } from '../../core/transaction.js';
import { originOf } from '../../core/version/origin.js';
import { compareVersions } from '../../core/version/version.js';
import type { MayWait } from '../../env/caller-access.js';
import type { Clock } from '../../env/clock.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { Reply } from '../reply.js';
import { additionOf } from './counter-batch.js';
import { DATA_LIMITS } from './data-limits.js';
import type { FlushMarks } from './flush-mark.js';
import {
  finish,
  isOpen,
  needsValues,
  onlySets,
  staleRefusal,
  writes,
  type Job,
  type JobResult,
  type KeyCommand,
} from './job.js';
import {
  entryOf,
  KeyDraft,
  NEVER,
  NEW_CONTENT,
  type Change,
  type KeyDraftBasis,
  type Entry,
} from './key-draft.js';
import { readInParts } from './large-read.js';
import {
  execute,
  readRequest,
  snapshotIn,
  snapshotRequest,
  transactionWriteOf,
  transactRequest,
  writeRequest,
} from './requests.js';
import { changeBytes, replyBytes, runCommand, runJob } from './run-job.js';

/** How a batch ended. The jobs that it did not finish had no effect, and may run again. */
export type JobBatchEnd =
  | { readonly kind: 'read' | 'written' }
  /** Another writer has changed a key. */
  | { readonly kind: 'conflict'; readonly error: KvError }
  /** Nothing was committed, because a client has left or a flush is running. */
  | { readonly kind: 'withdrawn' }
  /** The outcome of the commit is unknown, or only some keys were written. */
  | { readonly kind: 'failed' }
  /** The jobs write, and the namespace does not exist. */
  | { readonly kind: 'needs-namespace' }
  /** The engine refused the read, or the writes, of these jobs. */
  | { readonly kind: 'refused'; readonly error: KvError; readonly jobs: readonly Job[] };

export interface JobBatchOptions {
  readonly clock: Clock;
  /** Undefined if the namespace does not exist. */
  readonly mode: 'serial' | 'lww' | undefined;
  /** A request must end this long before the deadline of the last job. */
  readonly marginMs: number;
  /** Gives the jobs their whole time again. */
  readonly noteProgress: () => void;
  /** Fails the jobs that have too little time left for a commit. */
  readonly prune: () => void;
  readonly mayWait: MayWait;
  readonly flushMarks: FlushMarks;
  readonly run: OptimisticRun;
}

/** A job that has run, and whose result holds only if the batch commits. */
interface Provisional {
  readonly job: Job;
  readonly result: JobResult;
}

const WRITTEN: JobBatchEnd = { kind: 'written' };
const WITHDRAWN: JobBatchEnd = { kind: 'withdrawn' };
const MISSING: KeyState = {
  found: false,
  value: undefined,
  version: undefined,
  expiresAtMs: undefined,
};
/** After these, the commands run on a draft to find out which of them fail. */
const ADDITION_REFUSALS = new Set<ErrorCode>([
  'KV_NOT_A_COUNTER',
  'KV_COUNTER_OVERFLOW',
  'KV_CONDITION_FAILED',
]);

/**
 * One attempt to run jobs: read their keys, run them in order, and commit on the
 * condition that the keys are unchanged. BATCHES.md has the safety argument.
 */
export class JobBatch {
  readonly #jobs: readonly Job[];
  readonly #options: JobBatchOptions;
  readonly #namespace: string;
  /** What was read, by `byteText`. */
  readonly #states = new Map<string, KeyState>();
  /** What was read, with the changes so far. */
  readonly #entries = new Map<string, Entry | undefined>();
  readonly #changes = new Map<string, Change>();
  readonly #provisional: Provisional[] = [];
  /** The size of the commit, if every key gets a condition. */
  #bytes = 0;
  #purgedUntilMs = 0;
  /** Set by a read in parts. */
  #replies: Map<KeyCommand, Reply> | undefined;

  /** In `lww` mode, several jobs must all have the same key. */
  constructor(jobs: readonly Job[], options: JobBatchOptions) {
    this.#jobs = jobs;
    this.#options = options;
    this.#namespace = jobs[0]!.namespace;
  }

  async run(): Promise<JobBatchEnd> {
    if (this.#options.mode === 'serial') {
      const end = (await this.#add()) ?? (await this.#commitOnGuess());
      if (end !== undefined) return end;
    }
    const basis = await this.#read();
    if (basis instanceof KvError) return refusalOf(basis, this.#jobs);
    if (this.#options.run.hasTurn) this.#options.prune();
    await this.#runJobs(basis);
    if (this.#changes.size === 0) return { kind: 'read' };
    if (this.#options.mode === undefined) return { kind: 'needs-namespace' };
    if (this.#options.mode === 'lww') return await this.#writeEach();
    const movedMs = this.#movedOriginMs();
    const cutMs =
      movedMs === NEW_CONTENT ? 0 : await this.#options.flushMarks.cutMs(this.#jobs[0]!);
    return await (movedMs <= cutMs ? this.#flush(cutMs) : this.#commit());
  }

  /** Runs the batch as one `add`, and derives the replies from the sum. Undefined if it cannot. */
  async #add(): Promise<JobBatchEnd | undefined> {
    const addition = additionOf(this.#jobs, this.#options.run.number > 1);
    if (addition === undefined) return undefined;
    for (const job of this.#jobs) {
      if (writes(job.commands)) job.state = 'committing';
      this.#provisional.push({ job, result: [] });
    }
    const result = await this.#execute(transactRequest(this.#namespace, addition.transaction));
    if (result instanceof KvError) {
      const end = this.#failCommit(result);
      this.#provisional.length = 0;
      return ADDITION_REFUSALS.has(result.code) && end.kind !== 'failed' ? undefined : end;
    }
    const sum = result.kind === 'written' ? result.sums?.[0] : undefined;
    assert(sum !== undefined, 'an addition returns its sum');
    const before = { stored: utf8Encode(`${sum - addition.amount}`), expiry: NEVER };
    this.#entries.set(byteText(addition.key), before);
    const draft = new KeyDraft(this.#basisAt({ nowMs: 0, defaultTtlMs: undefined }));
    for (const job of this.#jobs)
      finish(
        job,
        job.commands.map((command) => runCommand(command, draft)),
      );
    return WRITTEN;
  }

  /**
   * Runs a single job on what this node's replica holds, which saves the read. The commit's condition
   * checks that guess, so this returns undefined if the job has nothing to commit.
   */
  async #commitOnGuess(): Promise<JobBatchEnd | undefined> {
    const { clock, run } = this.#options;
    const job = this.#jobs[0]!;
    const key = job.keys[0];
    if (key === undefined || this.#jobs.length > 1 || run.number > 1 || !mayGuess(job))
      return undefined;
    const guess = await job.access.guess?.(this.#namespace, key);
    if (guess === undefined) return undefined;
    const name = byteText(key);
    const state = guess.entries[0]!;
    this.#entries.set(name, entryOf(state));
    const draft = new KeyDraft(this.#basisAt(guess));
    const result = await runJob(job, draft, { clock, replies: this.#replies });
    if (!Array.isArray(result) || !isOpen(job) || draft.changes.size === 0) return undefined;
    this.#states.set(name, state);
    this.#accept({ job, result }, draft);
    return await this.#commit();
  }

  /** Reads the keys of all jobs but those that only set. */
  async #read(): Promise<KeyDraftBasis | KvError> {
    const isLarge = this.#jobs[0]!.keys.length > DATA_LIMITS.keys;
    if (isLarge && this.#options.mode === 'serial') return await this.#readInParts();
    let byName = keysByName(this.#jobs.filter((job) => !onlySets(job)));
    if (this.#options.run.number > 1 && mayConflict(this.#jobs)) {
      // Two batches that set each other's reserved keys would wait until a turn runs out. So a turn
      // covers the keys that are only set too, unless those are most.
      const all = keysByName(this.#jobs);
      if (all.size <= 2 * byName.size) byName = all;
    }
    const keys = [...byName.values()];
    const snapshot = await this.#snapshotOf(keys);
    if (snapshot instanceof KvError) {
      // Several jobs that read too much are halved by their queue.
      const isAlone = this.#jobs.length === 1 && this.#options.mode === 'serial';
      return isAlone && snapshot.code === 'KV_VALUE_TOO_LARGE'
        ? await this.#readInParts()
        : snapshot;
    }
    for (const [at, name] of [...byName.keys()].entries()) this.#keep(name, snapshot.entries[at]!);
    return this.#basisAt(snapshot);
  }

  #keep(name: string, state: KeyState): void {
    this.#states.set(name, state);
    this.#entries.set(name, entryOf(state));
    this.#bytes += name.length;
  }

  async #snapshotOf(keys: readonly Uint8Array[]): Promise<PartitionSnapshot | KvError> {
    const { mode, clock } = this.#options;
    const local = { nowMs: clock.wallMs(), defaultTtlMs: undefined };
    if (mode === undefined || keys.length === 0)
      return { entries: keys.map(() => MISSING), ...local };
    const keysOnly = !this.#jobs.some(({ commands }) => commands.some(needsValues));
    if (mode === 'serial' && (keys.length > 1 || !this.#jobs.every(isPlainRead)))
      return await this.#readAtOnce(keys, keysOnly);
    const kind = keysOnly ? 'exists' : 'get';
    const entries: KeyState[] = [];
    const reads = keys.map((key) => this.#execute(readRequest(kind, this.#namespace, key)));
    for (const result of await Promise.all(reads)) {
      if (result instanceof KvError) return result;
      assert(result.kind === 'read', 'a read returns what it found');
      entries.push(result);
    }
    return { entries, ...local };
  }

  #readAtOnce(
    keys: readonly Uint8Array[],
    keysOnly: boolean,
    token?: string,
  ): Promise<PartitionSnapshot | KvError> {
    return this.#options.run.read(
      keys,
      mayConflict(this.#jobs),
      async ({ keys: sent, turn }, maxMs) => {
        const request = { turn, token, ...snapshotRequest(this.#namespace, sent, keysOnly) };
        return snapshotIn(await this.#execute(request, { maxMs }));
      },
    );
  }

  async #readInParts(): Promise<KeyDraftBasis | KvError> {
    const { clock, run, noteProgress } = this.#options;
    const job = this.#jobs[0]!;
    const { access, namespace } = job;
    // Opening a snapshot involves all nodes, so only busy keys get one. Without it, the job reads twice again.
    const lease =
      run.number > 1 && !writes(job.commands)
        ? await access
            .lease({ action: 'open', namespace, token: '' }, LIMITS.requestMs)
            .catch(expected)
        : undefined;
    const token = lease instanceof KvError ? undefined : lease?.token;
    const last = await readInParts(job, {
      clock,
      isOneMoment: token !== undefined,
      read: (keys, keysOnly) => {
        // Each part has the whole timeout, unless conflicts could then keep a job alive.
        const mayGoOn = run.number === 1 || token !== undefined;
        if (mayGoOn && job.abandoned?.aborted !== true) noteProgress();
        return this.#readAtOnce(keys, keysOnly, token);
      },
      keep: (name, state) => this.#keep(name, state),
      replies: (this.#replies = new Map<KeyCommand, Reply>()),
    });
    if (token !== undefined)
      void access.lease({ action: 'close', namespace, token }, LIMITS.requestMs).catch(expected);
    return last instanceof KvError ? last : this.#basisAt(last);
  }

  #basisAt({
    nowMs,
    defaultTtlMs,
    purgedUntilMs = 0,
  }: Omit<PartitionSnapshot, 'entries'>): KeyDraftBasis {
    this.#purgedUntilMs = purgedUntilMs;
    return { nowMs, defaultTtlMs, entries: this.#entries };
  }

  /** Runs jobs in order until the batch is full, or a script needs more keys. The others stay in the queue. */
  async #runJobs(basis: KeyDraftBasis): Promise<void> {
    const { clock, mode } = this.#options;
    const endMs = clock.monotonicMs() + DATA_LIMITS.batchMs;
    let workBytes = 0;
    for (const job of readsFirst(this.#jobs)) {
      if (!isOpen(job)) continue;
      const draft = new KeyDraft(basis);
      const running = this.#hasChanged(job)
        ? 'changed'
        : runJob(job, draft, { clock, replies: this.#replies });
      const result = running instanceof Promise ? await running : running;
      if (result === 'missing-keys') break;
      if (result !== 'changed' && !Array.isArray(result)) finish(job, result);
      // A job that timed out while it ran was reported as not applied.
      if (!isOpen(job)) continue;
      // A read in lww mode can miss a value, so a delete does not depend on it.
      if (mode === 'lww' && job.commands[0]?.effect === 'delete')
        for (const key of job.keys) draft.changes.set(byteText(key), { key, entry: undefined });
      if (!this.#accept({ job, result }, draft)) break;
      workBytes += draft.workBytes + (Array.isArray(result) ? replyBytes(result) : 0);
      if (workBytes > DATA_LIMITS.batchWorkBytes || clock.monotonicMs() > endMs) break;
    }
  }

  #hasChanged({ watched }: Job): boolean {
    if (watched === undefined) return false;
    return watched.some(({ key, atMs, found, version }) => {
      const name = byteText(key);
      const state = this.#states.get(name);
      if (this.#changes.has(name) || state?.found !== found) return true;
      // The key may have come and gone without a trace.
      if (version === undefined && atMs <= this.#purgedUntilMs) return true;
      if (version === undefined || state.version === undefined) return version !== state.version;
      return compareVersions(version, state.version) !== 0;
    });
  }

  /** Adds a job's changes to the batch. Returns false if they do not fit. */
  #accept(provisional: Provisional, { changes }: KeyDraft): boolean {
    const { job, result } = provisional;
    if (changes.size === 0 && this.#changes.size === 0) {
      finish(job, result);
      return true;
    }
    for (const [name, change] of changes)
      this.#bytes += changeBytes(change) - changeBytes(this.#changes.get(name));
    if (this.#changes.size > 0 && this.#bytes > DATA_LIMITS.transactionBytes) return false;
    for (const [name, change] of changes) {
      this.#changes.set(name, change);
      this.#entries.set(name, change.entry);
    }
    if (changes.size > 0 && this.#options.mode !== undefined) job.state = 'committing';
    this.#provisional.push(provisional);
    return true;
  }

  /** Returns the earliest origin of the content that the changes bring to keys which had none so old. */
  #movedOriginMs(): number {
    let earliestMs = NEW_CONTENT;
    for (const [name, { entry }] of this.#changes) {
      const originMs = entry?.originMs ?? NEW_CONTENT;
      if (originMs < earliestMs && originMs < originIn(this.#states.get(name)))
        earliestMs = originMs;
    }
    return earliestMs;
  }

  /** Deletes the old content that was read, as the running flush would. The jobs then run again. */
  async #flush(cutMs: number): Promise<JobBatchEnd> {
    const conditions = this.#conditions();
    const deletes = conditions
      .filter(({ key }) => originIn(this.#states.get(byteText(key))) <= cutMs)
      .map(({ key }) => ({ kind: 'delete', key }) as const);
    const jobs = this.#withdraw();
    const commit = this.#options.run.commitOf({ conditions, writes: deletes });
    const result = await this.#execute(transactRequest(this.#namespace, commit));
    if (!(result instanceof KvError)) return WITHDRAWN;
    // Whatever became of the deletes, the jobs have written nothing.
    return refusalOf(new KvError(result.code, result.message), jobs);
  }

  /** The jobs whose changes the batch commits. */
  #writers(): readonly Job[] {
    return this.#provisional.map(({ job }) => job).filter(({ state }) => state === 'committing');
  }

  /** Notes that no change has applied or will, and returns the jobs that had one. */
  #withdraw(): readonly Job[] {
    const writers = this.#writers();
    for (const job of writers) job.state = 'waiting';
    return writers;
  }

  /** Whether the client of a change may have given up on it since the batch began. */
  #isStale(): boolean {
    return this.#provisional.some(({ job }) => staleRefusal(job) !== undefined);
  }

  async #commit(): Promise<JobBatchEnd> {
    if (this.#isStale()) return this.#giveUp();
    const signals = new Set<AbortSignal>();
    for (const { abandoned } of this.#writers())
      if (abandoned !== undefined) signals.add(abandoned);
    const changes = [...this.#changes.values()];
    const commit = this.#options.run.commitOf({
      conditions: this.#conditions(),
      writes: changes.map(transactionWriteOf),
    });
    const result = await this.#execute(
      commit.conditions.length === 0 && changes.length === 1
        ? writeRequest(this.#namespace, changes[0]!)
        : transactRequest(this.#namespace, commit),
      { signals },
    );
    if (!(result instanceof KvError)) return this.#succeed();
    const isCancelled = result.outcome === 'not_applied' && this.#isStale();
    return isCancelled ? this.#giveUp() : this.#failCommit(result);
  }

  /** Leaves the jobs to their queue, which refuses the stale ones and runs the others again. */
  #giveUp(): JobBatchEnd {
    this.#withdraw();
    return WITHDRAWN;
  }

  /** Requires that every key that a provisional result may depend on is as it was read. */
  #conditions(): Condition[] {
    const conditions = new Map<string, Condition>();
    for (const { job } of this.#provisional)
      for (const key of job.keys) {
        const name = byteText(key);
        const state = this.#states.get(name);
        if (state !== undefined) conditions.set(name, unchangedSince(key, state));
      }
    return [...conditions.values()];
  }

  /** Writes each key by itself, since `lww` mode has no transactions. */
  async #writeEach(): Promise<JobBatchEnd> {
    if (this.#isStale()) return this.#giveUp();
    const results = await Promise.all(
      [...this.#changes.values()].map((one) => this.#execute(writeRequest(this.#namespace, one))),
    );
    const errors = results.filter((result) => result instanceof KvError);
    const error = errors.find(({ outcome }) => outcome !== 'not_applied') ?? errors[0];
    if (error === undefined) return this.#succeed();
    if (errors.length === results.length) return this.#failCommit(error);
    const message = `only some of the keys were written: ${error.message}`;
    finish(this.#provisional[0]!.job, new KvError(error.code, message, { outcome: 'unknown' }));
    return { kind: 'failed' };
  }

  #succeed(): JobBatchEnd {
    for (const { job, result } of this.#provisional) finish(job, result);
    return WRITTEN;
  }

  #failCommit(error: KvError): JobBatchEnd {
    if (error.outcome === 'not_applied') return refusalOf(error, this.#withdraw());
    // A job without writes cannot run again either: it could see a later write of its connection.
    const unanswered = new KvError(
      'KV_UNAVAILABLE',
      `the reply depends on another write, whose outcome is unknown: ${error.message}`,
    );
    for (const { job } of this.#provisional)
      finish(job, job.state === 'committing' ? error : unanswered);
    return { kind: 'failed' };
  }

  async #execute(
    request: ClientRequest,
    { signals, maxMs = Infinity }: { signals?: Iterable<AbortSignal>; maxMs?: number } = {},
  ): Promise<ClientResult | KvError> {
    // The access of a finished job may be closed.
    const job = this.#jobs.findLast(isOpen);
    const { marginMs, clock, mayWait } = this.#options;
    const leftMs = this.#jobs[this.#jobs.length - 1]!.deadlineMs - marginMs - clock.monotonicMs();
    const remainingMs = Math.min(leftMs, maxMs);
    if (job !== undefined && remainingMs > 0)
      return await execute(job.access, request, { remainingMs, mayWait, signals });
    return new KvError('KV_UNAVAILABLE', 'the command timed out before it was sent');
  }
}

function refusalOf(error: KvError, jobs: readonly Job[]): JobBatchEnd {
  return isConflict(error) ? { kind: 'conflict', error } : { kind: 'refused', error, jobs };
}

function keysByName(jobs: readonly Job[]): Map<string, Uint8Array> {
  const byName = new Map<string, Uint8Array>();
  for (const { keys } of jobs) for (const key of keys) byName.set(byteText(key), key);
  return byName;
}

function mayConflict(jobs: readonly Job[]): boolean {
  return jobs.some(({ commands }) => writes(commands)) && !jobs.every(onlySets);
}

/** A read needs no commit if it runs before all writes. It may pass those of other connections. */
function readsFirst(jobs: readonly Job[]): readonly Job[] {
  if (jobs.length < 2) return jobs;
  const writers = new Set<Job['connection']>();
  const early: Job[] = [];
  const late: Job[] = [];
  for (const job of jobs) {
    if (writes(job.commands)) writers.add(job.connection);
    (writers.has(job.connection) ? late : early).push(job);
  }
  return [...early, ...late];
}

function originIn(state: KeyState | undefined): number {
  return state?.found === true && state.version !== undefined
    ? originOf(state.version)
    : NEW_CONTENT;
}

/** Whether a job reads and writes one key. A script would run twice if it then wrote nothing. */
function mayGuess(job: Job): boolean {
  const { keys, commands, watched = [] } = job;
  return (
    keys.length === 1 &&
    watched.length === 0 &&
    writes(commands) &&
    !onlySets(job) &&
    commands.every(({ script }) => script === undefined)
  );
}

/** Whether a job needs neither the cluster's time nor the version of a tombstone. */
function isPlainRead({ commands, watched }: Job): boolean {
  return (
    watched === undefined &&
    commands.every(({ spec, effect }) => effect === 'read' && !spec.name.endsWith('ttl'))
  );
}
