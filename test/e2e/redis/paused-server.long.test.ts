import { once } from 'node:events';
import { connect, type ClientHttp2Session } from 'node:http2';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { AdminService, ChangeNamespaceRequest } from '../../../src/generated/kv/v1/admin.js';
import { KvService, PutRequest } from '../../../src/generated/kv/v1/kv.js';
import { writeSentAt } from '../../../src/rpc/frame-delay.js';
import { writeClientOp } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { startNode } from '../../support/processes/real-node.js';
import { startRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { encode } from '../../support/redis/resp.js';
import { SocketClient } from '../../support/redis/socket-client.js';

const LISTEN = ['--redis-listen', '127.0.0.1:0'];
/** The length of the fault. It exceeds every timeout in this test. */
const PAUSE_MS = 2_600;
/** Node.js accepts one connection in each turn of its event loop. */
const QUEUED = 30;

const PUT = { namespace: 'redis', value: Buffer.from('old'), level: '', trace: false };

const stage = new Stage();
afterAll(() => stage.clear());

/** Sends messages without a gRPC library, which would cancel it. Resolves when the call ends. */
async function call(
  session: ClientHttp2Session,
  path: string,
  ...messages: Uint8Array[]
): Promise<void> {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request({ ...headers, te: 'trailers', 'grpc-timeout': '2S' });
  for (const message of messages) {
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    stream.write(Buffer.concat([prefix, message]));
  }
  await once(stream.end().resume(), 'close');
}

/** Packs a put as a router does at a time of its own clock. */
function frameOf(name: string, sentAtMs: number): Buffer {
  const frame = new ProtoWriter(256);
  const put = {
    kind: 'put',
    key: Buffer.from(name),
    ttlMs: undefined,
    version: undefined,
  } as const;
  writeSentAt(frame, sentAtMs);
  writeClientOp(frame, { id: sentAtMs, remainingMs: 2_000, request: { ...put, ...PUT } });
  return frame.finish();
}

/** Writes a key by each kind of gRPC call, and creates a namespace. */
function sendCalls(session: ClientHttp2Session, name: string): Promise<unknown> {
  const unary = { key: Buffer.from(`${name}-unary`), version: Buffer.alloc(0), ...PUT };
  const create = { ...ChangeNamespaceRequest.decode(Buffer.alloc(0)), action: 'create', name };
  return Promise.all([
    call(session, KvService.session.path, frameOf(`${name}-session`, 1)),
    call(session, KvService.put.path, PutRequest.encode(unary).finish()),
    call(
      session,
      AdminService.changeNamespace.path,
      ChangeNamespaceRequest.encode(create).finish(),
    ),
  ]);
}

it('a node and a router run no write that waited through their pause', async () => {
  const node = await startNode(stage, 'n1', ['--init', ...LISTEN]);
  const reader = await SocketClient.open(node.ready.redis);
  expect(await reader.call('SET first 1')).toBe('+OK');
  const join = ['--join', node.ready.listen, '--workers', '1'];
  const router = await startRouter(stage, 'r1', [...LISTEN, ...join]);
  const dial = (address: string): ClientHttp2Session => {
    const session = connect(`http://${address}`);
    onTestFinished(() => session.destroy());
    return session;
  };
  for (const [kind, { ready, process }] of Object.entries({ router, node })) {
    const [session, client] = [dial(ready.listen), await SocketClient.open(ready.redis)];
    await sendCalls(session, `awake-${kind}`);
    process.signal('SIGSTOP');
    const clients = [client];
    for (let i = 0; i < QUEUED; i++) clients.push(await SocketClient.open(ready.redis));
    for (const one of clients) await one.write(encode(`SET stale-${kind} old`));
    const sessions = [session, ...Array.from({ length: QUEUED }, () => dial(ready.listen))];
    const calls = sessions.map((one) => sendCalls(one, `stale-${kind}`));
    await delay(PAUSE_MS);
    process.signal('SIGCONT');
    await Promise.all(calls);
    for (const one of clients) expect(await one.take(1)).toEqual([expect.stringMatching(/stood/)]);
    expect(await client.call('SET first 2')).toBe('+OK');
  }
  // The second frame comes with the first, but was packed long before it.
  const frames = [frameOf('awake-dated', 9_000), frameOf('stale-dated', 3_000)];
  await call(dial(node.ready.listen), KvService.session.path, ...frames);
  expect(await reader.call('KEYS awake-*')).toHaveLength(5);
  expect(await reader.call('KEYS stale-*')).toEqual([]);
  const { stdout } = await stage.command(['namespace', 'list', '-e', node.ready.listen]);
  expect([stdout.includes('awake-node'), stdout.includes('stale-node')]).toEqual([true, false]);
});
