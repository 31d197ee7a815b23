import type { ServerWritableStream } from '@grpc/grpc-js';
import type { ServedAdminCalls } from '../../core/admin-calls.js';
import { asKvError, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchRequest, WatchTick } from '../../generated/kv/v1/admin.js';
import { tickToMessage } from '../../rpc/wire/gossip-message.js';
import { failure } from './failure.js';
import { preparedTick } from './large-responses.js';

const DEFAULT_INTERVAL_MS = 1_000;
const MIN_INTERVAL_MS = 100;
/** Keeps the interval well below 2^31 - 1 ms, above which a timer fires immediately. */
const MAX_INTERVAL_MS = 3_600_000;

type WatchCall = ServerWritableStream<WatchRequest, WatchTick>;
type TickSource = Pick<ServedAdminCalls, 'watch'>;

/** The open watch streams of a node or router. */
export class Watches {
  readonly #open = new Set<WatchServing>();
  readonly #holder: string;

  constructor(holder: 'node' | 'router') {
    this.#holder = holder;
  }

  get size(): number {
    return this.#open.size;
  }

  serve(call: WatchCall, source: TickSource): void {
    if (this.#open.size >= LIMITS.watchStreams) {
      const refusal = new KvError('KV_OVERLOADED', `the ${this.#holder} has too many open watches`);
      call.emit('error', failure(refusal));
      return;
    }
    const serving: WatchServing = new WatchServing(call, source, () => this.#open.delete(serving));
    this.#open.add(serving);
    serving.start();
  }

  end(): void {
    for (const serving of this.#open) serving.end();
  }
}

/**
 * Serves one watch stream. Each tick is produced only after the previous one is consumed, so a slow
 * reader gets fewer.
 */
class WatchServing {
  readonly #call: WatchCall;
  readonly #admin: TickSource;
  readonly #ended: () => void;
  readonly #abort = new AbortController();
  #wake: (() => void) | undefined;

  /** `ended` is called once, when the stream closes. */
  constructor(call: WatchCall, admin: TickSource, ended: () => void) {
    this.#call = call;
    this.#admin = admin;
    this.#ended = ended;
  }

  start(): void {
    const call = this.#call;
    call.on('cancelled', () => {
      this.end();
    });
    call.on('error', () => {
      this.end();
    });
    call.on('drain', () => {
      this.#wake?.();
    });
    this.#run().then(
      () => {
        this.#ended();
        call.end();
      },
      (error: unknown) => {
        this.#ended();
        call.emit('error', failure(asKvError(error)));
      },
    );
  }

  /** Closes the stream after the current tick. */
  end(): void {
    this.#abort.abort();
    this.#wake?.();
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    const requested = this.#call.request.intervalMs || DEFAULT_INTERVAL_MS;
    const intervalMs = Math.min(Math.max(MIN_INTERVAL_MS, requested), MAX_INTERVAL_MS);
    const query =
      this.#call.request.brief === true ? { intervalMs } : { intervalMs, complete: true };
    for await (const tick of this.#admin.watch(query, signal)) {
      const message = await preparedTick(tickToMessage(tick));
      if (signal.aborted) return;
      if (!this.#call.write(message)) await this.#drained();
    }
  }

  /**
   * Resolves on the next `drain` or when the stream closes. The connection's keepalive bounds the
   * wait.
   */
  #drained(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.#abort.signal.aborted) resolve();
    });
  }
}
