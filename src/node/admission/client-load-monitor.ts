import { LIMITS } from '../../core/limits.js';
import { BUDGET } from '../../core/pace-limits.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { ProcessFacts } from '../../env/process-facts.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { Budget } from '../../env/work-scheduler.js';

export interface ClientLoadMonitorParts extends Pick<NodeEnv, 'probe'> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly tasks: TaskGroup;
  readonly facts: Pick<ProcessFacts, 'loopBusyMs'>;
  /** Requests that this node has served since startup, and an estimate of those without feeds' reads. */
  readonly served: () => number;
  readonly servedWithoutFeeds: () => number;
  /** The time that background work has taken since startup. */
  readonly backgroundMs: () => number;
  /** Each returns one kind of delay that clients have met since its last call, if they met any. */
  readonly delaysMs: readonly (() => number | undefined)[];
  readonly favour: () => keyof typeof BUDGET.favour;
}

type Totals = Readonly<Record<'atMs' | 'served' | 'withoutFeeds' | 'busyMs' | 'workMs', number>>;

/** Feeds react to the utilisation that they cause. Unaveraged, that would oscillate. */
const AVERAGE_MS = 2_000;

/**
 * Measures what a node's clients suffer, and sets the budget of background work from it.
 *
 * Each delay is compared with its usual value, which is learnt only while the work takes no more
 * than the lowest budget. So the work is not blamed for a slow disk or for a rise in load.
 */
export class ClientLoadMonitor {
  readonly #parts: ClientLoadMonitorParts;
  readonly #usualMs: number[] = [];
  readonly #onCore: () => number | undefined;
  #last: Totals;
  #budget: Budget | undefined;
  #hasOnlyFeeds = true;
  #utilisation = 1;

  constructor(parts: ClientLoadMonitorParts) {
    this.#parts = parts;
    this.#onCore = recentMean(() => [parts.probe?.thread().cpuMs ?? 0, parts.facts.loopBusyMs()]);
    this.#last = this.#totals();
  }

  /** Samples also while no work asks, to learn the usual delays. */
  start(): void {
    this.#parts.tasks.every(LIMITS.clientQuietMs, () => void this.budget());
  }

  /** Returns undefined while the node has no clients. */
  budget(): Budget | undefined {
    if (this.#parts.clock.monotonicMs() - this.#last.atMs >= BUDGET.sampleMs) this.#sample();
    return this.#budget;
  }

  /** The event loop's busy share, or undefined if the only clients are consumers of feeds. */
  utilisationBesideFeeds(): number | undefined {
    return this.budget() === undefined || this.#hasOnlyFeeds ? undefined : this.#utilisation;
  }

  load(): ClientLoad {
    const budget = this.budget();
    if (budget === undefined) return { state: 'none', pressure: 0 };
    const { from, to } = LIMITS.clientBusyShare;
    const level = Math.min(1, Math.max(0, (budget.clientShare - from) / (to - from)));
    return { state: budget.isLate === true ? 'late' : 'served', pressure: level * level };
  }

  #sample(): void {
    const [last, now] = [this.#last, this.#totals()];
    const spanMs = now.atMs - last.atMs;
    const perMs = (name: keyof Totals): number => (now[name] - last[name]) / spanMs;
    this.#last = now;
    this.#utilisation += (perMs('busyMs') - this.#utilisation) * Math.min(1, spanMs / AVERAGE_MS);
    this.#hasOnlyFeeds = 1000 * perMs('withoutFeeds') < LIMITS.clientRequests;
    if (1000 * perMs('served') < LIMITS.clientRequests) {
      this.#budget = undefined;
      return;
    }
    const delaysMs = this.#parts.delaysMs.map((read) => read());
    const { min, max, leastFactor } = BUDGET.favour[this.#parts.favour()];
    const before = this.#budget?.share ?? min;
    const workShare = perMs('workMs');
    const isUsual = before <= min || workShare < min / 2;
    const weight = isUsual ? Math.min(1 / 2, spanMs / BUDGET.usualMs) : 0;
    // The first delays cover the whole time without clients.
    const isLate = this.#budget !== undefined && this.#judge(delaysMs, weight);
    // Both overestimate: the first on a fast machine, and the second by work that nobody charged.
    const clientShare = Math.min(
      perMs('served') * LIMITS.clientRequestMs,
      Math.max(0, perMs('busyMs') - workShare),
    );
    // An unused budget shrinks, because nothing has shown that clients can bear it.
    const isUnused = spanMs > 4 * BUDGET.sampleMs || workShare < before / 8;
    const wanted = isLate || isUnused ? before / 2 : before + BUDGET.rise;
    const share = Math.max(min, Math.min(wanted, max * (1 - clientShare)));
    const onCore = Math.min(1, this.#onCore() ?? 1) || 1;
    this.#budget = { share, leastFactor, clientShare, onCore, isLate };
  }

  /** Returns whether any delay is unusually long, and moves the usual ones towards them by `weight`. */
  #judge(delaysMs: readonly (number | undefined)[], weight: number): boolean {
    let isLate = false;
    for (const [at, delayMs] of delaysMs.entries()) {
      if (delayMs === undefined) continue;
      const usualMs = this.#usualMs[at] ?? delayMs;
      const limitMs = Math.max(usualMs * BUDGET.late.factor, usualMs + BUDGET.late.ms);
      isLate ||= delayMs > limitMs;
      // Neither one stall nor a slow start must pass for usual.
      const gapMs = Math.min(delayMs, 2 * limitMs) - usualMs;
      this.#usualMs[at] = usualMs + gapMs * (usualMs > 2 * delayMs ? 1 / 2 : weight);
    }
    return isLate;
  }

  #totals(): Totals {
    const { clock, facts, served, servedWithoutFeeds, backgroundMs } = this.#parts;
    return {
      atMs: clock.monotonicMs(),
      served: served(),
      withoutFeeds: servedWithoutFeeds(),
      busyMs: facts.loopBusyMs(),
      workMs: backgroundMs(),
    };
  }
}

/** About the processor time that one operation takes on all its nodes. */
const OPERATION_CPU_MS = 4;

/** The clients' delays: for the thread, in whole operations, for the disk, and for a core. */
export function clientDelays({
  meter: { lifetime },
  sampler,
  probe,
}: Pick<NodeEnv, 'meter' | 'sampler' | 'probe'>): ClientLoadMonitorParts['delaysMs'] {
  return [
    () => sampler.recentDelayMs(),
    recentMean(() => [lifetime.operationMs, lifetime.operations]),
    recentMean(() => [lifetime.syncMs, lifetime.syncs]),
    recentMean(() => {
      const { waitMs = 0, cpuMs = 0 } = probe?.thread() ?? {};
      return [waitMs, cpuMs / OPERATION_CPU_MS];
    }),
  ];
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
