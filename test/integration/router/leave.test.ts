import { once } from 'node:events';
import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { decodeClientFrame } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { LEAVE_FRAME, writeOpResult } from '../../../src/rpc/wire/server-frame.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

const GET = { kind: 'get', namespace: '', key: Uint8Array.of(1), level: '', trace: false } as const;
const NOTHING = { value: undefined, version: undefined, expiresAtMs: undefined, trace: undefined };

/** Waits for an operation, and returns a function that answers it in the name of `coordinator`. */
async function received(session: FrameServerCall): Promise<(coordinator: string) => void> {
  const [bytes] = (await once(session, 'data')) as [Buffer];
  const { id } = decodeClientFrame(bytes).ops[0]!;
  return (coordinator) => {
    const writer = new ProtoWriter(Buffer.alloc(256));
    const result = { kind: 'read', found: false, coordinator, tookMs: 0, ...NOTHING } as const;
    writeOpResult(writer, { id, result });
    session.write(writer.finish());
  };
}

it('a client moves to a new connection on leave, and closes the old one after its reply', async () => {
  const env = realEnv();
  const listener = new GrpcListener('client', env);
  const sessions: FrameServerCall[] = [];
  const session = (call: FrameServerCall): void => {
    const headers = new Metadata();
    headers.set('kv-router', 'dc2');
    headers.set('kv-format', '12');
    call.sendMetadata(headers);
    sessions.push(call);
  };
  listener.server.addService({ session: rawMethod(KvService.session) }, { session });
  const host = '127.0.0.1';
  const port = await listener.listen({ host, port: 0 });
  const connection = new GrpcClientTransport(env).connect({ host, port });
  onTestFinished(() => {
    connection.close();
    listener.close();
  });
  const get = (): Promise<ClientResult | KvError> =>
    new Promise((resolve) => connection.operate(GET, 5_000, resolve));
  const opened = async (index: number): Promise<FrameServerCall> => {
    await expect.poll(() => sessions.length, { interval: 5, timeout: 10_000 }).toBe(index + 1);
    return sessions[index]!;
  };

  const first = get();
  const old = await opened(0);
  const answerFirst = await received(old);
  expect(connection.routerDc?.()).toBe('dc2');
  old.write(LEAVE_FRAME);
  const next = await opened(1);
  expect(next.getPeer()).not.toBe(old.getPeer());
  const closed = once(old, 'cancelled');
  answerFirst('old');
  expect(await first).toMatchObject({ coordinator: 'old' });
  await closed;
  const second = get();
  (await received(next))('next');
  expect(await second).toMatchObject({ coordinator: 'next' });
});
