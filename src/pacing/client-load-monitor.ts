import { LIMITS } from '../core/limits.js';
import type { ClientLoad } from '../core/repair/repair-messages.js';
import { settingOf } from '../core/settings.js';
import type { Clock } from '../env/clock.js';
import type { NodeEnv } from '../env/env.js';
import type { TaskGroup } from '../env/task-group.js';
import { BUDGET } from './pace-limits.js';
import type { Budget } from './work-scheduler.js';

export interface ClientLoadMonitorParts extends Pick<NodeEnv, 'probe'> {
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly tasks: TaskGroup;
  readonly totals: () => Totals;
  /** Returns the clients' delays since its last call. From now on, one above `slowMs` is slow. */
  readonly delays: (slowMs: number) => Delays;
  /** Whether a plan runs. Its work on other nodes delays this node's clients too. */
  readonly hasPlan: () => boolean;
  readonly settings: () => Parameters<typeof settingOf>[0];
}

/** `typicalMs` has a value for each kind of delay that clients have met. */
type Delays = Readonly<{ typicalMs: readonly (number | undefined)[]; count: number; slow: number }>;

/** Since startup: requests, those without feeds' reads, and the time of the thread and of the work. */
type Totals = Readonly<Record<'atMs' | 'served' | 'withoutFeeds' | 'busyMs' | 'workMs', number>>;

/** `isUnused`: the work took almost none of its budget. */
type Sample = Readonly<{ excess: number; isUnused: boolean; spanMs: number }>;

/** Feeds react to the utilisation that they cause. Unaveraged, that would oscillate. */
const AVERAGE_MS = 2_000;
/** How samples become baselines. */
const LEARNING = {
  /** The first sample after work still shows its delays, so learning starts with the second. */
  quietSamples: 2,
  /** The weight of one sample at most. A pause has few samples, so each of them has this weight. */
  maxWeight: 1 / 2,
  /** One stall must not become the baseline, so it counts as at most this many times the limit. */
  maxOutlier: 4,
} as const;
/** A few requests say little about the tail, so its excess is divided by at least this many. */
const MIN_SLOW_REQUESTS = { late: 2, inTime: 1 } as const;

/**
 * Gives background work all the time that the latency target allows.
 *
 * The budget starts at its highest, and follows the delay that is nearest to its limit. A limit is
 * a part of the target, or somewhat more than the delay's baseline, which is learnt only without
 * work. So the work is not blamed for a slow disk or a rise in load.
 *
 * A node that misses its target and is never without work pauses it briefly. The pauses follow the
 * wall clock, so that no node learns the delays that another one's work causes.
 */
export class ClientLoadMonitor {
  readonly #parts: ClientLoadMonitorParts;
  /** The first is the part of the requests that are slow. Those of the typical delays follow. */
  readonly #baselines: number[] = [];
  /** The values of the last sample, in the same order. */
  readonly #previous: number[] = [];
  readonly #onCore: () => number | undefined;
  #last: Totals;
  #budget: Budget | undefined;
  #hasOnlyFeeds = true;
  #utilisation = 1;
  /** How long the node has been without work, and when it last learnt outside a pause. */
  #quietMs = 0;
  #learntAtMs = -Infinity;

  constructor(parts: ClientLoadMonitorParts) {
    this.#parts = parts;
    this.#onCore = recentMean(() => [parts.probe?.thread().cpuMs ?? 0, parts.totals().busyMs]);
    this.#last = parts.totals();
  }

  /** Samples also while no work asks, to learn the baselines. */
  start(): void {
    this.#parts.tasks.every(LIMITS.clientQuietMs, () => void this.budget());
  }

