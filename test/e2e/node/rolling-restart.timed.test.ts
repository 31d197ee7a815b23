import { once } from 'node:events';
import { connect as dial, createServer, type AddressInfo } from 'node:net';
import { Client, credentials } from '@grpc/grpc-js';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { startRouter, type RealRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { addressed, unaryCall } from '../router/api-suite.js';

const stage = new Stage();

afterAll(() => stage.clear());

/** A TCP load balancer that passes each connection to the next router whose `/readyz` passes. */
async function loadBalancer(routers: ReadonlyMap<string, RealRouter>): Promise<string> {
  let turn = 0;
  const isReady = ({ ready }: RealRouter): Promise<boolean> =>
    fetch(`http://${ready.http}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  const next = async (): Promise<RealRouter | undefined> => {
    const all = [...routers.values()];
    const checks = await Promise.all(all.map(isReady));
    const ready = all.filter((_, i) => checks[i]);
    return ready[turn++ % ready.length];
  };
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy());
    void next().then((router) => {
      if (router === undefined) return socket.destroy();
      const upstream = dial({ ...router.client, noDelay: true });
      upstream.on('error', () => socket.destroy());
      return socket.pipe(upstream).pipe(socket);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Writes a value and reads it back. */
type Caller = (key: string, value: string) => Promise<string | undefined>;

async function callersAt(address: string): Promise<Record<string, Caller>> {
  const kv = await connect(address, { timeoutMs: 20_000 });
  const grpc = new Client(address, credentials.createInsecure());
  onTestFinished(async () => {
    grpc.close();
    await kv.close();
  });
  return {
    library: async (key, value) => {
      await kv.put(key, value);
      return (await kv.get(key)).text();
    },
    unary: async (key, value) => {
      const write = { ...addressed(key), value: utf8Encode(value), version: new Uint8Array(0) };
      await unaryCall(grpc, KvService.put, write);
      const read = await unaryCall(grpc, KvService.get, addressed(key));
      return read.value && utf8Decode(read.value);
    },
  };
}

// Each node may warm up for 20 s.
it('fails no operation while two routers, and then the nodes, restart in turn', async () => {
  const cluster = await RealCluster.start(stage, 3);
  const routers = new Map<string, RealRouter>();
  const start = async (name: string): Promise<void> => {
    const own = ['--drain-delay', '300ms', '--workers', name === 'r1' ? '1' : '2'];
    routers.set(name, await startRouter(stage, name, ['--join', cluster.endpoints(), ...own]));
  };
  await Promise.all([start('r1'), start('r2')]);
  const callers = await callersAt(await loadBalancer(routers));
  const problems: string[] = [];
  const state = { step: 'the start' };
  const load = Object.entries(callers).flatMap(([kind, call]) =>
    ['a', 'b'].map(async (key) => {
      let count = 0;
      for (; state.step !== 'done' && problems.length < 10; count++) {
        const read = await call(`${kind}:${key}`, `v${count}`).catch(String);
        if (read !== `v${count}`) problems.push(`${kind}, during ${state.step}: ${read}`);
      }
      return count;
    }),
  );
  for (const [name, { process }] of [...routers]) {
    state.step = `the restart of ${name}`;
    process.signal('SIGTERM');
    expect((await process.ended).code).toBe(0);
    await start(name);
  }
  for (const { ready, process } of cluster.running()) {
    state.step = `the restart of ${ready.name}`;
    await process.stop();
    await cluster.restart(ready.name);
    await cluster.settled();
  }
  state.step = 'done';
  const counts = await Promise.all(load);
  expect(problems).toEqual([]);
  expect(Math.min(...counts)).toBeGreaterThan(20);
}, 180_000);
