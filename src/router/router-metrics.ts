import type { Dispatcher } from '../client/operations/dispatcher.js';
import type { ErrorCode } from '../core/errors.js';
import { isTraffic } from '../core/latency/failures.js';
import { isWrite, type ClientRequest } from '../core/operations.js';
import type { RouterReport } from '../core/views/router-views.js';
import type { Clock } from '../env/clock.js';
import type { Counter, Metrics, Observer } from '../env/metrics.js';
import { OperationStats } from '../measures/operation-stats.js';
import { Rate } from '../stdx/rate.js';

/** A router's operations over the last 5 seconds. */
export type RouterRates = Pick<
  RouterReport,
  'reads' | 'writes' | 'cacheHitsPerSecond' | 'cacheMissesPerSecond'
>;

const WINDOW = { windowMs: 5_000, slots: 10 };

type Outcome = 'ok' | ErrorCode;

interface KindMetrics {
  readonly duration: Observer;
  readonly outcomes: Map<Outcome, Counter>;
}

/** The metrics of a router's operations. Each counter is created once and reused. */
export class RouterMetrics {
  readonly #metrics: Metrics;
  readonly #kinds = new Map<ClientRequest['kind'], KindMetrics>();
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher;
  readonly #reads: OperationStats;
  readonly #writes: OperationStats;
  readonly #hits: Rate;
  readonly #misses: Rate;
  #counted = { cacheHits: 0, cacheMisses: 0 };

  constructor(metrics: Metrics, dispatcher: Dispatcher) {
    const { clock } = dispatcher.context;
    this.#metrics = metrics;
    this.#clock = clock;
    this.#dispatcher = dispatcher;
    this.#reads = new OperationStats(clock);
    this.#writes = new OperationStats(clock);
    this.#hits = new Rate(clock.monotonicMs(), WINDOW);
    this.#misses = new Rate(clock.monotonicMs(), WINDOW);
    metrics.counterFrom(
      {
        name: 'kv_router_hedges_total',
        help: 'Operations that a router also sent to a second node, because the first had stalled.',
      },
      () => dispatcher.stats().hedges,
    );
    metrics.counterFrom(
      { name: 'kv_router_cache_hits_total', help: 'Reads that a router answered from its cache.' },
      () => dispatcher.stats().cacheHits,
    );
    metrics.counterFrom(
      {
        name: 'kv_router_cache_misses_total',
        help: 'Reads that accepted a cached copy, but that a router sent to a node.',
      },
      () => dispatcher.stats().cacheMisses,
    );
    metrics.counterFrom(
      {
        name: 'kv_router_rack_read_bytes_total',
        help: 'Bytes of values that a router with --rack read from nodes in its rack.',
      },
      () => dispatcher.stats().rackReadBytes ?? 0,
    );
    metrics.counterFrom(
      {
        name: 'kv_router_cross_rack_read_bytes_total',
        help: 'Bytes of values that a router with --rack read from nodes in other racks.',
      },
      () => dispatcher.stats().crossRackReadBytes ?? 0,
    );
    metrics.counterFrom(
      {
        name: 'kv_router_cross_rack_write_bytes_total',
        help: 'Bytes of keys and values that a router with --rack wrote to nodes in other racks.',
      },
      () => dispatcher.stats().crossRackWriteBytes ?? 0,
    );
  }

  /** Records a finished operation. */
  ended(request: ClientRequest, outcome: Outcome, beganMs: number): void {
    const { kind } = request;
    const nowMs = this.#clock.monotonicMs();
    const tookMs = nowMs - beganMs;
    const { duration, outcomes } = this.#kinds.get(kind) ?? this.#addKind(kind);
    if (isTraffic(outcome)) {
      (isWrite(request) ? this.#writes : this.#reads).record(nowMs, tookMs);
      duration.observe(tookMs / 1000);
    }
    const counter = outcomes.getOrInsertComputed(outcome, () =>
      this.#metrics.counter({
        name: 'kv_router_operations_total',
        help: 'Client operations that a router answered.',
        labels: { kind, outcome },
      }),
    );
    counter.inc();
  }

  /** Call it about once a second, because the cache's counters are read only then. */
  rates(): RouterRates {
    const nowMs = this.#clock.monotonicMs();
    const stats = this.#dispatcher.stats();
    this.#hits.add(nowMs, stats.cacheHits - this.#counted.cacheHits);
    this.#misses.add(nowMs, stats.cacheMisses - this.#counted.cacheMisses);
    this.#counted = stats;
    return {
      reads: this.#reads.view(),
      writes: this.#writes.view(),
      cacheHitsPerSecond: this.#hits.perSecond(nowMs),
      cacheMissesPerSecond: this.#misses.perSecond(nowMs),
    };
  }

  #addKind(kind: ClientRequest['kind']): KindMetrics {
    const duration = this.#metrics.histogram({
      name: 'kv_router_operation_seconds',
      help: 'Time from the arrival of an operation at a router to its response, unless it was refused.',
      labels: { kind },
    });
    const added = { duration, outcomes: new Map<Outcome, Counter>() };
    this.#kinds.set(kind, added);
    return added;
  }
}
