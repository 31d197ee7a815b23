import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import type { RepairReport } from '../../core/views/repair-views.js';
import type { Timer } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { ClusterView, EventSink, MetadataService, PeerDirectory } from '../services.js';
import type { GroupRepairEnd } from './group-repair.js';
import type { Recovery } from './recovery.js';
import { repairGroups, type RepairGroup } from './repair-groups.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import type { RepairMetrics } from './repair-metrics.js';
import { freshProgress, type RepairProgress } from './repair-progress.js';
import type { MendReply } from './repair-replica.js';
import { RepairScheduler, type RepairSchedulerParts } from './repair-scheduler.js';

export interface RepairCycleParts extends RepairSchedulerParts {
  readonly log: Logger;
  readonly metadata: MetadataService;
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
  readonly events: EventSink;
  /** Until it is over, no range counts as repaired that was not repaired since. */
  readonly recovery: Recovery;
  readonly metrics: RepairMetrics;
  readonly stopping: AbortSignal;
}

/** A repair that fails so often in a row is told to people. */
const FAILURES_TOLD = 5;

/**
 * Keeps going over the ranges that this node owns, the one that was repaired longest ago first, at a pace at which each has its turn
 * within a cycle. Of the owners that are alive one drives each range; nobody has to ask for it.
 */
