import type {
  handleServerStreamingCall,
  ServiceDefinition,
  UntypedHandleCall,
} from '@grpc/grpc-js';
import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { authorOf } from '../../../core/security/caller.js';
import {
  AdminService,
  type ForwardRequest,
  type ForwardResponse,
  type WatchRequest,
  type WatchTick,
} from '../../../generated/kv/v1/admin.js';
import { errorToMessage } from '../../../rpc/wire/error-message.js';
import { unreachable } from '../../../stdx/unreachable.js';
import type { Forwarded } from '../../admin/admin-forwarder.js';
import { unary, type AdminMethods } from './admin-methods.js';
import type { ClientServiceEnv } from './client-env.js';
import { failure } from './failure.js';
import { withPreparedResponses } from './large-responses.js';
import { WatchServing } from './watch-serving.js';

/** A node's open watch streams. */
export interface Watches {
  readonly size: number;
  end(): void;
}

/** Serves kv.v1.Admin on the listener. */
export function addAdminService(env: ClientServiceEnv, methods: AdminMethods): Watches {
  const watches = new Set<WatchServing>();
  const handlers = Object.entries(methods).map(
    ([name, { handler }]): [string, UntypedHandleCall] => [name, handler(env)],
  );
  const service: ServiceDefinition = AdminService;
  const definitions = Object.entries(service).map(
    ([name, method]) => [name, withPreparedResponses(method)] as const,
  );
  env.listener.server.addService(Object.fromEntries(definitions), {
    ...Object.fromEntries(handlers),
    forward: unary(
      env,
      async ({ node, ...call }: ForwardRequest, ms, { caller }): Promise<ForwardResponse> => ({
        body: bodyOf(
          await env.facade.forward(
            node,
            { ...call, by: authorOf(caller), login: caller.login() },
            ms,
          ),
        ),
      }),
    ),
    watch: watchOf(env, watches),
  });
  return {
    get size() {
      return watches.size;
    },
    end: () => {
      for (const serving of watches) serving.end();
    },
  };
}

function bodyOf(forwarded: Forwarded): ForwardResponse['body'] {
  switch (forwarded.kind) {
    case 'response':
      return { $case: 'response', value: forwarded.response };
    case 'failed':
      return { $case: 'failed', value: errorToMessage(forwarded.error) };
    case 'too-old':
      return { $case: 'tooOld', value: forwarded.node };
    default:
      return unreachable(forwarded);
  }
}

function watchOf(
  env: ClientServiceEnv,
  watches: Set<WatchServing>,
): handleServerStreamingCall<WatchRequest, WatchTick> {
  return (call) => {
    if (watches.size >= LIMITS.watchStreams) {
      const refusal = new KvError('KV_OVERLOADED', 'the node has too many open watches');
      call.emit('error', failure(refusal));
      return;
    }
    const serving: WatchServing = new WatchServing(call, env.facade.admin, () =>
      watches.delete(serving),
    );
    watches.add(serving);
    serving.start();
  };
}
