import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { Steps } from '../../stdx/steps.js';
import type { ContextParts } from '../services.js';
import type { GroupRepairs } from './group-repair.js';
import { driverOf, type RepairGroup } from './repair-groups.js';
import { isRequested, type RepairProgress } from './repair-progress.js';
import { isMisdated, type RepairTimes } from './repair-times.js';

export interface RepairSchedulerParts extends ContextParts<'ownId' | 'clock' | 'liveness'> {
  readonly hlc: Pick<HlcService, 'ownMs'>;
  readonly repairs: GroupRepairs;
  readonly times: RepairTimes;
  /** The period in which every range should be repaired once. */
  readonly cycleMs: number;
}

/** A node of a large cluster has about 384 groups in each namespace. */
const GROUPS_AT_ONCE = 256;

/** Chooses which of its groups a node repairs next. */
export class RepairScheduler {
  readonly #parts: RepairSchedulerParts;
  /** Until this time, only urgent groups are repaired. */
  #nextTurnMs = 0;

  constructor(parts: RepairSchedulerParts) {
    this.#parts = parts;
  }

  /**
   * Returns the next group to repair, if any.
   *
   * Regular repairs are infrequent and take priority, oldest first. Otherwise it picks an urgent
   * group: one whose repair was requested, or else one whose owners are all up after an outage or
   * restart. The least recently attempted goes first. Groups that failed go last, because they may
   * keep failing.
   */
  *next(known: readonly RepairProgress[]): Steps<RepairProgress | undefined> {
    const nowMs = this.#parts.clock.monotonicMs();
    const wanted: RepairProgress[] = [];
    const outdated: RepairProgress[] = [];
    const due: RepairProgress[] = [];
    for (let from = 0; from < known.length; from += GROUPS_AT_ONCE) {
      if (from > 0) yield;
      const ready = known
        .slice(from, from + GROUPS_AT_ONCE)
        .filter((one) => this.#isReady(one, nowMs));
      const mine = ready.filter((progress) => this.#isMine(progress));
      wanted.push(...ready.filter((progress) => this.#isWanted(progress)));
      outdated.push(...mine.filter((progress) => this.#isUrgent(progress)));
      const oldest = nowMs < this.#nextTurnMs ? undefined : this.#pickRegular(mine);
      if (oldest !== undefined) due.push(oldest);
    }
    const regular = this.#pickRegular(due);
    if (regular !== undefined) {
      this.#nextTurnMs = nowMs + this.#parts.cycleMs / known.length;
      return regular;
    }
    // A flapping owner makes its groups urgent repeatedly, so rotate among them.
    const fresh = [wanted, outdated].map((some) => some.filter(({ failures }) => failures === 0));
    const urgent = fresh.find(({ length }) => length > 0) ?? [...wanted, ...outdated];
    return minBy(urgent, ({ triedMs }) => triedMs);
  }

  /**
   * Returns the groups that may need a repair to purge, least recently checked first. A purge needs
   * all owners.
   */
  *toCheck(known: readonly RepairProgress[]): Steps<readonly RepairProgress[]> {
    const everyMs = this.#parts.repairs.purges.checkEveryMs();
    if (everyMs === undefined) return [];
    const nowMs = this.#parts.clock.monotonicMs();
    const found: RepairProgress[] = [];
    for (const [at, progress] of known.entries()) {
      if ((at + 1) % GROUPS_AT_ONCE === 0) yield;
      if (nowMs - progress.purgeCheckedMs < everyMs || !this.#isReady(progress, nowMs)) continue;
      const isWhole = progress.group.owners.every((nodeId) => this.#isAlive(nodeId));
      if (isWhole && this.#isMine(progress)) found.push(progress);
    }
    return found.sort((a, b) => a.purgeCheckedMs - b.purgeCheckedMs);
  }

  /** An owner that abstains refuses repairs, and a failed repair would wait long for its retry. */
  #isReady({ againMs, group }: RepairProgress, nowMs: number): boolean {
    const abstains = (nodeId: NodeId): boolean => this.#parts.liveness.abstains?.(nodeId) === true;
    return againMs <= nowMs && !group.owners.some((id) => abstains(id) && this.#isAlive(id));
  }

  /** Returns the latest known boot counts of a group's owners. */
  bootsOf({ group }: RepairProgress): string {
    return group.owners.map((id) => this.#parts.liveness.livenessOf(id)?.boot ?? 0).join();
  }

  /**
   * Picks the least recently attempted group that is due. A failed group stays due but goes behind
   * the others.
   */
  #pickRegular(mine: readonly RepairProgress[]): RepairProgress | undefined {
    const { clock, cycleMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    const ages = mine.map((progress) => ({ progress, doneMs: this.#doneMs(progress) }));
    // The schedule has room for every owned group, but this node drives only some, so skip those
    // repaired recently.
    const due = ages.filter(({ doneMs }) => nowMs - doneMs >= cycleMs / 2);
    return minBy(due, ({ progress, doneMs }) => Math.max(progress.triedMs, doneMs))?.progress;
  }

  /**
   * Returns when the group was last repaired, including by another owner or before this node
   * started.
   */
  #doneMs({ group, doneMs }: RepairProgress): number {
    const { times, hlc, clock } = this.#parts;
    const atMs = times.oldest(group.namespace, group.runs);
    if (isMisdated(atMs, hlc.ownMs())) return doneMs;
    return Math.max(doneMs, clock.monotonicMs() - Math.max(0, hlc.ownMs() - atMs));
  }

  /** Whether any owner was not up at some point in the last `forMs`. */
  #wasAway({ owners }: RepairGroup, forMs: number): boolean {
    const { ownId, liveness } = this.#parts;
    return owners.some((id) => id !== ownId && (liveness.livenessOf(id)?.forMs ?? 0) < forMs);
  }

  #isMine({ group }: RepairProgress): boolean {
    return driverOf(group, (nodeId) => this.#isAlive(nodeId)) === this.#parts.ownId;
  }

  /** Whether all owners are up, and a repair was requested that no full repair has served yet. */
  #isWanted(progress: RepairProgress): boolean {
    return isRequested(progress) && progress.group.owners.every((id) => this.#isAlive(id));
  }

  /** Whether all owners are up, and one has restarted or been away since the last full repair. */
  #isUrgent(progress: RepairProgress): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    const { group, repairedMs, boots } = progress;
    // The rebalance synchronises moving slots at its own rate, so they get only regular repairs
    // here.
    if (group.isMoving === true) return false;
    if (!group.owners.every((nodeId) => this.#isAlive(nodeId))) return false;
    return boots !== this.bootsOf(progress) || this.#wasAway(group, nowMs - repairedMs);
  }

  #isAlive(nodeId: NodeId): boolean {
    return this.#parts.repairs.isAlive(nodeId);
  }
}

/** Returns the first item with the smallest number. */
function minBy<T>(some: readonly T[], numberOf: (one: T) => number): T | undefined {
  const [first, ...rest] = some;
  if (first === undefined) return undefined;
  return rest.reduce((min, one) => (numberOf(one) < numberOf(min) ? one : min), first);
}