  /** Returns undefined while the node has no clients. */
  budget(): Budget | undefined {
    if (this.#parts.clock.monotonicMs() - this.#last.atMs >= BUDGET.sampleMs) this.#sample();
    return this.#budget;
  }

  targetMs(): number {
    const { tolerance } = BUDGET.favour[settingOf(this.#parts.settings(), 'favour')];
    return tolerance * settingOf(this.#parts.settings(), 'latency-target');
  }

  /** The event loop's busy share, or undefined if the only clients are consumers of feeds. */
  utilisationBesideFeeds(): number | undefined {
    return this.budget() === undefined || this.#hasOnlyFeeds ? undefined : this.#utilisation;
  }

  load(): ClientLoad {
    const budget = this.budget();
    if (budget === undefined) return { state: 'none', pressure: 0 };
    const { from, to } = LIMITS.clientBusyShare;
    // pressure = ((clientShare - from) / (to - from))², from 0 to 1
    const level = Math.min(1, Math.max(0, (budget.clientShare - from) / (to - from)));
    return { state: budget.isLate === true ? 'late' : 'served', pressure: level * level };
  }

  /**
   * Sets the budget from the time since the last sample.
   *
   *     clientShare = min(servedShare, busy share - workShare)
   *     lowest      = max(min, idleMin × (1 - servedShare / idleBelow))
   *     highest     = max × (1 - clientShare)
   *     budget      = max(lowest, min(wanted, highest))
   */
  #sample(): void {
    const last = this.#last;
    const now = this.#parts.totals();
    const spanMs = now.atMs - last.atMs;
    const perMs = (name: keyof Totals): number => (now[name] - last[name]) / spanMs;
    this.#last = now;
    this.#utilisation += (perMs('busyMs') - this.#utilisation) * Math.min(1, spanMs / AVERAGE_MS);
    this.#hasOnlyFeeds = 1000 * perMs('withoutFeeds') < LIMITS.clientRequests;
    if (1000 * perMs('served') < LIMITS.clientRequests) {
      this.#budget = undefined;
      return;
    }
    const delays = this.#parts.delays(this.targetMs() * BUDGET.allowed.tail);
    const bounds = BUDGET.favour[settingOf(this.#parts.settings(), 'favour')];
    const { max, leastFactor } = bounds;
    const before = this.#budget?.share ?? max;
    const workShare = perMs('workMs');
    // Both estimates are too high: the count on a fast machine, and the busy time by uncharged work.
    const servedShare = perMs('served') * LIMITS.clientRequestMs;
    const clientShare = Math.min(servedShare, Math.max(0, perMs('busyMs') - workShare));
    // A few requests mostly wait for cold code or a core, which slower work does not cure.
    const lowest = Math.max(bounds.min, bounds.idleMin * (1 - servedShare / BUDGET.idleBelow));
    const highest = max * (1 - clientShare);
    const isUnused = workShare < bounds.min * BUDGET.unusedBelow;
    const wasPaused = this.#budget?.isPaused === true;
    const weight = this.#weightOf(workShare, spanMs);
    // The first delays cover the whole time without clients.
    const excess = this.#budget === undefined ? 0 : this.#excessOf(delays, weight);
    const wanted = this.#wanted(before, { excess, isUnused, spanMs });
    // A pause says nothing about the delays that the work causes.
    const share = Math.max(lowest, Math.min(wasPaused ? before : wanted, highest));
    const onCore = Math.min(1, this.#onCore() ?? 1) || 1;
    const isPaused = this.#mayPause() && (wasPaused || this.#missesTarget(delays));
    this.#budget = { share, leastFactor, clientShare, onCore, isPaused, isLate: excess > 0 };
  }

  /**
   * Returns the budget that a sample asks for: the one before, multiplied by this factor.
   *
   *     late:            1 / (1 + min(excess, maxExcess))
   *     in time:         1 - excess, which is at most 2
   *     in time, unused: 1 + spanMs / sampleMs, which is 2 for a regular sample
   */
  #wanted(before: number, { excess, isUnused, spanMs }: Sample): number {
    const { first, repeated } = BUDGET.maxExcess;
    const maxExcess = this.#budget?.isLate === true ? repeated : first;
    if (excess > 0) return before / (1 + Math.min(excess, maxExcess));
    return before * (1 + (isUnused ? spanMs / BUDGET.sampleMs : -excess));
  }

  /** Returns the weight of a sample in the baselines, which is 0 unless the node is without work. */
  #weightOf(workShare: number, spanMs: number): number {
    const wasPaused = this.#budget?.isPaused === true;
    const { maxWork } = wasPaused ? BUDGET.pause : BUDGET.baseline;
    const isQuiet = workShare < maxWork && (wasPaused || !this.#parts.hasPlan());
    this.#quietMs = isQuiet ? this.#quietMs + spanMs : 0;
    if (this.#quietMs < LEARNING.quietSamples * BUDGET.sampleMs || this.#budget === undefined)
      return 0;
    if (wasPaused) return LEARNING.maxWeight;
    this.#learntAtMs = this.#last.atMs;
    return Math.min(LEARNING.maxWeight, spanMs / BUDGET.baseline.ms);
  }

  #mayPause(): boolean {
    const { everyMs, forMs } = BUDGET.pause;
    const isStale = this.#last.atMs - this.#learntAtMs >= everyMs;
    return isStale && this.#parts.clock.wallMs() % everyMs < forMs;
  }

  /** Within the target, the baselines do not matter. */
  #missesTarget({ typicalMs, count, slow }: Delays): boolean {
    const { allowed } = BUDGET;
    const allowedMs = this.targetMs() * allowed.typical;
    return slow > count * allowed.slow || typicalMs.some((ms = 0) => ms > allowedMs);
  }

  /**
   * Returns the highest excess of any delay, and moves each baseline towards the sample by `weight`.
   * An excess is -1 without any delay, 0 at the limit, and 1 at twice the limit.
   *
   *     limit    = max(allowed, factor × baseline)
   *     excess   = delay / limit - 1
   *     baseline = baseline + weight × (delay - baseline)
   *
   * For the tail, the delay is the number of slow requests.
   */
  #excessOf({ typicalMs, count, slow }: Delays, weight: number): number {
    const limitOf = (at: number, value: number, allowed: number): number => {
      const baseline = this.#baselines[at] ?? 0;
      const limit = Math.max(allowed, baseline * BUDGET.baseline.factor);
      // A value that lasts for two samples is no outlier.
      const highest = Math.max(LEARNING.maxOutlier * limit, this.#previous[at] ?? 0);
      if (weight > 0)
        this.#baselines[at] = baseline + weight * (Math.min(value, highest) - baseline);
      this.#previous[at] = value;
      return limit;
    };
    const expected = count * limitOf(0, slow / (count || 1), BUDGET.allowed.slow);
    const minSlow = slow > expected ? MIN_SLOW_REQUESTS.late : MIN_SLOW_REQUESTS.inTime;
    let excess = (slow - expected) / Math.max(minSlow, expected);
    const allowedMs = this.targetMs() * BUDGET.allowed.typical;
    for (const [at, ms] of typicalMs.entries())
      if (ms !== undefined) excess = Math.max(excess, ms / limitOf(at + 1, ms, allowedMs) - 1);
    return excess;
  }
}

/** About the processor time that one operation takes on all its nodes. */
const OPERATION_CPU_MS = 4;

/** The clients' delays: for the thread, in whole operations, for the disk, and for a core. */
export function clientDelays({
  meter,
  sampler,
  probe,
}: Pick<NodeEnv, 'meter' | 'sampler' | 'probe'>): ClientLoadMonitorParts['delays'] {
  const { lifetime } = meter;
  // An operation's time lacks its wait for the thread, and a replica sees no whole operations.
  sampler.onDelay((delayMs) => meter.waited(delayMs));
  const typical = [
    () => sampler.recentDelayMs(),
    recentMean(() => [lifetime.operationMs, lifetime.operations]),
    recentMean(() => [lifetime.syncMs, lifetime.syncs]),
    recentMean(() => {
      const { waitMs = 0, cpuMs = 0 } = probe?.thread() ?? {};
      return [waitMs, cpuMs / OPERATION_CPU_MS];
    }),
  ];
  return (slowMs) => ({ typicalMs: typical.map((read) => read()), ...meter.takeTail(slowMs) });
}

/** Turns running totals into the mean since the last call. */
function recentMean(totals: () => readonly [sum: number, count: number]): () => number | undefined {
  let last = totals();
  return () => {
    const [sum, count] = last;
    last = totals();
    return last[1] > count ? (last[0] - sum) / (last[1] - count) : undefined;
  };
}
