import { once } from 'node:events';
import { connect as dial, createServer, type AddressInfo, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { KvClient, type ClientOptions } from '../../../src/client/client.js';
import { connect } from '../../../src/client/grpc/connect.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { Endpoint } from '../../../src/client/transport.js';
import { LIMITS } from '../../../src/core/limits.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const SERIAL = { namespace: 'serial' };

let stage: Stage;
let node: Endpoint;

function createNamespace(kv: KvClient, name: string): Promise<unknown> {
  const namespace = {
    name,
    mode: 'serial',
    defaultLevel: 'serial',
    replication: undefined,
    defaultTtlMs: undefined,
  } as const;
  return kv.askAny((calls, ms) => calls.changeNamespace({ action: 'create', namespace }, ms));
}

type Call = (kv: KvClient, endpoint: Endpoint) => Promise<unknown>;

const CALLS: Readonly<Record<string, Call>> = {
  get: (kv) => kv.get('k'),
  'local get': (kv) => kv.get('k', { level: 'local-one' }),
  putMany: (kv) => kv.putMany([['k', 'v']]),
  scan: (kv) => kv.scan({ tag: 't' }).count(),
  add: (kv) => kv.add('n', 1, SERIAL),
  transaction: (kv) => kv.transaction('t', (t) => t.get('{t}a'), SERIAL),
  status: (kv) => kv.status(),
  askNode: (kv, endpoint) => kv.askNode(endpoint, (calls, ms) => calls.storage(ms)),
  order: (kv) => kv.askAny((calls, ms) => calls.drain(false, ms)),
  watch: (kv, endpoint) =>
    kv
      .watch(endpoint, { intervalMs: 100 }, new AbortController().signal)
      [Symbol.asyncIterator]()
      .next(),
};

beforeAll(async () => {
  stage = new Stage();
  node = (await startNode(stage, 'n1', ['--init'])).client;
  await using kv = await connect([node]);
  await createNamespace(kv, SERIAL.namespace);
});

afterAll(async () => {
  await stage.clear();
});

function clientOf(endpoints: readonly Endpoint[], options: Partial<ClientOptions> = {}): KvClient {
  const env = systemEnv();
  const transport = new GrpcClientTransport(env);
  const kv = new KvClient({ ...env, endpoints, transport, routing: 'any', ...options });
  onTestFinished(() => void kv.close());
  return kv;
}

/** Returns the error of each call that failed. */
async function failuresOf(run: (call: Call) => Promise<unknown>): Promise<readonly string[]> {
  const ends = Object.entries(CALLS).map(([name, call]) =>
    run(call).then(
      () => [],
      (error: unknown) => [`${name}: ${String(error)}`],
    ),
  );
  return (await Promise.all(ends)).flat();
}

/** A proxy to the node whose existing connections can go stale. */
class Path {
  endpoint = { host: '127.0.0.1', port: 0 };
  accepted = 0;
  /** While false, the proxy resets new connections. */
  isUp = true;
  readonly #pairs = new Map<Socket, Socket>();
  readonly #server = createServer((near) => {
    this.accepted += 1;
    if (!this.isUp) return void near.resetAndDestroy();
    const far = dial(node.port, node.host);
    this.#pairs.set(near, far);
    for (const socket of [near, far]) socket.on('error', () => undefined);
    near.pipe(far).pipe(near);
  });

  static async open(): Promise<Path> {
    const path = new Path();
    await once(path.#server.listen(0, '127.0.0.1'), 'listening');
    path.endpoint.port = (path.#server.address() as AddressInfo).port;
    onTestFinished(() => {
      path.#server.close();
      for (const socket of [...path.#pairs].flat()) socket.destroy();
    });
    return path;
  }

  /** Like a NAT that lost its state, it answers later data with a reset, or with nothing. */
  forget(response: 'reset' | 'silence'): void {
    for (const [near, far] of this.#pairs) {
      far.unpipe().destroy();
      near.unpipe().resume();
      if (response === 'reset') near.once('data', () => near.resetAndDestroy());
    }
  }
}

it('every call outlasts a stall of the process that is longer than its timeout', async () => {
  const timeoutMs = LIMITS.dialMs;
  const warm = clientOf([node], { timeoutMs });
  await Promise.all([warm.get('k'), warm.status()]);
  const connecting = connect([node], { timeoutMs });
  const cold = failuresOf((call) => call(clientOf([node], { timeoutMs, failFast: true }), node));
  const connected = failuresOf((call) => call(warm, node));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutMs + 500);
  const ready = connecting.then((kv) => kv.close()).catch(String);
  expect(await Promise.all([cold, connected, ready])).toEqual([[], [], undefined]);
});

it.each(['reset', 'silence'] as const)(
  'every call outlasts a stale socket: %s',
  async (response) => {
    const failures = await failuresOf(async (call) => {
      const path = await Path.open();
      const kv = clientOf([path.endpoint], { failFast: true });
      await Promise.all([kv.get('k'), kv.status()]);
      path.forget(response);
      await call(kv, path.endpoint);
    });
    expect(failures).toEqual([]);
  },
);

it('a call does not try the stale sockets of many nodes one by one', async () => {
  const paths = await Promise.all(Array.from({ length: 10 }, () => Path.open()));
  const kv = clientOf(paths.map(({ endpoint }) => endpoint));
  await kv.put('k', 'v');
  await kv.clusters();
  for (const path of paths) path.forget('silence');
  expect((await kv.get('k')).text()).toBe('v');
});

it('every call keeps trying until the node can be reached', async () => {
  const calls: Call = async (_kv, endpoint) => await (await connect([endpoint])).close();
  const late = async (call: Call): Promise<void> => {
    const path = await Path.open();
    path.isUp = false;
    const ended = call(clientOf([path.endpoint]), path.endpoint);
    const returns = async (): Promise<void> => {
      await expect.poll(() => path.accepted, { timeout: 30_000, interval: 5 }).toBeGreaterThan(4);
      path.isUp = true;
    };
    await Promise.all([ended, returns()]);
  };
  expect(await Promise.all([failuresOf(late), late(calls)])).toEqual([[], undefined]);
});

it('a watch continues on a new connection, with the events that it missed', async () => {
  const path = await Path.open();
  const [kv, other] = [clientOf([path.endpoint]), clientOf([node])];
  const messages: string[] = [];
  let ticks = 0;
  const { signal } = new AbortController();
  for await (const { events } of kv.watch(path.endpoint, { intervalMs: 100 }, signal)) {
    messages.push(...events.map(({ message }) => message));
    if (++ticks === 10) break;
    if (ticks > 1) continue;
    path.forget('reset');
    await createNamespace(other, 'missed');
    await kv.status();
  }
  expect(messages.filter((message) => message.includes('missed'))).toHaveLength(1);
});

it('a node shows that it is busy while a call waits in a line, for longer than one attempt', async () => {
  const transport = new GrpcClientTransport(systemEnv());
  const connection = transport.connect(node);
  const holders = transport.connect(node);
  onTestFinished(() => {
    for (const one of [connection, holders]) one.close();
  });
  const key = Uint8Array.of(1);
  const takeTurn = (by: typeof connection, logical: number) =>
    new Promise((done) => {
      const turn = { age: { ms: Date.now(), logical, writerHi: 1, writerLo: 1 }, holdMs: 1_000 };
      const query = { key, keys: [key], keysOnly: false, turn, level: '', trace: false };
      by.operate({ kind: 'snapshot', ...SERIAL, ...query }, 30_000, done);
    });
  await takeTurn(holders, 0);
  const ahead = [takeTurn(holders, 1), takeTurn(holders, 2), takeTurn(holders, 3)];
  await ahead[0];
  expect(await takeTurn(connection, 4)).toMatchObject({ kind: 'read' });
  await Promise.all(ahead);
});
