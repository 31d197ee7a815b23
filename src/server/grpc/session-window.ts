import type { Clock } from '../../env/clock.js';
import { WINDOW_BYTES } from '../../rpc/channel-options.js';
import { http2StreamOf } from '../../rpc/grpc-internals/http2-objects.js';

/** A link is fast if it carries a whole wide window in this time. */
const FAST_MS = 1_000;

/**
 * Widens a client's flow-control window once its link has proved to be fast. On a slow link, a wide
 * window would delay keepalive pings past their timeout.
 */
export class SessionWindow {
  readonly #call: object;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #sinceMs: number;
  #receivedBytes = 0;
  #spansPartitions = false;

  constructor(call: object, clock: Pick<Clock, 'monotonicMs'>) {
    this.#call = call;
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
  }

  received(bytes: number): void {
    this.#receivedBytes += bytes;
    if (this.#spansPartitions || this.#receivedBytes < WINDOW_BYTES) return;
    const nowMs = this.#clock.monotonicMs();
    this.#spansPartitions = nowMs - this.#sinceMs <= FAST_MS;
    this.#sinceMs = nowMs;
    this.#receivedBytes = 0;
    if (this.#spansPartitions) this.#widen();
  }

  #widen(): void {
    const session = http2StreamOf(this.#call)?.session;
    if (session === undefined || session.destroyed || widened.has(session)) return;
    widened.add(session);
    session.settings({ initialWindowSize: WINDOW_BYTES });
    session.setLocalWindowSize(WINDOW_BYTES);
  }
}

/** Calls can share a connection, and too many unacknowledged settings would close it. */
const widened = new WeakSet<object>();
