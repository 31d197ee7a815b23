import { Metadata } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { pause } from '../../../src/env/pause.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { decodeClientFrame } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { writeOpResult } from '../../../src/rpc/wire/server-frame.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

/** Often enough that the node never seems silent. An unpaced loop would keep the cores busy. */
const OTHER_CALLS_EVERY_MS = 10;

const FOUND = {
  kind: 'read',
  found: true,
  value: Uint8Array.of(1),
  version: undefined,
  expiresAtMs: undefined,
  coordinator: 'n1',
  tookMs: 1,
  trace: undefined,
} as const;

/**
 * Serves sessions like the first release, which sends no cluster id and may drop an operation that
 * runs out of time.
 */
function serveSessions(listener: GrpcListener, drops: (key: string) => boolean): void {
  listener.server.addService(
    { session: rawMethod(KvService.session) },
    {
      session: (call: FrameServerCall) => {
        call.sendMetadata(new Metadata());
        call.on('data', (bytes: Buffer) => {
          const writer = new ProtoWriter(1024);
          for (const { id, request } of decodeClientFrame(bytes).ops)
            if (!drops(utf8Decode(request.key))) writeOpResult(writer, { id, result: FOUND });
          call.write(writer.finish());
        });
      },
    },
  );
}

it('a node that would ignore an absolute expiry is not sent one', async () => {
  const env = realEnv();
  const listener = new GrpcListener('client', env);
  serveSessions(listener, () => false);
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  const connection = new GrpcClientTransport(env).connect({ host: '127.0.0.1', port });
  const key = Uint8Array.of(1);
  const put = { kind: 'put', key, value: key, ttlMs: undefined, expiresAtMs: 'never' } as const;
  const result = await new Promise((done) => {
    connection.operate(
      { namespace: 'default', level: '', trace: false, version: undefined, ...put },
      60_000,
      done,
    );
  });
  connection.close();
  listener.close();
  expect(result).toMatchObject({ code: 'KV_PLAN_REFUSED', outcome: 'not_applied' });
});

it('the client resends an operation that a first-release node dropped while serving others', async () => {
  const env = realEnv();
  const listener = new GrpcListener('client', env);
  let dropped = 0;
  serveSessions(listener, (key) => key === 'k' && dropped++ === 0);
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  const client = new KvClient({
    ...env,
    endpoints: [{ host: '127.0.0.1', port }],
    transport: new GrpcClientTransport(env),
    routing: 'any',
  });
  const ended = new AbortController();
  const read = client.get('k').finally(() => {
    ended.abort();
  });
  const others = (async (): Promise<void> => {
    while (!ended.signal.aborted) {
      await client.get('other');
      await pause(env.clock, OTHER_CALLS_EVERY_MS);
    }
  })();
  await expect(read).resolves.toMatchObject({ found: true });
  await others;
  client.close();
  listener.close();
});
