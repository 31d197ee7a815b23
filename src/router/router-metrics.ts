import type { Dispatcher } from '../client/dispatcher.js';
import type { ErrorCode } from '../core/errors.js';
import type { ClientRequest } from '../core/operations.js';
import type { Counter, Metrics, Observer } from '../env/metrics.js';

type Outcome = 'ok' | ErrorCode;

interface KindMetrics {
  readonly duration: Observer;
  readonly outcomes: Map<Outcome, Counter>;
}

/** The metrics of a router's operations. Each counter is created once and reused. */
export class RouterMetrics {
  readonly #metrics: Metrics;
  readonly #kinds = new Map<ClientRequest['kind'], KindMetrics>();

  constructor(metrics: Metrics, dispatcher: Dispatcher) {
    this.#metrics = metrics;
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
  }

  /** Records a finished operation. */
  ended(kind: ClientRequest['kind'], outcome: Outcome, tookMs: number): void {
    const { duration, outcomes } = this.#kinds.get(kind) ?? this.#addKind(kind);
    duration.observe(tookMs / 1000);
    let counter = outcomes.get(outcome);
    if (counter === undefined) {
      counter = this.#metrics.counter({
        name: 'kv_router_operations_total',
        help: 'Client operations that a router answered.',
        labels: { kind, outcome },
      });
      outcomes.set(outcome, counter);
    }
    counter.inc();
  }

  #addKind(kind: ClientRequest['kind']): KindMetrics {
    const duration = this.#metrics.histogram({
      name: 'kv_router_operation_seconds',
      help: 'Time from the arrival of an operation at a router to its response.',
      labels: { kind },
    });
    const added = { duration, outcomes: new Map<Outcome, Counter>() };
    this.#kinds.set(kind, added);
    return added;
  }
}
