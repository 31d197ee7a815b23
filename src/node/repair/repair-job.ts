import { expected, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { PACE } from '../../core/pace-limits.js';
import { GRACE_CHANGE_MS } from '../../core/repair/forgotten-age.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../core/ring/token.js';
import { pause } from '../../env/pause.js';
import { nextTurn } from '../../pacing/incremental.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { hex32 } from '../../stdx/bytes.js';
import { onAbort } from '../../stdx/on-abort.js';
import { dataOfSlots } from '../../store/api/access.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts } from '../services.js';
import {
  bothOf,
  type ComparedGroup,
  type GroupRepairEnd,
  type GroupRepairs,
} from './group-repair.js';
import { JobProgress, type GroupOutcome } from './job-progress.js';
import { JobSaver, type JobSaverParts } from './job-saver.js';
import { NOTHING_DONE } from './range-result.js';
import { groupsLeft } from './repair-cursor.js';
import {
  alikeGroups,
  groupsNow,
  neighboursJoined,
  rangesOf,
  type RepairGroup,
} from './repair-groups.js';
import type { KeptRepairJob } from './repair-job-store.js';
import type { RepairMetrics } from './repair-metrics.js';
import type { RepairStore } from './repair-store.js';
import { groupWeights } from './repair-weights.js';

export interface RepairJobParts
  extends
    ContextParts<'ownId' | 'metadata' | 'peers' | 'events' | 'tasks' | 'background'>,
    JobSaverParts {
  readonly store: Pick<RepairStore, 'counts' | 'engine'>;
  readonly repairs: GroupRepairs;
  readonly counters: RepairMetrics;
}

/** Groups of a job, by their indexes in ascending order. */
interface Batch {
  readonly indexes: readonly number[];
  /** The sets of them that are first compared as one. */
  readonly alike: readonly (readonly number[])[];
  readonly atOnce: number;
}

interface Failure {
  readonly problem: string;
}

/** Maximum attempts per group. */
const TRIES = 3;
const GROUPS_PER_TURN = 256;

/**
 * One repair requested by an operator.
 *
 * It repairs its groups in order, with a few attempts each, and reports progress. Progress is
 * persisted, so a job that has not finished or been cancelled resumes after a restart.
 */
export class RepairJob {
  readonly id: string;
  readonly number: number;
  readonly #parts: RepairJobParts;
  readonly #progress: JobProgress;
  readonly #saver: JobSaver;
  readonly #abort = new AbortController();
  /**
   * The groups to repair. Empty until the job is planned, and for a finished job loaded from disk.
   */
  #groups: readonly RepairGroup[] = [];
  /** Owners of the current group. */
  #owners: readonly NodeId[] = [];
  /** The attempts in progress, which share the job's rate. */
  #attempts = 0;

  constructor(parts: RepairJobParts, { number, record }: KeptRepairJob) {
    this.id = record.id;
    this.number = number;
    this.#parts = parts;
    this.#progress = new JobProgress(parts.clock, record);
    this.#saver = new JobSaver(parts, number, () => this.#progress.record());
  }

  get isRunning(): boolean {
    return this.#progress.state === 'running';
  }

  /**
   * Persists the job, deletes the `forgotten` jobs, and then starts.
   * @throws KvError if the write fails
   */
  async begin(groups: readonly RepairGroup[], forgotten: readonly number[]): Promise<void> {
    this.#groups = groups;
    const kept = this.#saver.saveNow(forgotten);
    const text = `repair ${this.id} of ${this.#progress.scope} started`;
    this.#spawn(
      kept.then(
        async () => {
          this.#emitEvent('info', text);
          await this.#run(async () => undefined);
        },
        () => undefined,
      ),
    );
    await kept;
  }

  /** Resumes after a restart, with the groups now in scope. @param plan may throw KvError */
  resume(plan: () => Promise<readonly RepairGroup[]>): void {
    // Persist the restart count first, so that a job that crashes the process cannot do so forever.
    this.#spawn(this.#saver.trySave().then(() => this.#run(() => this.#plan(plan))));
  }

  /** Marks the job as interrupted instead of resuming it. */
  interrupt(blocker: string): void {
    this.#spawn(this.#end(blocker));
  }

  /**
   * Cancels the job and resolves when that is durable. A request in flight to another node may
   * still complete.
   * @throws KvError if the write fails, in which case the job resumes after a restart
   */
  async cancel(): Promise<void> {
    if (!this.isRunning && !this.#saver.isUnsaved) return;
    this.#abort.abort();
    if (this.isRunning) this.#progress.end('cancelled');
    try {
      await this.#saver.saveNow();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      const message = `repair ${this.id} has stopped, but will resume after a restart: ${error.message}`;
      throw new KvError(error.code, message, { cause: error });
    }
  }

  /** Stores the progress that it returns, so that a restart does not take it back. */
  async savedView(): Promise<RepairJobView> {
    const view = this.view();
    if (this.isRunning) await this.#saver.flush();
    return view;
  }

  view(): RepairJobView {
    const { peers, ownId, repairs } = this.#parts;
    const slowest = this.isRunning ? repairs.pace.slowest(this.#owners) : undefined;
    return {
      ...this.#progress.view(peers.nameOf(ownId)),
      bytesPerSecond: slowest?.bytesPerSecond ?? PACE.repair.max,
      slowedBy: this.isRunning ? repairs.pace.slowness(peers, this.#owners) : '',
    };
  }

  #spawn(work: Promise<void>): void {
    this.#parts.tasks.spawn(`repair ${this.id}`, () => work);
  }

  /** @param prepare returns a reason if the job cannot continue */
  async #run(prepare: () => Promise<string | undefined>): Promise<void> {
    const { tasks } = this.#parts;
    const forget = onAbort(tasks.signal, () => this.#abort.abort());
    if (tasks.isStopping()) this.#abort.abort();
    try {
      const blocker = await prepare();
      if (blocker === undefined) await this.#repairAllGroups();
      await this.#end(blocker);
    } finally {
      forget();
    }
  }

  async #plan(plan: () => Promise<readonly RepairGroup[]>): Promise<string | undefined> {
    await this.#awaitMembers();
    if (this.#isStopped()) return undefined;
    try {
      this.#groups = await plan();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return `cannot resume after a restart: ${error.message}`;
    }
    if (this.#isStopped()) return undefined;
    if (this.#groups.length === 0) return 'its scope matches no ranges after a restart';
    this.#progress.resumeWith(this.#groups);
    const { counts, ranges } = this.#progress.record();
    const done = `${counts.done} of ${ranges} ranges are done`;
    this.#emitEvent(
      'info',
      `repair ${this.id} of ${this.#progress.scope} resumed after a restart: ${done}`,
    );
    return undefined;
  }

  /**
   * Waits for peers after startup, so that stale liveness or metadata does not make ranges count as
   * partial or failed.
   */
  async #awaitMembers(): Promise<void> {
    const { clock, metadata, repairs } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.resumeWaitMs;
    const isComplete = (): boolean =>
      metadata
        .current()
        ?.metadata.members.every(
          ({ nodeId, state }) => state === 'removed' || repairs.isAlive(nodeId),
        ) === true;
    this.#progress.stepTo('members');
    while (!this.#isStopped() && !isComplete() && clock.monotonicMs() < untilMs)
      await pause(clock, REPAIR_LIMITS.pollMs, this.#abort.signal);
  }

  /** An operator who shortens the grace period and then repairs wants the tombstones purged. */
  async #awaitShorterGrace(): Promise<void> {
    const { clock, repairs } = this.#parts;
    const untilMs = clock.monotonicMs() + GRACE_CHANGE_MS + REPAIR_LIMITS.requestMs;
    while (
      !this.#isStopped() &&
      repairs.purges.awaitsShorterGrace() &&
      clock.monotonicMs() < untilMs
    ) {
      this.#progress.stepTo('grace');
      await pause(clock, REPAIR_LIMITS.pollMs, this.#abort.signal);
    }
  }

  async #repairAllGroups(): Promise<void> {
    const { metadata, ownId, store } = this.#parts;
    const left = groupsLeft(this.#progress.record().cursor, this.#groups);
    this.#progress.weigh(
      this.#groups,
      left,
      groupWeights(joinedView(metadata), ownId, store.counts),
    );
    if (this.#parts.repairs.purges.awaitsShorterGrace()) await this.#awaitShorterGrace();
    for await (const batch of this.#batchesOf(left)) await this.#repairBatch(batch);
  }

  /** Cuts the groups into batches of one namespace, or of several small ones. */
  async *#batchesOf(left: readonly number[]): AsyncGenerator<Batch, void, undefined> {
    const { from, atOnce } = REPAIR_LIMITS.manyNamespaces;
    const namespaces = byNamespace(this.#groups, left);
    const areMany = namespaces.length >= from;
    let small: Batch[] = [];
    const together = (): Batch => ({
      indexes: small.flatMap(({ indexes }) => indexes),
      alike: small.flatMap(({ alike }) => alike),
      atOnce,
    });
    for (const indexes of namespaces) {
      if (this.#isStopped()) return;
      const alike = alikeGroups(this.#groups, indexes);
      const isSmall = (areMany || alike.length > 0) && (await this.#isSmall(indexes));
      const batch = { indexes, alike: isSmall ? alike : [], atOnce: 1 };
      const waits = areMany && isSmall;
      if (waits && small.push(batch) < atOnce) continue;
      if (small.length > 0) yield together();
      small = [];
      if (!waits) yield batch;
    }
    if (small.length > 0) yield together();
  }

  /** Judges a namespace by this node's part of it, so it must own one of the groups. */
  async #isSmall(indexes: readonly number[]): Promise<boolean> {
    const { store, ownId } = this.#parts;
    const own = indexes.find((index) => this.#groups[index]!.owners.includes(ownId));
    if (own === undefined) return false;
    const whole = dataOfSlots(this.#groups[own]!.namespace, { from: 0, to: SLOT_COUNT });
    const bytes = await store.engine.approximateSize(whole).catch(expected);
    // The repairs report a store that has failed.
    return !(bytes instanceof KvError) && bytes <= REPAIR_LIMITS.smallNamespaceBytes;
  }

  async #repairBatch({ indexes, alike, atOnce }: Batch): Promise<void> {
    const equal = new Map<number, ComparedGroup>();
    await eachAtOnce(alike, atOnce, (some) => this.#compareTogether(some, equal));
    await eachAtOnce(this.#untilStopped(indexes), atOnce, async (index) => {
      const group = this.#groups[index]!;
      const names = group.owners.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ');
      const at = `0x${hex32((group.runs[0]?.from ?? 0) * SLOT_SIZE)} ${names}`;
      this.#progress.goTo(at, index);
      // Yield now and then: groups without live owners fail without any I/O, and would block the
      // event loop.
      if ((index + 1) % GROUPS_PER_TURN < atOnce) await nextTurn(this.#parts.clock);
      const end = equal.get(index);
      const outcome = end ? this.#count(end, true) : await this.#repair(group, at);
      if (outcome === undefined) return;
      // Another group may have replaced the problem meanwhile.
      if (typeof outcome === 'object' && 'problem' in outcome) {
        this.#progress.noteProblem(outcome.problem);
        this.#progress.recordGroup(group, index, 'failed');
      } else this.#progress.recordGroup(group, index, outcome);
      this.#saver.saveSoon();
    });
  }

  *#untilStopped(indexes: readonly number[]): Generator<number, void, undefined> {
    for (const index of indexes) {
      if (this.#isStopped()) return;
      yield index;
    }
  }

  /**
   * Repairs groups with the same owners as one if they are in sync, and adds them to `equal`.
   * Each repair takes five round trips and a synced write on every owner, however little it finds.
   */
  async #compareTogether(
    indexes: readonly number[],
    equal: Map<number, ComparedGroup>,
  ): Promise<void> {
    if (this.#isStopped()) return;
    const groups = indexes.map((index) => this.#groups[index]!);
    const { namespace, owners, isMoving } = groups[0]!;
    const runs = neighboursJoined(groups.flatMap((one) => one.runs));
    const all = { namespace, owners, isMoving, runs, ranges: rangesOf(groups) };
    try {
      const end = await this.#compare(all, true);
      if (end === 'alone' || end.refusals.size > 0) return;
      for (const [at, index] of indexes.entries())
        equal.set(index, at === 0 ? end : { ...end, ...NOTHING_DONE });
    } catch (error) {
      // Each group is then repaired by itself, which reports its own problem.
      expected(error);
    }
  }

  /** Repairs one group with retries. Returns undefined if the job is stopped first. */
  async #repair(group: RepairGroup, at: string): Promise<GroupOutcome | Failure | undefined> {
    if (this.#isGone(group)) return 'alone';
    const { signal } = this.#abort;
    let problem = '';
    for (let tries = 1; tries <= TRIES && !this.#isStopped(); tries++) {
      try {
        return this.#count(await this.#compareOnce(group), tries === TRIES);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (this.#isStopped()) return undefined;
        problem = `${at}: ${error.message}`;
        this.#progress.noteProblem(problem);
        this.#saver.saveSoon();
        this.#parts.counters.failures.inc();
        // The owners are unlikely to return before the next attempt.
        if (error.code === 'KV_UNAVAILABLE') break;
      }
      this.#progress.waitAt('retry');
      if (tries < TRIES) await pause(this.#parts.clock, REPAIR_LIMITS.againMs, signal);
    }
    return this.#isStopped() ? undefined : { problem };
  }

  /**
   * Repairs a group's slots among their current owners, which a rebalance may have changed since
   * the job was planned.
   */
  async #compareOnce(planned: RepairGroup): Promise<GroupRepairEnd> {
    const view = this.#parts.metadata.current();
    let all: ComparedGroup | undefined;
    for (const group of view === undefined ? [] : groupsNow(view, planned)) {
      const end = await this.#compare(group);
      if (end === 'alone') return end;
      all = all === undefined ? end : bothOf(all, end);
    }
    return all ?? 'alone';
  }

  async #compare(group: RepairGroup, expectsEqual = false): Promise<GroupRepairEnd> {
    this.#owners = group.owners;
    for (const nodeId of group.owners)
      if (!this.#parts.repairs.isAlive(nodeId))
        this.#progress.noteAway(this.#parts.peers.nameOf(nodeId));
    this.#attempts += 1;
    try {
      return await this.#parts.repairs.run(group, {
        signal: this.#abort.signal,
        bytesPerSecond: PACE.repair.max,
        sharedBy: () => Math.max(1, this.#attempts),
        isRequested: true,
        expectsEqual,
        onStep: (step) => {
          this.#progress.stepTo(step);
        },
        onDone: (soFar) => {
          this.#progress.noteMoves(group, soFar);
          this.#saver.saveSoon();
        },
      });
    } finally {
      this.#attempts -= 1;
      this.#progress.endAttempt(group);
    }
  }

  /** Whether the group's namespace was dropped after the job was planned. */
  #isGone({ namespace }: RepairGroup): boolean {
    const view = this.#parts.metadata.current();
    return view?.metadata.namespaces.every(({ id }) => id !== namespace) === true;
  }

  #count(end: GroupRepairEnd, isLast: boolean): GroupOutcome {
    const { counters, metadata, peers } = this.#parts;
    if (end === 'alone') {
      // An empty cluster has nothing to repair.
      if (metadata.current()?.metadata.opened !== true) return 'empty';
      throw new KvError('KV_UNAVAILABLE', 'only one of the owners is alive');
    }
    counters.sent.inc(end.sent);
    counters.sentBytes.inc(end.sentBytes);
    counters.dropped.inc(end.dropped);
    for (const [nodeId, refusal] of end.refusals) {
      // Retry for a node that may only be starting. A full or failed disk would outlast the
      // retries.
      if (!isLast && refusal.code === 'KV_NOT_READY') throw refusal;
      this.#progress.noteAway(peers.nameOf(nodeId));
    }
    counters.ranges.inc();
    return end;
  }

  #isStopped(): boolean {
    return this.#abort.signal.aborted;
  }

  async #end(blocker?: string): Promise<void> {
    const { counts } = this.#progress.record();
    // A shutdown does not finish the job, which resumes at the next start.
    if (this.#isStopped()) this.#progress.clearStep();
    else if (blocker !== undefined) this.#progress.interrupt(blocker);
    else this.#progress.end(counts.failed > 0 ? 'failed' : 'done');
    await this.#saver.end();
    const { state, scope } = this.#progress;
    const done = `${this.#progress.record().counts.done} ranges, ${counts.partial} partial, ${counts.failed} failed`;
    if (state === 'interrupted')
      this.#emitEvent('warn', `repair ${this.id} of ${scope} was interrupted: ${blocker ?? ''}`);
    else if (state !== 'running')
      this.#emitEvent(counts.failed > 0 ? 'warn' : 'info', `repair ${this.id} ${state}: ${done}`);
  }

  #emitEvent(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'repair', severity, message });
  }
}

/** Cuts the indexes wherever the namespace of their groups changes. */
function byNamespace(
  groups: readonly RepairGroup[],
  indexes: readonly number[],
): readonly (readonly number[])[] {
  const cut: number[][] = [];
  for (const index of indexes) {
    const last = cut.at(-1);
    if (last && groups[last[0]!]!.namespace === groups[index]!.namespace) last.push(index);
    else cut.push([index]);
  }
  return cut;
}
