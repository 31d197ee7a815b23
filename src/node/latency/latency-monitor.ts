import {
  LATENCY_LIMITS,
  WORK_KINDS,
  type LatencyWindow,
  type MeasuredWindow,
} from '../../core/latency/latency-views.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { AT, type SumName } from '../../measures/latency-meter.js';
import type { ContextParts } from '../services.js';
import { LatencyHistory, type HistoryParts } from './latency-history.js';
import { CHECK_MS, SlownessWatch } from './slowness.js';
import { ThreadWatch } from './thread-watch.js';

const TICK_MS = 1_000;
/** The thread is watched until this many ticks have had no request. */
const QUIET_TICKS = 2;
const WINDOWS_MAX = 4;
const STALL_SECONDS = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5];
const THREAD_STATES = {
  running: 'cpuMs',
  collecting: 'gcMs',
  waiting: 'waitMs',
  throttled: 'throttledMs',
  stolen: 'stolenMs',
  paused: 'pausedMs',
} as const;

type MonitorParts = HistoryParts &
  ContextParts<'name' | 'events' | 'metrics' | 'tasks' | 'sampler' | 'probe'>;

/** Runs a node's measurements of latency. Without requests, it only files the totals every 10 seconds. */
export class LatencyMonitor {
  readonly slowness: SlownessWatch;
  readonly #parts: MonitorParts;
  readonly #history: LatencyHistory;
  readonly #thread: ThreadWatch | undefined;
  readonly #counters: ReadonlyMap<SumName, Counter>;
  #quietTicks = 0;
  #checkedMs = 0;

  constructor(parts: MonitorParts) {
    const { probe, metrics } = parts;
    this.#parts = parts;
    this.#history = new LatencyHistory(parts);
    this.slowness = new SlownessWatch(parts);
    this.#counters = countersOf(metrics);
    const help = 'Sampled times in which the main thread answered nothing.';
    const stalls = metrics.histogram({ name: 'kv_stall_seconds', help }, STALL_SECONDS);
    this.#thread = probe && new ThreadWatch(parts, probe, stalls);
    metrics.gaugeFrom(
      { name: 'kv_latency_target_seconds', help: "The cluster's target for the p99." },
      () => this.#history.targetMs / 1000,
    );
  }

  start(): void {
    const { probe, sampler, tasks } = this.#parts;
    tasks.onStop(sampler.hold());
    const thread = this.#thread;
    if (probe === undefined || thread === undefined) return;
    tasks.onStop(probe.onCollection(thread.collected));
    tasks.onStop(() => thread.stop());
    tasks.every(TICK_MS, () => this.#tick(thread));
    this.#awaitRequest(thread);
  }

  readonly measure = (windows: readonly LatencyWindow[]): readonly MeasuredWindow[] => {
    this.#parts.sampler.catchUp();
    return windows.slice(0, WINDOWS_MAX).map((window) => this.#history.measure(window));
  };

  #awaitRequest(thread: ThreadWatch): void {
    this.#parts.meter.onRequest ??= () => {
      this.#quietTicks = 0;
      if (thread.isRunning || this.#parts.tasks.isStopping()) return;
      if (this.#history.undrainedMs > TICK_MS) this.#drain();
      thread.start();
    };
  }

  #tick(thread: ThreadWatch): void {
    const history = this.#history;
    const { periodMs } = LATENCY_LIMITS;
    thread.settle(history.undrainedMs);
    if (thread.isRunning || history.undrainedMs >= periodMs) this.#drain();
    if (++this.#quietTicks > QUIET_TICKS) thread.stop();
    this.#awaitRequest(thread);
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#checkedMs < CHECK_MS - TICK_MS / 2) return;
    if (!thread.isRunning && this.slowness.isCalm) return;
    this.#checkedMs = nowMs;
    const { figures } = history.measure({ fromAgeMs: periodMs, toAgeMs: 0 });
    this.slowness.check(figures, history.targetMs);
  }

  #drain(): void {
    const { totals } = this.#parts.meter;
    for (const [name, counter] of this.#counters)
      if (totals[AT[name]]! > 0) counter.inc(totals[AT[name]]! / 1000);
    this.#history.drain();
  }
}

function countersOf(metrics: Metrics): ReadonlyMap<SumName, Counter> {
  const counters = new Map<SumName, Counter>();
  for (const [state, sum] of Object.entries(THREAD_STATES))
    counters.set(
      sum,
      metrics.counter({
        name: 'kv_thread_seconds_total',
        help: 'Time of the main thread while the node has requests. Collecting overlaps the other states.',
        labels: { state },
      }),
    );
  for (const kind of WORK_KINDS)
    counters.set(
      kind,
      metrics.counter({
        name: 'kv_background_seconds_total',
        help: 'Time in which a step of each kind of background work was in progress.',
        labels: { kind },
      }),
    );
  return counters;
}
