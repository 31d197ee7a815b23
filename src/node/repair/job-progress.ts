import type { RepairJobState, RepairJobView } from '../../core/repair/repair-views.js';
import { scopeText } from '../../wording/scope-text.js';
import type { Clock } from '../../env/clock.js';
import type { GroupRepairEnd } from './group-repair.js';
import { NOTHING_DONE, sumOf, type RangeRepairResult } from './range-result.js';
import { cursorAfter } from './repair-cursor.js';
import { type RepairGroup, RangeCount } from './repair-groups.js';
import type { RepairJobRecord } from './repair-job-record.js';
import type { GroupWeight } from './repair-weights.js';
import { plannedRepair } from './resume-repair.js';

/**
 * The outcome of one group. `alone` means there was nothing to compare; `empty` means the cluster
 * has no data yet.
 */
export type GroupOutcome = GroupRepairEnd | 'empty' | 'failed';

/** Tracks the progress of a repair job, for display and for resuming after a restart. */
export class JobProgress {
  readonly #clock: Clock;
  /** The record as it was when this process started or resumed the job. */
  readonly #base: RepairJobRecord;
  readonly #startedMs: number;
  #record: RepairJobRecord;
  /** Totals of the attempts in progress. */
  readonly #moving = new Map<RepairGroup, RangeRepairResult>();
  /** The indexes of the groups in progress. */
  readonly #begun = new Set<number>();
  /** The estimated bytes of all groups, and of the finished ones. */
  #bytes = { total: 1, done: 0 };
  #weightOf: GroupWeight = () => 1;
  readonly #ranges = {
    repaired: new RangeCount(),
    partial: new RangeCount(),
    failed: new RangeCount(),
  };
  #step = '';
  #at = '';
  /** The error from the last range that failed. */
  #failure = '';
  #movedMs: number;
  #endedMs: number | undefined;

  constructor(clock: Clock, base: RepairJobRecord) {
    this.#clock = clock;
    this.#base = base;
    this.#record = base;
    this.#startedMs = clock.monotonicMs();
    this.#movedMs = this.#startedMs;
    if (base.state !== 'running') this.#endedMs = this.#startedMs;
  }

  get state(): RepairJobState {
    return this.#record.state;
  }

  get scope(): string {
    return scopeText(this.#record.scope);
  }

  /** Returns the record to persist, from which the job can resume. */
  record(): RepairJobRecord {
    return { ...this.#record, tookMs: this.#tookMs(), moves: this.#moves() };
  }

  view(node: string): Omit<RepairJobView, 'bytesPerSecond' | 'slowedBy'> {
    const { id, state, startedAtMs, restarts, resumedAtMs, ranges, counts, problem, away } =
      this.#record;
    return {
      id,
      node,
      scope: this.scope,
      namespace: this.#record.scope.namespace,
      state,
      startedAtMs,
      tookMs: this.#tookMs(),
      restarts,
      resumedAtMs,
      ranges,
      ...withinDone(counts),
      ...this.#moves(),
      step: this.#step,
      at: this.#at,
      idleMs: state === 'running' ? this.#clock.monotonicMs() - this.#movedMs : 0,
      problem,
      away,
    };
  }

  /** Resumes with these groups. */
  resumeWith(groups: readonly RepairGroup[]): void {
    this.#record = plannedRepair(this.#record, groups);
  }

  /** Weighs the groups, of which those at `left` are still to do. */
  weigh(groups: readonly RepairGroup[], left: readonly number[], weightOf: GroupWeight): void {
    const total = groups.reduce((sum, group) => sum + weightOf(group), 0);
    const done = left.reduce((rest, index) => rest - weightOf(groups[index]!), total);
    this.#weightOf = weightOf;
    this.#bytes = { total, done };
  }

  /** Begins the group at `index` in the plan. Groups begin in order, but may end in any. */
  goTo(at: string, index: number): void {
    this.#begun.add(index);
    this.#at = at;
  }

  /** Starts a step, which counts as progress. */
  stepTo(step: string): void {
    this.waitAt(step);
    this.#movedMs = this.#clock.monotonicMs();
  }

  /** Sets the step without counting it as progress. */
  waitAt(step: string): void {
    // A cancelled job may still be waiting for a reply.
    if (this.state === 'running') this.#step = step;
  }

  /** Updates the totals of a group's attempt. */
  noteMoves(group: RepairGroup, soFar: RangeRepairResult): void {
    this.#moving.set(group, soFar);
    this.#raiseDone(this.#bytes.done + Math.min(soFar.sentBytes, this.#weightOf(group)));
    this.#recordProgress();
  }

  /** Adds a finished attempt to the job's totals, even if it failed. */
  endAttempt(group: RepairGroup): void {
    this.#set({ moves: sumOf(this.#record.moves, this.#moving.get(group) ?? NOTHING_DONE) });
    this.#moving.delete(group);
  }

  noteAway(node: string): void {
    const { away } = this.#record;
    if (!away.includes(node)) this.#set({ away: [...away, node].sort() });
  }

  /** Records why the job is not making progress. */
  noteProblem(problem: string): void {
    this.#set({ problem });
  }

  /** Records the outcome of the group at `index` in the plan. */
  recordGroup(group: RepairGroup, index: number, outcome: GroupOutcome): void {
    const { counts, problem } = this.#record;
    this.#begun.delete(index);
    // After a restart, the groups that this one has overtaken are repeated like failed ones.
    let { cursor } = this.#record;
    for (const other of this.#begun) if (other < index) cursor = cursorAfter(cursor, other, false);
    const isFailed = outcome === 'failed';
    const isCompared = typeof outcome === 'object';
    const { repaired, partial, failed } = this.#ranges;
    if (isFailed) this.#failure = problem;
    this.#set({
      counts: {
        done: counts.done,
        repaired: counts.repaired + (isCompared && outcome.differing > 0 ? repaired.add(group) : 0),
        partial: counts.partial + (isCompared && !outcome.isWhole ? partial.add(group) : 0),
        failed: counts.failed + (isFailed ? failed.add(group) : 0),
      },
      cursor: cursorAfter(cursor, index, isCompared || outcome === 'alone'),
      problem: isCompared ? this.#failure : problem,
    });
    this.#raiseDone((this.#bytes.done += this.#weightOf(group)));
    this.#recordProgress();
  }

  /** Finishes a job that cannot continue. */
  interrupt(problem: string): void {
    this.noteProblem(problem);
    this.end('interrupted');
  }

  end(state: Exclude<RepairJobState, 'running'>): void {
    this.#endedMs = this.#clock.monotonicMs();
    const { counts, ranges } = this.#record;
    const isThrough = state === 'done' || state === 'failed';
    this.#set({ state, counts: isThrough ? { ...counts, done: ranges } : counts });
    this.clearStep();
  }

  /** Clears the current step and ranges. */
  clearStep(): void {
    this.#step = '';
    this.#at = '';
  }

  /**
   * Raises the ranges shown as done to the share that `doneBytes` has of all bytes. The last range
   * is done only when the job ends.
   */
  #raiseDone(doneBytes: number): void {
    const { counts, ranges } = this.#record;
    const done = Math.min(ranges - 1, Math.round((ranges * doneBytes) / this.#bytes.total));
    if (done > counts.done) this.#set({ counts: { ...counts, done } });
  }

  #recordProgress(): void {
    this.#movedMs = this.#clock.monotonicMs();
    if (this.#record.idleRestarts > 0) this.#set({ idleRestarts: 0 });
  }

  #moves(): RangeRepairResult {
    return this.#moving.values().reduce(sumOf, this.#record.moves);
  }

  #tookMs(): number {
    const untilMs = this.#endedMs ?? this.#clock.monotonicMs();
    return this.#base.tookMs + untilMs - this.#startedMs;
  }

  #set(change: Partial<RepairJobRecord>): void {
    this.#record = { ...this.#record, ...change };
  }
}

/** A range that failed in one namespace does not count as repaired in another. */
function withinDone({ done, ...counts }: RepairJobRecord['counts']): RepairJobRecord['counts'] {
  const failed = Math.min(counts.failed, done);
  const repaired = Math.min(counts.repaired, done - failed);
  return { done, repaired, partial: Math.min(counts.partial, done), failed };
}
