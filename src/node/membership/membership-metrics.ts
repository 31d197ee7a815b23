import type { LivenessState } from '../../core/views/node-views.js';
import type { Counter, Metrics, Observer } from '../../env/metrics.js';

/** Gossip and failure detector metrics, created once per node. */
export class MembershipMetrics {
  readonly rounds: Counter;
  readonly sentBytes: Counter;
  readonly exchangeSeconds: Observer;
  readonly failedExchanges: Counter;
  readonly malformedDeltas: Counter;
  readonly suspicions: Counter;
  readonly deaths: Counter;
  readonly stallSeconds: Counter;
  readonly #metrics: Metrics;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
    const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
    this.rounds = counter('kv_gossip_rounds_total', 'Gossip rounds started.');
    this.sentBytes = counter('kv_gossip_sent_bytes_total', 'Bytes of digests and deltas sent.');
    this.exchangeSeconds = metrics.histogram({
      name: 'kv_gossip_exchange_seconds',
      help: 'Duration of a complete exchange with one peer.',
    });
    this.failedExchanges = counter(
      'kv_gossip_exchanges_failed_total',
      'Exchanges that the peer refused or did not respond to.',
    );
    this.malformedDeltas = counter(
      'kv_gossip_malformed_total',
      'Deltas ignored because they were malformed.',
    );
    this.suspicions = counter('kv_gossip_suspicions_total', 'Times a node became suspect.');
    this.deaths = counter('kv_gossip_deaths_total', 'Times a node was marked down.');
    this.stallSeconds = counter(
      'kv_gossip_stall_seconds_total',
      'Time for which the local event loop was stalled.',
    );
  }

  countTransition(to: LivenessState): void {
    if (to === 'suspect') this.suspicions.inc();
    if (to === 'down') this.deaths.inc();
  }

  /** Registers a phi gauge for each node name. */
  gaugePhis(read: () => ReadonlyMap<string, number>): void {
    const help = 'Phi accrual suspicion level of a node; suspect above 1.5.';
    this.#metrics.gaugesFrom({ name: 'kv_gossip_phi', help, label: 'node' }, read);
  }
}
