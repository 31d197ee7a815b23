import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { PACE } from '../../core/pace-limits.js';
import { isLate } from '../../core/repair/oldest-repair.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReport } from '../../core/repair/repair-views.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { inBackground } from '../../pacing/incremental.js';
import { inTurn } from '../../pacing/work-scheduler.js';
import { allSteps, each, Lazy, type Steps } from '../../stdx/steps.js';
import type { ContextParts } from '../services.js';
import type { GroupRepairEnd } from './group-repair.js';
import { type PurgeWish } from './purge-schedule.js';
import type { Recovery } from './recovery.js';
import { groupingSteps } from './repair-groups.js';
import type { RepairMetrics } from './repair-metrics.js';
import { freshProgress, isRequested, type RepairProgress } from './repair-progress.js';
import type { LastRepairedReply } from './repair-replica.js';
import { RepairScheduler, type RepairSchedulerParts } from './repair-scheduler.js';

export interface RepairCycleParts
  extends
    ContextParts<'log' | 'metadata' | 'peers' | 'events' | 'tasks' | 'background'>,
    RepairSchedulerParts {
  /** During recovery, only repairs made after the data loss count. */
  readonly recovery: Recovery;
  readonly counters: RepairMetrics;
}

/** Consecutive failures after which a warning event is emitted. */
const FAILURES_BEFORE_WARNING = 5;

/**
 * Continuously repairs this node's ranges in the background, least recently repaired first.
 *
 * Repairs are spaced so that every range is covered once per cycle. One live owner drives each
 * range.
 */
export class RepairCycle {
  readonly #parts: RepairCycleParts;
  readonly #turns: RepairScheduler;
  #known: readonly RepairProgress[] = [];
  /** The groups of the latest metadata, which become `#known` when they are complete. */
  #latest:
    | { placementEpoch: number; namespaces: object; known: Lazy<readonly RepairProgress[]> }
    | undefined;
  /** The groups whose slots all have a repair time. */
  #timed: readonly RepairProgress[] | undefined;
  /** Aborts when a repair is requested during this turn, or during the pause after it. */
  #request = new AbortController();
  /** Whether this turn has completed a repair that the cluster's health waits for. */
  #wasPressing = false;

  constructor(parts: RepairCycleParts) {
    this.#parts = parts;
    this.#turns = new RepairScheduler(parts);
  }

