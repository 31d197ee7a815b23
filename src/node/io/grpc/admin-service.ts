import type { ServerWritableStream, ServiceDefinition, UntypedHandleCall } from '@grpc/grpc-js';
import { asKvError, badUsage } from '../../../core/errors.js';
import type { AdminCall } from '../../../core/messages.js';
import { authorOf } from '../../../core/security/caller.js';
import {
  AdminService,
  type ForwardRequest,
  type ForwardResponse,
  type WatchRequest,
  type WatchTick,
} from '../../../generated/kv/v1/admin.js';
import { ADMIN_METHODS, type AdminMethod, type ServeContext } from '../../../rpc/admin-methods.js';
import { errorToMessage } from '../../../rpc/wire/error-message.js';
import { methodKey } from '../../../server/grpc/forwarded-call.js';
import { prepareResponse, withPreparedResponses } from '../../../server/grpc/large-responses.js';
import { HANDLER_SHARE, unary } from '../../../server/grpc/unary-handler.js';
import { Watches } from '../../../server/grpc/watch-serving.js';
import { unreachable } from '../../../stdx/unreachable.js';
import type { ForwardResult } from '../../reports/admin-forwarder.js';
import type { ClientServiceEnv } from './client-facade.js';

/** Serves kv.v1.Admin on the listener. */
export function addAdminService(env: ClientServiceEnv): Watches {
  const watches = new Watches(env);
  const { admin } = env.facade;
  const handlers = ADMIN_METHODS.map((method): [string, UntypedHandleCall] => [
    method.name,
    unary(env, (request, ms, by) => serve(method, request, { admin, ms, by })),
  ]);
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
    watch: (call: ServerWritableStream<WatchRequest, WatchTick>) => watches.serve(call, admin),
  });
  return watches;
}

/**
 * Serves a call that another node has forwarded.
 * @throws KvError the errors of a direct call; KV_USAGE if the method cannot be forwarded
 */
export async function serveForwarded(
  { facade: { admin }, gate }: ClientServiceEnv,
  call: AdminCall,
  remainingMs: number,
): Promise<Uint8Array> {
  const method = ADMIN_METHODS.find(({ name }) => name === methodKey(call.method));
  if (method === undefined)
    throw badUsage(`this node does not accept forwarded ${call.method} calls`, {
      reason: 'missing-method',
    });
  const context = { admin, ms: remainingMs * HANDLER_SHARE, by: gate.admitForwarded(call) };
  const { requestDeserialize, responseSerialize } = withPreparedResponses(method.definition);
  try {
    const request = requestDeserialize(Buffer.from(call.request));
    return responseSerialize(await serve(method, request, context));
  } catch (error) {
    throw asKvError(error);
  }
}

async function serve(
  method: AdminMethod,
  request: unknown,
  context: ServeContext,
): Promise<unknown> {
  return await prepareResponse(method.definition, await method.serve(request, context));
}

function bodyOf(forwarded: ForwardResult): ForwardResponse['body'] {
  switch (forwarded.kind) {
    case 'response':
      return { $case: 'response', value: forwarded.response };
    case 'failed':
      return { $case: 'failed', value: errorToMessage(forwarded.error) };
    default:
      return unreachable(forwarded);
  }
}
