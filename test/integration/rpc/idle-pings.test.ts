import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { openClientPort, openPeer, READ, realEnv } from '../../support/rpc/grpc-fixtures.js';

const host = '127.0.0.1';
const GET = { kind: 'get', namespace: '', key: Uint8Array.of(1), level: '', trace: false } as const;
/** A ping and its reply. With TCP's acknowledgements they take three or four packets. */
const PING_BYTES = 2 * 17;
const STEP_MS = 100;

// gRPC's keepalive uses the global timers.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }));
afterEach(() => void vi.useRealTimers());
const clock = Object.assign(new SystemClock(), { monotonicMs: () => Date.now() });

async function pass(ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
    vi.advanceTimersByTime(STEP_MS);
    for (let turn = 0; turn < 20; turn++) await nextTurn();
  }
}

/** A relay that counts bytes, and can silently drop those of its open connections, or of all. */
async function relayTo(port: number) {
  const sockets: Socket[] = [];
  let isCut = false;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host, noDelay: true });
    for (const socket of [near, far]) sockets.push(socket.on('error', () => socket.destroy()));
    if (!isCut) near.pipe(far).pipe(near);
  });
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return {
    address: { host, port: (server.address() as AddressInfo).port },
    bytes: () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0),
    drop: (which: 'open' | 'all') => {
      isCut = which === 'all';
      for (const socket of sockets) socket.unpipe().resume();
    },
  };
}

async function client() {
  const node = await openClientPort();
  const relay = await relayTo(node.port);
  const link = new GrpcClientTransport({ ...realEnv(), clock }).connect(relay.address);
  onTestFinished(() => {
    link.close();
    node.close();
  });
  const call = () => new Promise((done) => link.operate(GET, 2_000, done));
  return { relay, link, call, listener: node.server };
}

async function peer() {
  const [from, to] = [await openPeer('a', clock), await openPeer('b')];
  const relay = await relayTo(to.address.port);
  const link = from.transport.link(relay.address);
  onTestFinished(async () => {
    await from.transport.close();
    await to.transport.close();
  });
  const call = () => new Promise((done) => link.data(READ, 2_000, done));
  return { relay, link, call, listener: to.transport };
}

describe.each([
  ['client', client],
  ['peer', peer],
])('the idle connection of a %s', (_, open) => {
  async function idle() {
    const opened = await open();
    const reply = await opened.call();
    await pass(12_000);
    return { reply, ...opened };
  }

  it('carries four pings in three minutes', async () => {
    const { relay } = await idle();
    const before = relay.bytes();
    await pass(180_000);
    expect((relay.bytes() - before) / PING_BYTES).toBe(4);
  });

  it('breaks within 15 s of a call to a dead host', async () => {
    const { relay, link, call } = await idle();
    relay.drop('all');
    void call();
    await pass(15_000);
    expect(link.state()).toBe('broken');
  });

  it('is closed at both ends after about a minute without a reply', async () => {
    const { relay, link, listener } = await idle();
    const [inbound] = listener.connections();
    relay.drop('all');
    await pass(65_000);
    expect(link.state()).toBe('broken');
    expect(listener.connections()).not.toContain(inbound);
  });

  it('is replaced in time for the retry of a call, if it died silently', async () => {
    const { relay, call, reply } = await idle();
    relay.drop('open');
    await Promise.all([call(), pass(2_100)]);
    const [retried] = await Promise.all([call(), pass(2_100)]);
    expect(retried).toEqual(reply);
  });
});
