import { LIMITS } from '../../core/limits.js';

/** The weight of a reply in a moving average. */
export const REPLY_WEIGHT = 1 / 8;
/** The fewest replies before each computation of the median. */
const MEDIAN_REPLIES = 8;
/**
 * An unused replica's average is halved after this long, and this many medians, without a reply.
 */
const AGEING = { ms: 500, medians: 8 };
/**
 * The hedge delay falls slowly, and takes about this long to halve. The replies of one message are
 * delayed together, so an average reflects little more than the last message.
 */
const FALL_MS = 250;
/** With fewer nodes, no majority shows which of them is slow. */
const MAJORITY_NODES = 3;
const INSERTION_SORT_MAX = 16;

/**
 * The time after which the replicas of one data centre are late with one kind of request. It follows
 * the median of their averages, so one slow node cannot raise it.
 */
export class HedgeDelay {
  /** One for each node of the data centre. */
  readonly replicas: ReplicaReplyTimes[] = [];
  readonly #minMs: number;
  #ms: number = LIMITS.silentReplicaMs;
  #measured = 0;
  #replies = 0;
  #mediansSinceAgeing = 0;
  #agedAtMs = 0;
  #computedAtMs = -Infinity;

  constructor(minMs: number) {
    this.#minMs = minMs;
  }

  get ms(): number {
    return this.#ms;
  }

  /**
   * Notes that one replica's average has changed. The delay is computed again only after as many
   * replies as there are averages, so the sorting costs O(log n) per reply.
   */
  update(isFirst: boolean, nowMs: number): void {
    this.#replies += 1;
    const isUrgent = isFirst && this.#measured > 0 && this.#measured < MAJORITY_NODES;
    if (!isUrgent && this.#replies < Math.max(MEDIAN_REPLIES, this.#measured)) return;
    this.#mediansSinceAgeing += 1;
    if (this.#mediansSinceAgeing >= AGEING.medians && nowMs - this.#agedAtMs >= AGEING.ms) {
      for (const replica of this.replicas) replica.age();
      this.#mediansSinceAgeing = 0;
      this.#agedAtMs = nowMs;
    }
    const averages: number[] = [];
    for (const { averageMs } of this.replicas)
      if (averageMs !== undefined) averages.push(averageMs);
    sortNumbers(averages);
    this.#replies = 0;
    this.#measured = averages.length;
    const fallenMs = this.#ms / (1 + (nowMs - this.#computedAtMs) / FALL_MS);
    this.#computedAtMs = nowMs;
    this.#ms = Math.max(
      this.#minMs,
      fallenMs,
      LIMITS.lateReplicaFactor * this.#typicalMs(averages),
    );
  }

  #typicalMs(averages: readonly number[]): number {
    if (this.replicas.length < MAJORITY_NODES) return averages.at(-1) ?? 0;
    // The only replica in use may be the slow one. The first hedge measures a second.
    return averages.length < 2 ? 0 : averages[(averages.length - 1) >> 1]!;
  }
}

/** `Array.sort` has a fixed cost that would dominate in a small cluster. */
function sortNumbers(numbers: number[]): void {
  if (numbers.length > INSERTION_SORT_MAX) numbers.sort((a, b) => a - b);
  else
    for (let i = 1; i < numbers.length; i++) {
      const next = numbers[i]!;
      let at = i;
      for (; at > 0 && numbers[at - 1]! > next; at--) numbers[at] = numbers[at - 1]!;
      numbers[at] = next;
    }
}

/** One replica's replies to one kind of request, and whether it is late. Times are monotonic. */
export class ReplicaReplyTimes {
  readonly delay: HedgeDelay;
  averageMs: number | undefined = undefined;
  /** Requests without a reply. */
  pending = 0;
  #fastestMs = Infinity;
  #hasReplied = false;
  #lateSinceMs = 0;
  #lateUntilMs = -Infinity;
  #trialAtMs = 0;
  #trialGapMs = 0;

  constructor(delay: HedgeDelay) {
    this.delay = delay;
  }

  /** Returns how long the replica has been late; undefined if it is not. */
  lateForMs(nowMs: number): number | undefined {
    return nowMs < this.#lateUntilMs ? nowMs - this.#lateSinceMs : undefined;
  }

  /** Marks the replica as late, until it replies in time or nothing confirms the mark for a while. */
  markLate(nowMs: number): void {
    if (nowMs >= this.#lateUntilMs) {
      this.#lateSinceMs = nowMs;
      this.#trialGapMs = LIMITS.trialMinMs;
      this.#trialAtMs = nowMs + LIMITS.trialMinMs;
    }
    this.#lateUntilMs = nowMs + LIMITS.lateMemoryMs;
  }

  /**
   * Records a reply. A slow one does not mark the replica, because this node may have been the one
   * that stalled. `allowedMs` is the time that a reply of its size may take in any case.
   */
  record(tookMs: number, nowMs: number, allowedMs: number): void {
    const { averageMs, delay } = this;
    if (tookMs <= Math.max(delay.ms, allowedMs)) this.#lateUntilMs = -Infinity;
    else if (nowMs < this.#lateUntilMs) this.markLate(nowMs);
    // One pause must not outweigh many replies.
    const cappedMs = Math.min(tookMs, 2 * Math.max(delay.ms, averageMs ?? tookMs));
    this.averageMs =
      averageMs === undefined ? tookMs : averageMs + REPLY_WEIGHT * (cappedMs - averageMs);
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    this.#hasReplied = true;
    delay.update(averageMs === undefined, nowMs);
  }

  /**
   * Halves the average of a replica that is not in use, down to its fastest reply. Otherwise the
   * averages from a past overload would excuse the replica that is in use.
   */
  age(): void {
    if (!this.#hasReplied && this.averageMs !== undefined)
      this.averageMs = Math.max(this.#fastestMs, this.averageMs / 2);
    this.#hasReplied = false;
  }

  /** Returns whether a late replica is due for a trial read, which the caller must then send. */
  takeTrial(nowMs: number): boolean {
    if (nowMs >= this.#lateUntilMs || nowMs < this.#trialAtMs || this.pending > 0) return false;
    this.#trialGapMs = Math.min(LIMITS.trialMaxMs, 2 * this.#trialGapMs);
    this.#trialAtMs = nowMs + this.#trialGapMs;
    this.markLate(nowMs);
    return true;
  }
}
