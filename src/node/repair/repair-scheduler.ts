import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { HlcService, LivenessService } from '../services.js';
import type { GroupRepairs } from './group-repair.js';
import { driverOf, type RepairGroup } from './repair-groups.js';
import type { RepairProgress } from './repair-progress.js';
import type { RepairTimes } from './repair-times.js';

export interface RepairSchedulerParts {
  readonly ownId: NodeId;
  readonly clock: Clock;
  readonly liveness: LivenessService;
  readonly hlc: Pick<HlcService, 'ownMs'>;
  readonly repairs: GroupRepairs;
  readonly times: RepairTimes;
  /** In what time every range is to be repaired once. */
  readonly cycleMs: number;
}

/** Says which of the groups that a node owns it is to repair next. */
export class RepairScheduler {
  readonly #parts: RepairSchedulerParts;
  /** Before, only what is urgent has a turn. */
  #nextTurnMs = 0;

  constructor(parts: RepairSchedulerParts) {
    this.#parts = parts;
  }

  /**
   * The next one to drive: the one that was gone over longest ago if its time has come, which is seldom; else one that is urgent, because
   * somebody asked for it, or its owners are together again after one was away or has started anew. Of these the one that was tried longest
   * ago comes first, and what has failed last: it may fail for ever.
   */
  next(known: readonly RepairProgress[]): RepairProgress | undefined {
    const nowMs = this.#parts.clock.monotonicMs();
    const ready = known.filter(({ againMs }) => againMs <= nowMs);
    const mine = ready.filter((progress) => this.#isMine(progress));
    const urgent = [
      ...ready.filter((progress) => this.#isWanted(progress)),
      ...mine.filter((progress) => this.#isUrgent(progress)),
    ];
    const regular = nowMs < this.#nextTurnMs ? undefined : this.#regular(mine);
    if (regular !== undefined) {
      this.#nextTurnMs = nowMs + this.#parts.cycleMs / known.length;
      return regular;
    }
    // An owner that comes and goes makes its groups urgent again and again: each has its turn.
    const fresh = urgent.filter(({ failures }) => failures === 0);
    return leastOf(fresh.length > 0 ? fresh : urgent, ({ triedMs }) => triedMs);
  }

  /** The starts of the owners of a group, as they are known now. */
  bootsOf({ group }: RepairProgress): string {
    return group.owners.map((id) => this.#parts.liveness.sightingOf(id)?.boot ?? 0).join();
  }

  /** Of those whose time has come the one that was tried longest ago: one that fails is still due, and comes after the others. */
  #regular(mine: readonly RepairProgress[]): RepairProgress | undefined {
    const { clock, cycleMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    const ages = mine.map((progress) => ({ progress, doneMs: this.#doneMs(progress) }));
    // Each has its turn in a cycle: with fewer to drive than to own, a turn comes too early now and then.
    const due = ages.filter(({ doneMs }) => nowMs - doneMs >= cycleMs / 2);
    return leastOf(due, ({ progress, doneMs }) => Math.max(progress.triedMs, doneMs))?.progress;
  }

  /** When it was last gone over, also by another owner, or before this node started. */
  #doneMs({ group, doneMs }: RepairProgress): number {
    const { times, hlc, clock } = this.#parts;
    const atMs = times.oldest(group.namespace, group.runs);
    return Math.max(doneMs, clock.monotonicMs() - Math.max(0, hlc.ownMs() - atMs));
  }

  /** Whether an owner was not seen up at some time in the last `forMs`. */
  #wasAway({ owners }: RepairGroup, forMs: number): boolean {
    const { ownId, liveness } = this.#parts;
    return owners.some((id) => id !== ownId && (liveness.sightingOf(id)?.forMs ?? 0) < forMs);
  }

  #isMine({ group }: RepairProgress): boolean {
    return driverOf(group, (nodeId) => this.#isAlive(nodeId)) === this.#parts.ownId;
  }

  #isWanted({ group, wantedMs, wholeMs }: RepairProgress): boolean {
    return (
      wantedMs >= 0 && wantedMs >= wholeMs && group.owners.every((nodeId) => this.#isAlive(nodeId))
    );
  }

  #isUrgent(progress: RepairProgress): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    const { group, repairedMs, boots } = progress;
    // What moves is made equal by the plan, at its own rate; here it only has its turn like all others.
    if (group.isMoving === true) return false;
    if (!group.owners.every((nodeId) => this.#isAlive(nodeId))) return false;
    return boots !== this.bootsOf(progress) || this.#wasAway(group, nowMs - repairedMs);
  }

  #isAlive(nodeId: NodeId): boolean {
    return this.#parts.repairs.isAlive(nodeId);
  }
}

/** The first of those for which the number is least. */
function leastOf<T>(some: readonly T[], numberOf: (one: T) => number): T | undefined {
  const [first, ...rest] = some;
  if (first === undefined) return undefined;
  return rest.reduce((least, one) => (numberOf(one) < numberOf(least) ? one : least), first);
}
