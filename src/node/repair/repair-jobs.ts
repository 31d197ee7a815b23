import { KvError } from '../../core/errors.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairJobView, RepairPlanView, RepairScope } from '../../core/repair/repair-views.js';
import type { Random } from '../../env/random.js';
import { inBackground } from '../../pacing/incremental.js';
import { joinedView } from '../joined-view.js';
import { NOTHING_DONE } from './range-result.js';
import { cursorAt } from './repair-cursor.js';
import { type RepairGroup, rangesOf } from './repair-groups.js';
import type { RepairJobRecord } from './repair-job-record.js';
import type { KeptRepairJob } from './repair-job-store.js';
import { RepairJob, type RepairJobParts } from './repair-job.js';
import { groupsInScope, planOf } from './repair-scope.js';
import { resumedRepair } from './resume-repair.js';

export interface RepairJobsParts extends RepairJobParts {
  readonly random: Random;
}

/** A newly started repair job and its plan. */
export interface StartedRepair {
  readonly plan: RepairPlanView;
  readonly job: RepairJobView;
}

/**
 * Runs the repair jobs that operators requested from this node.
 *
 * This node drives all of a job's ranges, one group at a time. A few jobs can run concurrently, and
 * the most recent finished ones are retained. Jobs are persisted, and unfinished ones resume after
 * a restart.
 */
export class RepairJobs {
  readonly #parts: RepairJobsParts;
  /** Oldest first. */
  readonly #jobs = new Map<string, RepairJob>();
  /** Sequence numbers of jobs evicted from memory but not yet deleted from disk. */
  #forgotten: readonly number[] = [];
  #nextNumber = 1;
  #recovered: Promise<void> | undefined;

  constructor(parts: RepairJobsParts) {
    this.#parts = parts;
  }

  /** Resumes the jobs that were unfinished before the restart. */
  resume(): void {
    this.#loadOnce().catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
      if (!this.#parts.tasks.isStopping())
        this.#parts.log.warn('could not read the stored repair jobs', { error });
    });
  }

  /** @throws KvError KV_USAGE or KV_NAMESPACE_UNKNOWN for an invalid scope, KV_NOT_READY */
  async plan(scope: RepairScope): Promise<RepairPlanView> {
    return await this.#planOf(await this.#planGroups(scope));
  }

  /**
   * Starts a job and resolves when it is durable.
   * @throws KvError as `plan`, KV_OVERLOADED if too many are running, KV_STORE_FAILED
   */
  async start(scope: RepairScope): Promise<StartedRepair> {
    await this.#loadOnce();
    const groups = await this.#planGroups(scope);
    const plan = await this.#planOf(groups);
    const running = this.running();
    if (running.length >= REPAIR_LIMITS.jobs)
      throw new KvError(
        'KV_OVERLOADED',
        `${running.length} repairs are already running on this node; wait for one, or cancel it`,
        { hints: ['kv job list'] },
      );
    const record = this.#newRecord(scope, groups);
    const job = this.#add({ number: this.#nextNumber, record });
    await this.#begin(job, groups);
    return { plan, job: job.view() };
  }

  running(): readonly RepairJobView[] {
    return [...this.#jobs.values()].filter((job) => job.isRunning).map((job) => job.view());
  }

  /** Lists all jobs, oldest first, or only the one with `id`. @throws KvError KV_STORE_FAILED */
  async list(id: string | undefined): Promise<readonly RepairJobView[]> {
    await this.#loadOnce();
    const jobs = [...this.#jobs.values()];
    const listed = jobs.filter((job) => id === undefined || job.id === id);
    return await Promise.all(listed.map((job) => job.savedView()));
  }

  /**
   * Permanently cancels a job between slots. Returns the job, or an empty list if it does not
   * exist.
   * @throws KvError if the write fails
   */
  async cancel(id: string): Promise<readonly RepairJobView[]> {
    await this.#loadOnce();
    await this.#jobs.get(id)?.cancel();
    return await this.list(id);
  }

  /**
   * Loads the stored jobs once.
   * @throws KvError KV_STORE_FAILED, after which the next call retries; KV_NOT_READY during a stop
   */
  async #loadOnce(): Promise<void> {
    this.#recovered ??= this.#parts.tasks.track('repair job list', this.#recover());
    try {
      await this.#recovered;
    } catch (error) {
      this.#recovered = undefined;
      throw error;
    }
  }

  async #recover(): Promise<void> {
    const all = await this.#parts.kept.read();
    // Without the stored jobs, a new one would take the number of one of them, and overwrite it.
    if (this.#parts.tasks.isStopping())
      throw new KvError('KV_NOT_READY', 'this node is stopping; retry after its restart');
    for (const one of all)
      if (one.record.state === 'running') this.#resumeJob(one);
      else this.#add(one);
    this.#forgetOld();
  }

  #resumeJob({ number, record }: KeptRepairJob): void {
    const { idleRestarts, scope } = record;
    const job = this.#add({ number, record: resumedRepair(record, this.#parts.clock.wallMs()) });
    if (idleRestarts < REPAIR_LIMITS.jobRestarts) job.resume(() => this.#planGroups(scope));
    else job.interrupt(`no progress after ${idleRestarts} consecutive restarts of this node`);
  }

  async #begin(job: RepairJob, groups: readonly RepairGroup[]): Promise<void> {
    this.#forgetOld();
    const forgotten = this.#forgotten;
    try {
      await job.begin(groups, forgotten);
    } catch (error) {
      this.#jobs.delete(job.id);
      throw error;
    }
    this.#forgotten = this.#forgotten.filter((number) => !forgotten.includes(number));
  }

  #add(one: KeptRepairJob): RepairJob {
    const job = new RepairJob(this.#parts, one);
    this.#jobs.set(job.id, job);
    this.#nextNumber = Math.max(this.#nextNumber, one.number + 1);
    return job;
  }

  #newRecord(scope: RepairScope, groups: readonly RepairGroup[]): RepairJobRecord {
    return {
      id: this.#drawId(),
      scope,
      state: 'running',
      startedAtMs: this.#parts.clock.wallMs(),
      tookMs: 0,
      ranges: rangesOf(groups),
      counts: { done: 0, repaired: 0, partial: 0, failed: 0 },
      moves: NOTHING_DONE,
      problem: '',
      away: [],
      restarts: 0,
      resumedAtMs: undefined,
      idleRestarts: 0,
      cursor: cursorAt(groups),
    };
  }

  async #planGroups(scope: RepairScope): Promise<readonly RepairGroup[]> {
    return await inBackground(this.#parts, groupsInScope(joinedView(this.#parts.metadata), scope));
  }

  #planOf(groups: readonly RepairGroup[]): Promise<RepairPlanView> {
    const { repairs, peers } = this.#parts;
    const steps = planOf(
      groups,
      (nodeId) => repairs.isAlive(nodeId),
      (nodeId) => peers.nameOf(nodeId),
    );
    return inBackground(this.#parts, steps);
  }

  #drawId(): string {
    for (;;) {
      const suffix = this.#parts.random.nextU32() % 0x1_0000;
      const id = `r-${suffix.toString(16).padStart(4, '0')}`;
      if (!this.#jobs.has(id)) return id;
    }
  }

  #forgetOld(): void {
    for (const [id, job] of this.#jobs) {
      if (this.#jobs.size <= REPAIR_LIMITS.jobsKept) return;
      if (job.isRunning) continue;
      this.#jobs.delete(id);
      this.#forgotten = [...this.#forgotten, job.number];
    }
  }
}
