import type { MethodDefinition } from '@grpc/grpc-js';
import { KvError } from '../../core/errors.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import { AdminService, type ForwardResponse } from '../../generated/kv/v1/admin.js';
import type { Target } from '../../rpc/connection.js';
import type { AdminCaller } from '../../rpc/grpc-admin-calls.js';
import { errorFromMessage } from '../../rpc/wire/error-message.js';
import { formatAddress } from '../../stdx/address.js';
import { NotForwarded } from '../transport.js';
import type { ClientChannel } from './client-channel.js';
import { pollTicks } from './poll-ticks.js';

/** Sends kv.v1.Admin calls to a target node by forwarding them through the connected node. */
export class ForwardingCaller implements AdminCaller {
  readonly target: Target;
  readonly #connection: ClientChannel;
  readonly #node: string;
  readonly #clock: Clock;

  constructor(connection: ClientChannel, node: string, clock: Clock) {
    this.target = connection.target;
    this.#connection = connection;
    this.#node = node;
    this.#clock = clock;
  }

  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#forward(method, request, { timeoutMs, isMutation: false });
  }

  mutate<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#forward(method, request, { timeoutMs, isMutation: true });
  }

  watch(intervalMs: number, signal: AbortSignal): AsyncGenerator<WatchTick> {
    const { closed } = this.#connection;
    return pollTicks(this, { clock: this.#clock, intervalMs, closed }, signal);
  }

  async #forward<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
    { timeoutMs, isMutation }: { readonly timeoutMs: number; readonly isMutation: boolean },
  ): Promise<R> {
    const call = {
      node: this.#node,
      method: method.path.slice(method.path.lastIndexOf('/') + 1),
      request: method.requestSerialize(request),
      order: isMutation,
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
        ? await this.#connection.mutate(AdminService.forward, call, timeoutMs)
        : await this.#connection.unary(AdminService.forward, call, timeoutMs);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      // The server does not know the target, or is no node at all.
      if (error.code === 'KV_USAGE' || error.code === 'KV_NOT_A_KV_NODE')
        throw new NotForwarded(error, { isHealthy: true });
      throw error.row.retryable ? new NotForwarded(error, { isHealthy: false }) : error;
    }
  }

  #responseIn({ body }: ForwardResponse): Uint8Array {
    switch (body?.$case) {
      case 'response':
        return body.value;
      case 'failed':
        throw this.#connection.advise(errorFromMessage(body.value));
      case undefined:
        throw new KvError(
          'KV_NOT_A_KV_NODE',
          `${formatAddress(this.target)} sent a response that this version does not understand`,
        );
    }
  }
}
