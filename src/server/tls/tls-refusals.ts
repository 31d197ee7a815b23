import type { EventSink } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter } from '../../env/metrics.js';

type Listener = 'client' | 'peer' | 'http' | 'redis';

/** A refusal is reported again after it has not occurred for this long. */
const QUIET_MS = 10 * 60_000;
/** Further refusals are only counted, so that strangers cannot flood the event log. */
const MAX_REPORTED = 64;

/** Counts refused connections. A refused node redials every second, but causes only one event. */
export class Refusals {
  readonly #clock: Clock;
  readonly #events: EventSink;
  readonly #audit: NodeEnv['audit'];
  readonly #counters: Readonly<Record<Listener, Counter>>;
  readonly #lastMs = new Map<string, number>();

  constructor(env: Pick<NodeEnv, 'clock' | 'metrics' | 'audit'>, events: EventSink) {
    this.#clock = env.clock;
    this.#events = events;
    this.#audit = env.audit;
    const counter = (listener: Listener): Counter =>
      env.metrics.counter({
        name: 'kv_tls_refused_total',
        help: 'Failed TLS handshakes, PROXY headers, and peers or scrapes without an acceptable certificate.',
        labels: { listener },
      });
    this.#counters = {
      client: counter('client'),
      peer: counter('peer'),
      http: counter('http'),
      redis: counter('redis'),
    };
  }

  /** Records that this node refused a connection. */
  add(listener: Listener, host: string, why: string): void {
    this.#counters[listener].inc();
    this.#audit?.record({
      address: host,
      action: `connect.${listener}`,
      target: why,
      outcome: 'refused',
    });
    this.report(`refused ${host} on the ${listener} port: ${why}`);
  }

  /** Emits an event, unless it repeats a recent one. */
  report(message: string): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [known, atMs] of this.#lastMs)
      if (nowMs - atMs > QUIET_MS) this.#lastMs.delete(known);
    if (!this.#lastMs.has(message)) {
      if (this.#lastMs.size >= MAX_REPORTED) return;
      this.#events.emit({ kind: 'transport', severity: 'warn', message });
    }
    this.#lastMs.set(message, nowMs);
  }
}
