import type { BackupSpec } from '../../core/backup/backup-spec.js';
import {
  backupsOfPlans,
  departureBackupMs,
  unsavedPlanMs,
} from '../../core/backup/plan-backups.js';
import {
  dueAfter,
  HISTORY_SLACK_MS,
  nextAttemptMs,
  type BackupChange,
  type ScheduleState,
} from '../../core/backup/schedule.js';
import type { KvError } from '../../core/errors.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import type { BackupFiles } from '../../env/backup-files.js';
import type { NodeEnv } from '../../env/env.js';
import { asError } from '../../stdx/as-error.js';
import type { ContextParts } from '../services.js';
import type { BackupJob } from './backup-job.js';

const POLL_MS = 1000;
/** Each live voter waits this much longer than the one before it, so claims rarely compete. */
const TURN_MS = 3000;
const DECIDE_MS = 10_000;
const AFTER_ERROR_MS = 30_000;
/** After a step of the wall clock, gossip needs time to tell whether the clock is right. */
const CLOCK_STEP = { minMs: 5000, waitMs: 30_000 };
/** Keeps the text within the limit on strings in metadata. */
const PROBLEM_LENGTH = 1000;

export interface SchedulerEnv extends ContextParts<
  'ownId' | 'clock' | 'log' | 'metadata' | 'liveness' | 'tasks'
> {
  readonly audit?: NodeEnv['audit'];
  readonly files: Pick<BackupFiles, 'newId'>;
  readonly metadataLog: () => MetadataLog;
  /** Why this node cannot drive a backup. */
  readonly refusal: () => KvError | undefined;
  /** Whether this node drives or takes part in a backup. */
  readonly isBusy: () => boolean;
  readonly begin: (id: string, spec: BackupSpec) => Promise<BackupJob>;
  /** Returns this node's job for a backup, which it may have taken over. */
  readonly jobOf: (id: string) => BackupJob | undefined;
  /** Whether a backup goes on without the node that began it. */
  readonly isContinued: (id: string) => Promise<boolean>;
}

/**
 * Runs scheduled backups. Every voter watches the time, and the one whose claim enters the metadata
 * log drives the run. It sets no timer in a cluster without a schedule.
 */
export class BackupScheduler {
  readonly #env: SchedulerEnv;
  #isWatching = false;

  constructor(env: SchedulerEnv) {
    this.#env = env;
  }

  start(): void {
    const follow = (): void => {
      if (this.#isWanted() && !this.#isWatching)
        this.#env.tasks.spawn('backup schedule', () => this.#watch());
    };
    this.#env.metadata.subscribe(follow);
    follow();
  }

  #isWanted(): boolean {
    const { metadata, tasks } = this.#env;
    return !tasks.isStopping() && metadata.current()?.metadata.backup !== undefined;
  }

