import type { MethodDefinition } from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import { refuseOlder } from '../core/releases.js';
import type { DescribeQuery, DescribeView } from '../core/views/describe-views.js';
import type { WatchTick } from '../core/views/event-views.js';
import type { Clock } from '../env/clock.js';
import { AdminService } from '../generated/kv/v1/admin.js';
import { formatAddress } from '../stdx/address.js';
import { ADMIN_METHODS, type DerivedCalls, type DerivedMethod } from './admin-methods.js';
import { Connection, type ConnectionBounds, type Target } from './connection.js';
import { KnownDescription } from './known-description.js';
import { watchTicks } from './watch-ticks.js';
import { BadFrame } from './wire/bad-frame.js';
import { describeFromMessage } from './wire/ring-message.js';

/** Sends kv.v1.Admin calls to one node, directly or through another node. */
export interface AdminCaller {
  /** The connected listener, for error messages. */
  readonly target: Target;
  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R>;
  /** Like `unary`, for a mutating call. */
  mutate<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R>;
  watch(intervalMs: number, signal: AbortSignal): AsyncIterable<WatchTick>;
}

/** Calls the node at the other end of a connection. */
function directCaller(connection: Connection): AdminCaller {
  return {
    target: connection.target,
    unary: (method, request, timeoutMs) => connection.unary(method, request, timeoutMs),
    mutate: (method, request, timeoutMs) => connection.mutate(method, request, timeoutMs),
    watch: (intervalMs, signal) => watchTicks(connection, intervalMs, signal),
  };
}

/** Calls Describe on a client address over a temporary connection. */
export async function describeAt(
  target: Target,
  { clock, security }: { readonly clock: Clock } & Pick<ConnectionBounds, 'security'>,
  timeoutMs: number,
): Promise<DescribeView> {
  const connection = new Connection(target, clock, { security });
  try {
    return await new GrpcAdminCalls(directCaller(connection)).describe(timeoutMs);
  } finally {
    connection.discard();
  }
}

class AdminClient {
  readonly #caller: AdminCaller;
  readonly #known: KnownDescription;

  // The methods are on the prototype, because a client creates an instance for each route to a node.
  static {
    for (const method of ADMIN_METHODS) {
      if (!('request' in method)) continue;
      Object.assign(this.prototype, {
        [method.name](this: AdminClient, ...args: unknown[]) {
          return this.#call(method, args);
        },
      });
    }
  }

  /** Connections that share `known` fetch each part of the description once. */
  constructor(caller: AdminCaller, known = new KnownDescription()) {
    this.#caller = caller;
    this.#known = known;
  }

  describe(timeoutMs: number, query?: DescribeQuery): Promise<DescribeView> {
    const response = this.#known.describe((request) =>
      this.#caller.unary(AdminService.describe, { sync: query?.sync, ...request }, timeoutMs),
    );
    return this.#read(response, (message) => {
      const refusal = refuseOlder(message.name, message.formats?.metadata);
      if (refusal !== undefined) throw refusal;
      return describeFromMessage(message);
    });
  }

  watch(options: { readonly intervalMs: number }, signal: AbortSignal): AsyncIterable<WatchTick> {
    return this.#caller.watch(options.intervalMs, signal);
  }

  #call(
    { definition, repeatable, request, result }: DerivedMethod,
    args: readonly unknown[],
  ): Promise<unknown> {
    const [message, timeoutMs] = request(...args);
    const isRepeatable = typeof repeatable === 'boolean' ? repeatable : repeatable(message);
    const response = isRepeatable
      ? this.#caller.unary(definition, message, timeoutMs)
      : this.#caller.mutate(definition, message, timeoutMs);
    return this.#read(response, result);
  }

  async #read<M, V>(response: Promise<M>, view: (message: M) => V): Promise<V> {
    const message = await response;
    try {
      return view(message);
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      const address = formatAddress(this.#caller.target);
      throw new KvError(
        'KV_NOT_A_KV_NODE',
        `${address} sent a response that this version does not understand: ${cause.message}`,
        { cause },
      );
    }
  }
}

/** Implements AdminCalls over kv.v1.Admin, with a method for each row of `ADMIN_METHODS`. */
export const GrpcAdminCalls = AdminClient as new (
  ...args: ConstructorParameters<typeof AdminClient>
) => AdminClient & DerivedCalls;