  start(): void {
    this.#parts.tasks.repeat('repair cycle', {
      turn: () => this.#repairNextDue(),
      firstMs: this.#restMs(false),
      restMs: (hasMoved) => this.#restMs(hasMoved === true),
      wake: () => this.#request.signal,
    });
  }

  /**
   * Reports recovery progress and the age of the least recently repaired range, if there is one.
   */
  report(): RepairReport {
    const { cycleMs, recovery, metadata } = this.#parts;
    // Regrouping in the background may report the previous ring's age for a moment. A recovery must
    // miss no range, so it regroups at once.
    if (recovery.isOver() && this.#known.length > 0)
      void inBackground(this.#parts, this.#learnGroups());
    else allSteps(this.#learnGroups());
    // No data can be lost before the first write.
    const isOpened = metadata.current()?.metadata.opened === true;
    return {
      repairOldestAgeMs: this.#oldestAgeMs(),
      repairCycleMs: cycleMs,
      recovery: isOpened ? recovery.report(this.#known.map(({ group }) => group)) : undefined,
    };
  }

  #oldestAgeMs(): number | undefined {
    const { times, hlc } = this.#parts;
    const nowMs = hlc.ownMs();
    let oldestAgeMs: number | undefined;
    for (const { group } of this.#known) {
      // Moving slots get no regular repair among all owners.
      if (group.owners.length < 2 || group.isMoving === true) continue;
      const atMs = times.oldest(group.namespace, group.runs);
      if (atMs > 0) oldestAgeMs = Math.max(oldestAgeMs ?? 0, nowMs - atMs);
    }
    return oldestAgeMs;
  }

  /**
   * Schedules a repair of these slots' groups on this node, unless one started after `sinceMs`.
   * Returns when each run's last full repair started.
   */
  requestRepair(
    namespace: number,
    runs: readonly SlotRun[],
    sinceMs: number | undefined,
  ): LastRepairedReply {
    allSteps(this.#learnGroups());
    const nowMs = this.#parts.clock.monotonicMs();
    const beganMs = runs.map((run) => {
      const touched = this.#known.filter(
        ({ group }) =>
          group.namespace === namespace &&
          group.runs.some(({ from, to }) => from < run.to && run.from < to),
      );
      for (const progress of touched)
        progress.wantedMs = Math.max(progress.wantedMs, sinceMs ?? nowMs);
      const wholeTimes = touched.map(({ wholeMs }) => wholeMs);
      return wholeTimes.length === 0 ? -1 : Math.min(...wholeTimes);
    });
    if (sinceMs === undefined) this.#request.abort();
    return { nowMs, beganMs };
  }

  /** After a repair that transferred or purged records, the next range probably needs one too. */
  #restMs(hasMoved: boolean): number {
    const { cycleMs, recovery, background } = this.#parts;
    const { catchUpPollMs, pollMs, pressedRestMs } = REPAIR_LIMITS;
    if (this.#wasPressing) return background?.isYielding ? catchUpPollMs : pressedRestMs;
    const turnMs = cycleMs / Math.max(1, this.#known.length);
    return Math.min(hasMoved || !recovery.isOver() ? catchUpPollMs : pollMs, turnMs);
  }

  /** Runs the next repair that is due. Returns whether the next one should follow at once. */
  async #repairNextDue(): Promise<boolean> {
    let next: RepairProgress | undefined;
    this.#wasPressing = false;
    if (this.#request.signal.aborted) this.#request = new AbortController();
    try {
      await this.#parts.times.recover();
      await inBackground(this.#parts, this.#learnGroups());
      await this.#advanceRecovery();
      await this.#beginTimes();
      const known = this.#known;
      next = await inBackground(this.#parts, this.#turns.next(known));
      const purge = next === undefined ? await this.#findDuePurge(known) : undefined;
      next ??= purge?.progress;
      await inBackground(this.#parts, this.#learnGroups());
      if (known !== this.#known || this.#parts.tasks.isStopping()) return false;
      if (next === undefined) return false;
      return (await this.#repair(next, purge?.wish)) || purge !== undefined;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#noteFailure(next, error);
      return false;
    }
  }

  async #findDuePurge(known: readonly RepairProgress[]) {
    const { clock, repairs, background, tasks } = this.#parts;
    for (const progress of await inBackground(this.#parts, this.#turns.toCheck(known))) {
      if (tasks.isStopping()) break;
      progress.purgeCheckedMs = clock.monotonicMs();
      const wish = await inTurn(background, { work: 'repair' }, () =>
        repairs.purges.dueOf(progress.group),
      );
      if (wish !== undefined) return { progress, wish };
    }
    return undefined;
  }

  /** Returns whether the repair transferred records. */
  async #repair(next: RepairProgress, purge?: PurgeWish): Promise<boolean> {
    const { clock, repairs, tasks, background, cycleMs } = this.#parts;
    const ageMs = this.#oldestAgeMs() ?? 0;
    const isPressing = isRequested(next) || isLate({ ageMs, cycleMs });
    const startMs = clock.monotonicMs();
    next.triedMs = startMs;
    const boots = this.#turns.bootsOf(next);
    // A node without clients has no writes in flight to wait for.
    const pressed = isPressing ? AbortSignal.abort() : this.#request.signal;
    const hurry = background?.isYielding ? undefined : pressed;
    const options = { signal: tasks.signal, bytesPerSecond: PACE.repair.max, hurry, ...purge };
    // A purge reads the tombstones that it keeps, so two in each repair could not keep up with the writes.
    const isPurged = purge !== undefined && next.failures === 0 && next.boots === boots;
    const without = this.#listLeftToPlan(next);
    const end = await repairs.run(next.group, { without, isPurged, ...options });
    next.doneMs = startMs;
    if (end === 'alone') return false;
    this.#count(end);
    // The other owners are now in sync. Retry with the one that refused after the usual failure
    // delay.
    const [refusal] = end.refusals.values();
    if (refusal !== undefined) throw refusal;
    this.#noteSuccess(next);
    if (!end.isWhole) return false;
    next.repairedMs = startMs;
    next.wholeMs = startMs;
    next.boots = boots;
    this.#wasPressing = isPressing;
    return end.sent > 0;
  }

  /**
   * Returns the nodes that gain a group's slots, unless a repair among all owners was requested.
   * The plan fills them, and a regular repair would copy the same records outside the stream limit.
   */
  #listLeftToPlan(progress: RepairProgress): readonly NodeId[] {
    const { group } = progress;
    const view = this.#parts.metadata.current();
    const namespace = view?.metadata.namespaces.find(({ id }) => id === group.namespace);
    const isWanted = isRequested(progress);
    if (view === undefined || namespace === undefined || group.isMoving !== true || isWanted)
      return [];
    const oldOwners = group.runs.map(({ from }) => view.ownersOf(namespace, from * SLOT_SIZE).old);
    return group.owners.filter((nodeId) => oldOwners.some((old) => !old.includes(nodeId)));
  }

  #count(end: Exclude<GroupRepairEnd, 'alone'>): void {
    const { counters } = this.#parts;
    counters.ranges.inc();
    counters.sent.inc(end.sent);
    counters.sentBytes.inc(end.sentBytes);
    counters.dropped.inc(end.dropped);
  }

  #noteSuccess(progress: RepairProgress): void {
    if (progress.failures >= FAILURES_BEFORE_WARNING)
      this.#emitEvent('info', `repair of ranges on ${this.#ownersOf(progress)} is working again`);
    progress.failures = 0;
  }

  #noteFailure(progress: RepairProgress | undefined, error: KvError): void {
    const { clock, counters, log, tasks } = this.#parts;
    if (tasks.isStopping()) return;
    counters.failures.inc();
    log.debug('a repair failed and will be retried', { error });
    if (progress === undefined) return;
    progress.againMs = clock.monotonicMs() + REPAIR_LIMITS.againMs;
    progress.failures += 1;
    if (progress.failures === FAILURES_BEFORE_WARNING)
      this.#emitEvent(
        'warn',
        `repair of ranges on ${this.#ownersOf(progress)} has failed ${FAILURES_BEFORE_WARNING} times: ${error.message}`,
      );
  }

  #emitEvent(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'repair', severity, message });
  }

  #ownersOf({ group }: RepairProgress): string {
    return group.owners.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ');
  }

  /**
   * Rebuilds the groups after a placement or namespace change. Unchanged groups keep their
   * progress.
   */
  *#learnGroups(): Steps<void> {
    for (let view; (view = this.#parts.metadata.current()) !== undefined;) {
      const { placementEpoch, namespaces } = view.metadata;
      // Comparing by identity works because epochs share an unchanged namespace list.
      if (this.#latest?.placementEpoch !== placementEpoch || this.#latest.namespaces !== namespaces)
        this.#latest = { placementEpoch, namespaces, known: new Lazy(this.#buildProgress(view)) };
      const known = yield* this.#latest.known.steps();
      if (view !== this.#parts.metadata.current()) continue;
      this.#known = known;
      return;
    }
  }

  /**
   * Lists this node's groups with their progress. They are in ring order, so that a recovery
   * restores whole ranges instead of one namespace after another.
   */
  *#buildProgress(view: ClusterView): Steps<readonly RepairProgress[]> {
    const { ownId: owner, clock } = this.#parts;
    const before = new Map<string, RepairProgress>();
    yield* each(this.#known, (progress) => before.set(progress.key, progress));
    const known: RepairProgress[] = [];
    for (const namespace of view.metadata.namespaces)
      yield* each(yield* groupingSteps(view, namespace, { owner, atOnce: 64 }), (group) => {
        const key = JSON.stringify(group);
        known.push(before.get(key) ?? freshProgress(key, group, clock.monotonicMs()));
      });
    return known.sort((a, b) => (a.group.indexes?.[0] ?? 0) - (b.group.indexes?.[0] ?? 0));
  }

  async #advanceRecovery(): Promise<void> {
    const { metadata, recovery } = this.#parts;
    if (metadata.current()?.metadata.opened === true)
      await recovery.settle(this.#known.map(({ group }) => group));
    // No write is acknowledged before the cluster opens.
    else if (recovery.lostOnlyFrames()) await recovery.settle([]);
    if (recovery.isOver()) return;
    // Recovery needs all owners, also those that a regular repair leaves to a plan. The ranges of a
    // dropped frame cost little, so they do not wait for their usual driver. After a restore every
    // owner has such ranges, and each would repeat the driver's comparison.
    const isEager = recovery.lostOnlyFrames() && !unfinishedByNode(metadata.current()?.metadata);
    for (const progress of this.#known) {
      const { isMoving = false, namespace, runs } = progress.group;
      if ((isMoving || isEager) && recovery.hasLost(namespace, runs))
        progress.wantedMs = Math.max(progress.wantedMs, 0);
    }
  }

  /** Once the cluster has data, dates never-repaired slots from when this node first saw them. */
  async #beginTimes(): Promise<void> {
    const { metadata, times, hlc, recovery } = this.#parts;
    const view = metadata.current();
    if (!recovery.isOver()) return;
    const known = this.#known;
    if (view?.metadata.opened !== true || this.#timed === known) return;
    const nowMs = Math.floor(hlc.ownMs());
    for (const { id } of view.metadata.namespaces) {
      const own = known.filter(({ group }) => group.namespace === id);
      await times.begin(
        id,
        own.flatMap(({ group }) => group.runs),
        nowMs,
      );
    }
    this.#timed = known;
  }
}