export class RepairCycle {
  readonly #parts: RepairCycleParts;
  readonly #turns: RepairScheduler;
  #known: readonly RepairProgress[] = [];
  /** What the groups that are known were made of. */
  #learnt: Pick<ClusterMetadata, 'placementEpoch' | 'namespaces'> | undefined;
  /** The groups whose slots all have a time. */
  #timed: readonly RepairProgress[] | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(parts: RepairCycleParts) {
    this.#parts = parts;
    this.#turns = new RepairScheduler(parts);
  }

  start(): void {
    this.#schedule();
  }

  /** Resolves when what is under way has ended; the signal must have come. */
  async idle(): Promise<void> {
    this.#timer?.cancel();
    await this.#running;
  }

  /** How long ago the range was last equal on all owners of which that is longest ago; undefined when there is no such range. */
  report(): RepairReport {
    this.#learn();
    const { times, hlc, cycleMs, recovery, metadata } = this.#parts;
    const nowMs = hlc.ownMs();
    let oldestAgeMs: number | undefined;
    for (const { group } of this.#known) {
      if (group.owners.length < 2) continue;
      const atMs = times.oldest(group.namespace, group.runs);
      if (atMs > 0) oldestAgeMs = Math.max(oldestAgeMs ?? 0, nowMs - atMs);
    }
    // Before the first write nothing can have been lost.
    const isOpened = metadata.current()?.metadata.opened === true;
    return {
      repairOldestAgeMs: oldestAgeMs,
      repairCycleMs: cycleMs,
      recovery: isOpened ? recovery.report(this.#known.map(({ group }) => group)) : undefined,
    };
  }

  /** Has the groups of some slots repaired soon, by this node, unless that began after `sinceMs`; says when that was last done. */
  mend(namespace: number, runs: readonly SlotRun[], sinceMs: number | undefined): MendReply {
    this.#learn();
    const nowMs = this.#parts.clock.monotonicMs();
    const beganMs = runs.map((run) => {
      const touched = this.#known.filter(
        ({ group }) =>
          group.namespace === namespace &&
          group.runs.some(({ from, to }) => from < run.to && run.from < to),
      );
      for (const progress of touched)
        progress.wantedMs = Math.max(progress.wantedMs, sinceMs ?? nowMs);
      const wholes = touched.map(({ wholeMs }) => wholeMs);
      return wholes.length === 0 ? -1 : Math.min(...wholes);
    });
    return { nowMs, beganMs };
  }

  /** `isCatchingUp`: the last turn moved records, so the next range probably lacks some too. */
  #schedule(isCatchingUp = false): void {
    const { clock, cycleMs, stopping, recovery } = this.#parts;
    if (stopping.aborted) return;
    const turnMs = cycleMs / Math.max(1, this.#known.length);
    const lookMs =
      isCatchingUp || !recovery.isOver() ? REPAIR_LIMITS.catchUpLookMs : REPAIR_LIMITS.lookMs;
    this.#timer = clock.after(Math.min(lookMs, turnMs), () => {
      this.#running = this.#turn().then((hasMoved) => {
        this.#schedule(hasMoved);
      });
    });
  }

  /** Returns whether it moved records. */
  async #turn(): Promise<boolean> {
    let next: RepairProgress | undefined;
    try {
      await this.#parts.times.recover();
      this.#learn();
      await this.#recover();
      await this.#beginTimes();
      next = this.#turns.next(this.#known);
      return next !== undefined && (await this.#repair(next));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#failed(next, error);
      return false;
    }
  }

  async #repair(next: RepairProgress): Promise<boolean> {
    const { clock, repairs, stopping } = this.#parts;
    const startMs = clock.monotonicMs();
    next.triedMs = startMs;
    const boots = this.#turns.bootsOf(next);
    const order = { signal: stopping, bytesPerSecond: REPAIR_LIMITS.bytesPerSecond };
    const end = await repairs.run(next.group, order);
    next.doneMs = startMs;
    if (end === 'alone') return false;
    this.#count(end);
    // The others are equal now; with this owner it is tried again, as seldom as any that fails.
    const [refusal] = end.refusals.values();
    if (refusal !== undefined) throw refusal;
    this.#succeeded(next);
    if (!end.isWhole) return false;
    next.repairedMs = startMs;
    next.wholeMs = startMs;
    next.boots = boots;
    return end.sent > 0;
  }

  #count(end: Exclude<GroupRepairEnd, 'alone'>): void {
    const { metrics } = this.#parts;
    metrics.ranges.inc();
    metrics.sent.inc(end.sent);
    metrics.sentBytes.inc(end.sentBytes);
    metrics.dropped.inc(end.dropped);
  }

  #succeeded(progress: RepairProgress): void {
    if (progress.failures >= FAILURES_TOLD)
      this.#tell('info', `repairs ranges of ${this.#ownersOf(progress)} again`);
    progress.failures = 0;
  }

  #failed(progress: RepairProgress | undefined, error: KvError): void {
    const { clock, metrics, log, stopping } = this.#parts;
    if (stopping.aborted) return;
    metrics.failures.inc();
    log.debug('a repair ended early, and is tried again', { error });
    if (progress === undefined) return;
    progress.againMs = clock.monotonicMs() + REPAIR_LIMITS.againMs;
    progress.failures += 1;
    if (progress.failures === FAILURES_TOLD)
      this.#tell(
        'warn',
        `a repair of ranges of ${this.#ownersOf(progress)} has failed ${FAILURES_TOLD} times: ${error.message}`,
      );
  }

  #tell(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'repair', severity, message });
  }

  #ownersOf({ group }: RepairProgress): string {
    return group.owners.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ');
  }

  /** Takes over the ranges of a newer placement, or of other namespaces; what is known of a range with the same owners stays. */
  #learn(): void {
    const view = this.#parts.metadata.current();
    if (view === undefined) return;
    const { placementEpoch, namespaces } = view.metadata;
    // Epochs that change neither share the list of namespaces.
    if (this.#learnt?.placementEpoch === placementEpoch && this.#learnt.namespaces === namespaces)
      return;
    this.#learnt = { placementEpoch, namespaces };
    const before = new Map(this.#known.map((progress) => [progress.key, progress]));
    this.#known = this.#groupsOf(view).map((group) => {
      const key = JSON.stringify(group);
      return before.get(key) ?? freshProgress(key, group, this.#parts.clock.monotonicMs());
    });
  }

  #groupsOf(view: ClusterView): readonly RepairGroup[] {
    const { ownId } = this.#parts;
    return view.metadata.namespaces.flatMap((namespace) =>
      repairGroups(view, namespace, { owner: ownId }),
    );
  }

  async #recover(): Promise<void> {
    const { metadata, recovery } = this.#parts;
    if (metadata.current()?.metadata.opened === true)
      await recovery.settle(this.#known.map(({ group }) => group));
  }

  /** What was never repaired is as old as this node's knowledge of it, from the moment there is data. */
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
