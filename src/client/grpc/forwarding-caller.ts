import type { MethodDefinition } from '@grpc/grpc-js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import {
  AdminService,
  type ForwardResponse,
  type TickResponse,
} from '../../generated/kv/v1/admin.js';
import { addressOf, type Connection, type Target } from '../../rpc/connection.js';
import type { AdminCaller } from '../../rpc/grpc-admin-calls.js';
import { BadFrame } from '../../rpc/wire/bad-frame.js';
import { errorFromMessage } from '../../rpc/wire/error-message.js';
import { tickFromMessage } from '../../rpc/wire/gossip-message.js';
import { required } from '../../rpc/wire/required.js';
import { NotForwarded } from '../transport.js';

/** Minimum interval between ticks, the same as for a direct watch. */
const LEAST_INTERVAL_MS = 100;

/** Sends kv.v1.Admin calls to a target node by forwarding them through the connected node. */
export class ForwardingCaller implements AdminCaller {
  readonly target: Target;
  readonly #connection: Connection;
  readonly #node: string;
  readonly #clock: Clock;

  constructor(connection: Connection, node: string, clock: Clock) {
    this.target = connection.target;
    this.#connection = connection;
    this.#node = node;
    this.#clock = clock;
  }

  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#forward(method, request, { timeoutMs, order: false });
  }

  order<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#forward(method, request, { timeoutMs, order: true });
  }

  /**
   * Polls for ticks. Each poll waits until the previous tick is consumed and the interval has
   * elapsed.
   */
  async *watch(intervalMs: number, signal: AbortSignal): AsyncGenerator<WatchTick> {
    let afterEvent: number | undefined;
    while (!signal.aborted) {
      const askedMs = this.#clock.monotonicMs();
      const answer = await unlessAborted(this.#tick(afterEvent), signal);
      if (answer === undefined) return;
      afterEvent = answer.lastEvent;
      yield this.#parsed(answer);
      const restMs =
        Math.max(LEAST_INTERVAL_MS, intervalMs) - (this.#clock.monotonicMs() - askedMs);
      await pause(this.#clock, restMs, signal);
    }
  }

  #tick(afterEvent: number | undefined): Promise<TickResponse> {
    return this.unary(AdminService.tick, { afterEvent }, LIMITS.clientTotalMs);
  }

  #parsed({ tick }: TickResponse): WatchTick {
    try {
      return tickFromMessage(required(tick));
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      throw this.#unreachable(cause.message);
    }
  }

  async #forward<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
    { timeoutMs, order }: { readonly timeoutMs: number; readonly order: boolean },
  ): Promise<R> {
    const call = {
      node: this.#node,
      method: method.path.slice(method.path.lastIndexOf('/') + 1),
      request: method.requestSerialize(request),
      order,
    };
    return method.responseDeserialize(
      Buffer.from(this.#responseIn(await this.#send(call, timeoutMs))),
    );
  }

  async #send(
    call: Parameters<typeof AdminService.forward.requestSerialize>[0],
    timeoutMs: number,
  ): Promise<ForwardResponse> {
    try {
      return call.order
        ? await this.#connection.order(AdminService.forward, call, timeoutMs)
        : await this.#connection.unary(AdminService.forward, call, timeoutMs);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      // Older releases do not implement this method.
      if (error.code === 'KV_NOT_A_KV_NODE')
        throw new NotForwarded(
          this.#unreachable('an older kv release that cannot forward calls to other nodes'),
          { isSound: true },
        );
      // The forwarding node does not know the target, or belongs to another cluster.
      if (error.code === 'KV_USAGE') throw new NotForwarded(error, { isSound: true });
      throw error.row.retryable ? new NotForwarded(error, { isSound: false }) : error;
    }
  }

  #responseIn({ body }: ForwardResponse): Uint8Array {
    switch (body?.$case) {
      case 'response':
        return body.value;
      case 'failed':
        throw errorFromMessage(body.value);
      case 'tooOld':
        throw new NotForwarded(
          new KvError(
            'KV_UNREACHABLE',
            `${body.value} runs an older kv release that does not accept forwarded calls`,
          ),
          { isSound: true },
        );
      case undefined:
        throw new KvError(
          'KV_NOT_A_KV_NODE',
          `${addressOf(this.target)} sent a response that this version does not understand`,
        );
    }
  }

  #unreachable(why: string): KvError {
    return new KvError('KV_UNREACHABLE', `${addressOf(this.target)}: ${why}`);
  }
}

/** Resolves to undefined as soon as the signal aborts, discarding the reply. */
async function unlessAborted<T>(answer: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  let abort: () => void = () => undefined;
  const aborted = new Promise<undefined>((resolve) => {
    abort = () => resolve(undefined);
  });
  signal.addEventListener('abort', abort);
  try {
    return await Promise.race([answer, aborted]);
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
    // Avoid an unhandled rejection if the call fails after the abort.
    answer.catch(() => undefined);
  }
}