  async #watch(): Promise<void> {
    const { clock, log, tasks } = this.#env;
    this.#isWatching = true;
    await tasks.pause(0);
    let originMs = clock.wallMs() - clock.monotonicMs();
    while (this.#isWanted()) {
      try {
        const stepMs = clock.wallMs() - clock.monotonicMs() - originMs;
        originMs += stepMs;
        if (Math.abs(stepMs) < CLOCK_STEP.minMs) await this.#check();
        else await tasks.pause(CLOCK_STEP.waitMs);
        await tasks.pause(POLL_MS);
      } catch (error) {
        if (!tasks.isStopping())
          log.warn('could not record a scheduled backup; will retry', { error });
        await tasks.pause(AFTER_ERROR_MS);
      }
    }
    this.#isWatching = false;
  }

  async #check(): Promise<void> {
    const { ownId, refusal, isBusy, jobOf, isContinued } = this.#env;
    const metadata = this.#env.metadata.current()?.metadata;
    if (metadata?.backup === undefined || refusal() !== undefined) return;
    const { running } = metadata.backup;
    if (running === undefined) {
      if (this.#isOwnTurn(metadata) && !isBusy()) await this.#claim();
      return;
    }
    const job = jobOf(running.id);
    if (job !== undefined) {
      await this.#record(job, metadata.backup);
      return;
    }
    const driver = metadata.members.find(({ nodeId }) => nodeId === running.nodeId);
    const isGone = driver?.state === 'removed' || !this.#isAlive(running.nodeId);
    // This node has no job for the run. If the claim is its own, a crash or an error left it
    // behind.
    const isSuspect = running.nodeId === ownId || (isGone && metadata.voters.includes(ownId));
    if (isSuspect && !(await isContinued(running.id)))
      await this.#fail(running.id, `${driver?.name ?? running.nodeId} did not finish it`);
  }

  #isOwnTurn({ backup, voters }: ClusterMetadata): boolean {
    const { clock, ownId } = this.#env;
    const turn = voters.filter((nodeId) => this.#isAlive(nodeId)).indexOf(ownId);
    if (backup === undefined || backup.running !== undefined || turn < 0) return false;
    const log = this.#env.metadataLog();
    const dueMs = departureBackupMs(log) ?? Math.min(backup.dueMs, unsavedPlanMs(log));
    const waitMs = nextAttemptMs({ ...backup, dueMs }) + turn * TURN_MS - clock.wallMs();
    // A wait of more than two intervals means that the clock was set back, so the run is due now.
    return waitMs <= 0 || waitMs > 2 * backup.schedule.everyMs;
  }

  #isAlive(nodeId: NodeId): boolean {
    return nodeId === this.#env.ownId || this.#env.liveness.stateOf(nodeId) !== 'down';
  }

  async #claim(): Promise<void> {
    const { metadata, files, clock, ownId: nodeId } = this.#env;
    const id = files.newId(clock.wallMs());
    const claimed = await metadata.change(
      (view) => (this.#isOwnTurn(view.metadata) ? { kind: 'begin-backup', id, nodeId } : undefined),
      DECIDE_MS,
    );
    const { backup } = claimed.metadata;
    if (backup?.running?.id === id) await this.#run(id, backup);
  }

  async #run(id: string, state: ScheduleState): Promise<void> {
    let job: BackupJob;
    try {
      job = await this.#env.begin(id, state.schedule.order);
    } catch (error) {
      await this.#fail(id, asError(error).message);
      return;
    }
    await this.#record(job, state);
  }

  /** Waits for a job, and records its outcome. */
  async #record(job: BackupJob, { schedule }: ScheduleState): Promise<void> {
    const { id } = job;
    const { clock } = this.#env;
    await job.ended;
    if (job.isHandedOver) return;
    const { error, upToMs, parts } = job.view();
    const outcome = error === undefined ? 'ok' : 'failed';
    this.#env.audit?.record({ action: 'backup.create', target: id, outcome, code: error?.code });
    if (error !== undefined) {
      await this.#fail(id, error.message);
      return;
    }
    const last = { id, upToMs, bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0) };
    const dueMs = dueAfter(schedule, clock.wallMs());
    const state = await this.#end(id, { kind: 'finish-backup', last, dueMs });
    if (state?.last?.id === id) {
      // The backups that plans add must not shorten the time that the others cover.
      const { keep, everyMs, historyMs } = state.schedule;
      const extra = backupsOfPlans(this.#env.metadataLog(), upToMs - keep * everyMs);
      const sinceMs = historyMs && Math.max(0, Math.floor(upToMs) - historyMs - HISTORY_SLACK_MS);
      await job.prune({ keep: keep + extra, kept: state.kept, sinceMs });
    }
  }

  async #fail(id: string, why: string): Promise<void> {
    const problem = why.slice(0, PROBLEM_LENGTH);
    await this.#end(id, { kind: 'fail-backup', id, atMs: this.#env.clock.wallMs(), problem });
  }

  /** Records a run's end, unless the run has lost its claim. */
  async #end(id: string, change: BackupChange): Promise<ScheduleState | undefined> {
    const view = await this.#env.metadata.change(
      ({ metadata }) => (metadata.backup?.running?.id === id ? change : undefined),
      DECIDE_MS,
    );
    return view.metadata.backup;
  }
}
