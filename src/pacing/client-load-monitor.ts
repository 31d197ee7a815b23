import { LIMITS } from '../core/limits.js';
import { BUDGET } from '../core/pace-limits.js';
import type { ClientLoad } from '../core/repair/repair-messages.js';
import { settingOf } from '../core/settings.js';
import type { Clock } from '../env/clock.js';
import type { TaskGroup } from '../env/task-group.js';
import type { MeasuredEnv } from '../measures/thread-sampler.js';
import { nextBudgetState, type BudgetState, type Sample } from './budget-loop.js';
import type { Budget } from './work-scheduler.js';

export interface ClientLoadMonitorParts extends Pick<MeasuredEnv, 'probe'> {
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly tasks: TaskGroup;
  readonly totals: () => Totals;
  /** Returns the clients' delays since its last call. From now on, one above `slowMs` is slow. */
  readonly delays: (slowMs: number) => Pick<Sample, 'typicalMs' | 'count' | 'slow'>;
  /** Whether a plan runs. Its work on other nodes delays this node's clients too. */
  readonly hasPlan: () => boolean;
  readonly settings: () => Parameters<typeof settingOf>[0];
}

/** Since startup: requests, those without feeds' reads, and the time of the thread and of the work. */
type Totals = Readonly<Record<'atMs' | 'served' | 'withoutFeeds' | 'busyMs' | 'workMs', number>>;

/** Feeds react to the utilisation that they cause. Unaveraged, that would oscillate. */
const AVERAGE_MS = 2_000;

/** Samples a node's load and its clients' delays, and keeps the budget that follows from them. */
export class ClientLoadMonitor {
  readonly #parts: ClientLoadMonitorParts;
  readonly #onCore: () => number | undefined;
  #last: Totals;
  #state: BudgetState = { baselines: {}, quietMs: 0, learntAtMs: -Infinity };
  #hasOnlyFeeds = true;
  #utilisation = 1;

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
    return this.#state.budget;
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

  #sample(): void {
    const last = this.#last;
    const now = this.#parts.totals();
    const spanMs = now.atMs - last.atMs;
    const perMs = (name: keyof Totals): number => (now[name] - last[name]) / spanMs;
    this.#last = now;
    this.#utilisation += (perMs('busyMs') - this.#utilisation) * Math.min(1, spanMs / AVERAGE_MS);
    this.#hasOnlyFeeds = 1000 * perMs('withoutFeeds') < LIMITS.clientRequests;
    if (1000 * perMs('served') < LIMITS.clientRequests) {
      this.#state = { ...this.#state, budget: undefined };
      return;
    }
    const targetMs = this.targetMs();
    this.#state = nextBudgetState(this.#state, {
      spanMs,
      atMs: now.atMs,
      wallMs: this.#parts.clock.wallMs(),
      servedShare: perMs('served') * LIMITS.clientRequestMs,
      busyShare: perMs('busyMs'),
      workShare: perMs('workMs'),
      onCore: Math.min(1, this.#onCore() ?? 1) || 1,
      hasPlan: this.#parts.hasPlan(),
      targetMs,
      favour: settingOf(this.#parts.settings(), 'favour'),
      ...this.#parts.delays(targetMs * BUDGET.allowed.tail),
    });
  }
}

/** About the processor time that one operation takes on all its nodes. */
const OPERATION_CPU_MS = 4;

/** The clients' delays: for the thread, in whole operations, for the disk, and for a core. */
export function clientDelays({
  meter,
  sampler,
  probe,
}: Pick<MeasuredEnv, 'meter' | 'sampler' | 'probe'>): ClientLoadMonitorParts['delays'] {
  const { lifetime } = meter;
  // An operation's time lacks its wait for the thread, and a replica sees no whole operations.
  sampler.onDelay((delayMs) => meter.waited(delayMs));
  const thread = (): number => sampler.recentDelayMs();
  const operation = recentMean(() => [lifetime.operationMs, lifetime.operations]);
  const sync = recentMean(() => [lifetime.syncMs, lifetime.syncs]);
  const core = recentMean(() => {
    const { waitMs = 0, cpuMs = 0 } = probe?.thread() ?? {};
    return [waitMs, cpuMs / OPERATION_CPU_MS];
  });
  return (slowMs) => ({
    typicalMs: { thread: thread(), operation: operation(), sync: sync(), core: core() },
    ...meter.takeTail(slowMs),
  });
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
