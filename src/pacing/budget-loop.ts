import { BUDGET } from '../core/pace-limits.js';
import type { Budget } from './work-scheduler.js';

/** What clients wait for: the main thread, a whole operation, a sync of the disk, and a core. */
const TYPICAL_DELAYS = ['thread', 'operation', 'sync', 'core'] as const;
type TypicalDelay = (typeof TYPICAL_DELAYS)[number];
/** The value of `tail` is the part of the requests that are slow. */
type Delay = TypicalDelay | 'tail';

/** What a node with clients has measured in the last `spanMs`. Shares are of that time. */
export interface Sample {
  /** Has a value for each kind of delay that clients have met. */
  readonly typicalMs: { readonly [Name in TypicalDelay]?: number | undefined };
  /** The number of requests, and of the slow ones among them. */
  readonly count: number;
  readonly slow: number;
  readonly spanMs: number;
  readonly atMs: number;
  readonly wallMs: number;
  /** The clients' share as estimated from the number of their requests. */
  readonly servedShare: number;
  readonly busyShare: number;
  readonly workShare: number;
  readonly onCore: number;
  readonly hasPlan: boolean;
  readonly targetMs: number;
  readonly favour: keyof typeof BUDGET.favour;
}

/** Each delay's baseline, and its value in the last sample. */
type Baselines = { [Name in Delay]?: { readonly baseline: number; readonly last: number } };

export interface BudgetState {
  /** Undefined while the node has no clients. */
  readonly budget?: Budget | undefined;
  readonly baselines: Readonly<Baselines>;
  /** How long the node has been without work, and when it last learnt outside a pause. */
  readonly quietMs: number;
  readonly learntAtMs: number;
}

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
 *     clientShare = min(servedShare, busyShare - workShare)
 *     lowest      = max(min, idleMin × (1 - servedShare / idleBelow))
 *     highest     = max × (1 - clientShare)
 *     budget      = max(lowest, min(scaledBudget, highest))
 */
export function nextBudgetState(state: BudgetState, sample: Sample): BudgetState {
  const { servedShare, busyShare, workShare, onCore } = sample;
  const { min, idleMin, max, leastFactor } = BUDGET.favour[sample.favour];
  // Both estimates are too high: the count on a fast machine, and the busy time by uncharged work.
  const clientShare = Math.min(servedShare, Math.max(0, busyShare - workShare));
  // A few requests mostly wait for cold code or a core, which slower work does not cure.
  const lowest = Math.max(min, idleMin * (1 - servedShare / BUDGET.idleBelow));
  const highest = max * (1 - clientShare);
  // The first delays cover the whole time without clients.
  const excess = state.budget ? excessOf(sample, state.baselines) : 0;
  const wanted = state.budget ? scaledBudget(state.budget, excess, sample) : highest;
  const share = Math.max(lowest, Math.min(wanted, highest));
  const learnt = learn(state, sample);
  const isPaused = shouldPause(learnt, sample);
  const budget = { share, leastFactor, clientShare, onCore, isPaused, isLate: excess > 0 };
  return { ...learnt, budget };
}

/**
 * Lowers the budget while clients are late, and raises it otherwise, by this factor.
 *
 *     late:            1 / (1 + min(excess, maxExcess)), so at least 2/3 at first, and then 1/4
 *     in time:         1 - excess, which is at most 2
 *     in time, unused: 1 + spanMs / sampleMs, which is 2 for a regular sample
 */
function scaledBudget({ share, isLate, isPaused }: Budget, excess: number, sample: Sample): number {
  // A pause says nothing about the delays that the work causes.
  if (isPaused) return share;
  const { first, repeated } = BUDGET.maxExcess;
  if (excess > 0) return share / (1 + Math.min(excess, isLate ? repeated : first));
  const isUnused = sample.workShare < BUDGET.favour[sample.favour].min * BUDGET.unusedBelow;
  return share * (1 + (isUnused ? sample.spanMs / BUDGET.sampleMs : -excess));
}

/** The highest `delay / limit - 1` of any delay: 0 at the limit, and 1 at twice the limit. */
function excessOf(sample: Sample, baselines: Baselines): number {
  const { typicalMs, count, slow } = sample;
  const expected = count * limitOf('tail', sample, baselines);
  const minSlow = slow > expected ? MIN_SLOW_REQUESTS.late : MIN_SLOW_REQUESTS.inTime;
  const tail = (slow - expected) / Math.max(minSlow, expected);
  const typical = TYPICAL_DELAYS.map(
    (name) => (typicalMs[name] ?? 0) / limitOf(name, sample, baselines) - 1,
  );
  return Math.max(tail, ...typical);
}

/** A delay may always exceed its baseline somewhat, so the work is not blamed for a slow disk. */
function limitOf(name: Delay, { targetMs }: Sample, baselines: Baselines): number {
  const allowed = name === 'tail' ? BUDGET.allowed.slow : targetMs * BUDGET.allowed.typical;
  return Math.max(allowed, (baselines[name]?.baseline ?? 0) * BUDGET.baseline.factor);
}

/** Learns the baselines, but only while the node is without work. */
function learn(state: BudgetState, sample: Sample): BudgetState {
  const wasPaused = state.budget?.isPaused === true;
  const { maxWork } = wasPaused ? BUDGET.pause : BUDGET.baseline;
  const isQuiet = sample.workShare < maxWork && (wasPaused || !sample.hasPlan);
  const quietMs = isQuiet ? state.quietMs + sample.spanMs : 0;
  if (state.budget === undefined) return { ...state, quietMs };
  const learns = quietMs >= LEARNING.quietSamples * BUDGET.sampleMs;
  const weight = Math.min(LEARNING.maxWeight, wasPaused ? 1 : sample.spanMs / BUDGET.baseline.ms);
  const baselines = movedBaselines(state.baselines, sample, learns ? weight : 0);
  const learntAtMs = learns && !wasPaused ? sample.atMs : state.learntAtMs;
  return { ...state, baselines, quietMs, learntAtMs };
}

/** baseline = baseline + weight × (delay - baseline) */
function movedBaselines(baselines: Baselines, sample: Sample, weight: number): Baselines {
  const moved = { ...baselines };
  for (const name of ['tail', ...TYPICAL_DELAYS] as const) {
    const value = name === 'tail' ? sample.slow / (sample.count || 1) : sample.typicalMs[name];
    if (value === undefined) continue;
    const { baseline = 0, last = 0 } = baselines[name] ?? {};
    // A value that lasts for two samples is no outlier.
    const max = Math.max(LEARNING.maxOutlier * limitOf(name, sample, baselines), last);
    moved[name] = { baseline: baseline + weight * (Math.min(value, max) - baseline), last: value };
  }
  return moved;
}

/**
 * A node that misses its target and is never without work pauses it briefly. The pauses follow the
 * wall clock, so that no node learns the delays that another one's work causes.
 */
function shouldPause({ budget, learntAtMs }: BudgetState, sample: Sample): boolean {
  const { everyMs, forMs } = BUDGET.pause;
  const isDue = sample.atMs - learntAtMs >= everyMs && sample.wallMs % everyMs < forMs;
  const missesTarget = excessOf(sample, {}) > 0;
  return isDue && (budget?.isPaused === true || missesTarget);
}
