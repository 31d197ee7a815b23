import { isErrorCode } from '../../core/errors.js';
import type { Counter, Metrics, Observer } from '../../env/metrics.js';
import { Rate } from '../../stdx/rate.js';
import type { ErrorReply } from '../reply.js';
import type { Listener } from './listener.js';

/** Why the listener closed a connection that its client wanted to keep. */
export type CloseReason =
  | 'limit'
  | 'not_ready'
  | 'protocol'
  | 'stalled'
  | 'login_ended'
  | 'no_login';

/** A script can return any prefix, so only these become labels. */
const PREFIXES = ['EXECABORT', 'NOAUTH', 'NOPERM', 'NOSCRIPT', 'WRONGPASS', 'WRONGTYPE'];

/** Counts a listener's connections and commands, for `/metrics`, `INFO` and `kv status`. */
export class ListenerMetrics {
  readonly #metrics: Metrics;
  readonly #counts: Listener['counts'];
  readonly #commands = new Map<string, { calls: number }>();
  readonly #errors = new Map<string, Counter>();
  readonly #durations: Observer;
  readonly rate: Rate;
  /** The bytes of replies that wait for their clients to read. */
  unsentBytes = 0;

  constructor(metrics: Metrics, { clients, counts, startedMs }: Listener) {
    this.rate = new Rate(startedMs, { windowMs: 5_000, slots: 10 });
    this.#metrics = metrics;
    this.#counts = counts;
    metrics.gaugeFrom(
      { name: 'kv_redis_connections', help: 'Open connections of Redis clients.' },
      () => clients.size,
    );
    metrics.counterFrom(
      { name: 'kv_redis_connections_accepted_total', help: 'Connections of Redis clients.' },
      () => counts.connections,
    );
    metrics.gaugeFrom(
      { name: 'kv_redis_unsent_bytes', help: 'Replies that Redis clients have not read yet.' },
      () => this.unsentBytes,
    );
    metrics.seriesFrom(
      {
        name: 'kv_redis_commands_total',
        help: 'Redis commands received. All unknown names count as `unknown`.',
        labelNames: ['command'],
      },
      () => [...this.#commands].map(([name, { calls }]) => ({ labels: [name], value: calls })),
    );
    this.#durations = metrics.histogram({
      name: 'kv_redis_command_duration_seconds',
      help: 'Time from the start of a Redis command to its result.',
    });
  }

  received(nowMs: number, name = 'unknown'): void {
    this.rate.add(nowMs);
    this.#counts.commands += 1;
    const entry = this.#commands.get(name);
    if (entry === undefined) this.#commands.set(name, { calls: 1 });
    else entry.calls += 1;
  }

  finished(tookMs: number): void {
    this.#durations.observe(tookMs / 1000);
  }

  failed(reply: ErrorReply): void {
    const code = codeOf(reply);
    const counter = this.#errors.getOrInsertComputed(code, () =>
      this.#metrics.counter({
        name: 'kv_redis_errors_total',
        help: "Error replies to Redis commands, by kv's code or else Redis's prefix.",
        labels: { code },
      }),
    );
    this.#counts.errors += 1;
    counter.inc();
  }

  closed(reason: CloseReason): void {
    if (reason === 'limit') this.#counts.rejectedConnections += 1;
    this.#metrics
      .counter({
        name: 'kv_redis_connections_closed_total',
        help: 'Redis connections that the listener closed: limit, not_ready, protocol, stalled, login_ended or no_login.',
        labels: { reason },
      })
      .inc();
  }
}

/** Returns kv's code in an error reply, or else Redis's prefix. */
export function codeOf({ text }: ErrorReply): string {
  const [first = '', second = ''] = text.split(' ', 2);
  return isErrorCode(second) ? second : (PREFIXES.find((one) => one === first) ?? 'ERR');
}
