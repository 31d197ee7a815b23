import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { transactRequest } from '../../../src/client/input/requests.js';
import {
  transactionOf,
  type TransactionInput,
} from '../../../src/client/input/transaction-input.js';
import { OLDEST_SERVED_FORMAT } from '../../../src/core/releases.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { FORMAT_HEADER } from '../../../src/rpc/channel-options.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

it.each<TransactionInput>([
  { conditions: [{ kind: 'range', tag: 'a', entries: [] }] },
  { writes: [{ kind: 'append', key: '{a}:', value: '' }] },
])('a server of the last release, which would disconnect, is not sent %j', async (input) => {
  const env = realEnv();
  const listener = new GrpcListener('client', env);
  const session = (call: FrameServerCall): void => {
    const headers = new Metadata();
    headers.set(FORMAT_HEADER, String(OLDEST_SERVED_FORMAT));
    call.sendMetadata(headers);
  };
  listener.server.addService({ session: rawMethod(KvService.session) }, { session });
  const host = '127.0.0.1';
  const port = await listener.listen({ host, port: 0 });
  const connection = new GrpcClientTransport(env).connect({ host, port });
  onTestFinished(() => {
    connection.close();
    listener.close();
  });
  const request = transactRequest(transactionOf(input), {}, {});
  expect(await new Promise((done) => connection.operate(request, 20_000, done))).toMatchObject({
    code: 'KV_USAGE',
    reason: 'unfinished-upgrade',
    outcome: 'not_applied',
  });
});
