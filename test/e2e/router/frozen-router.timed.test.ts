import { once } from 'node:events';
import { connect as dial, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/grpc/connect.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { endpointOf, startNode } from '../../support/processes/real-node.js';
import { startRouter, type RealRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { testAuthority, writeTlsDir, type TlsFiles } from '../../support/security/certificates.js';

/** How long the load balancer's checks take to notice. */
const SWITCH_MS = 1_500;

const CALLS: Readonly<Record<string, (kv: KvClient) => Promise<unknown>>> = {
  get: (kv) => kv.get('k'),
  puts: (kv) => Promise.all(Array.from({ length: 50 }, (_, i) => kv.put(`k${i}`, 'v'))),
  'large put': (kv) => kv.put('large', new Uint8Array(100_000)),
  scan: (kv) => kv.scan({ tag: 't' }).count(),
  status: (kv) => kv.status(),
};

/** Like most load balancers, it leaves established connections alone. */
async function loadBalancer(choose: () => RealRouter): Promise<string> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = dial({ ...choose().client, noDelay: true });
    near.on('error', () => far.destroy());
    far.on('error', () => near.destroy());
    near.pipe(far).pipe(near);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it.each(['plain', 'TLS'])(
  'no call fails when a router freezes behind a balancer: %s',
  async (kind) => {
    const stage = new Stage();
    onTestFinished(() => stage.clear());
    const authority = await testAuthority();
    const tlsDir = (files: TlsFiles, stem: string): string[] =>
      kind === 'TLS' ? ['--tls-dir', writeTlsDir(join(stage.dir, stem), files, stem)] : [];
    const node = await startNode(stage, 'n1', [
      '--init',
      ...tlsDir(await authority.node('n1'), 'node'),
    ]);
    const flags = [
      '--join',
      node.ready.listen,
      ...tlsDir(await authority.router('edge'), 'router'),
    ];
    const [frozen, spare] = await Promise.all([
      startRouter(stage, 'r1', flags),
      startRouter(stage, 'r2', flags),
    ]);
    let switchMs = Infinity;
    const address = await loadBalancer(() => (performance.now() < switchMs ? frozen : spare));
    const options = kind === 'TLS' ? { tls: await authority.user('admin') } : {};
    const open = async (at = address): Promise<KvClient> => {
      const kv = await connect(at, options);
      onTestFinished(() => kv.close());
      return kv;
    };
    const calls = new Map<string, () => Promise<unknown>>([
      ['connect', async () => (await open()).get('k')],
    ]);
    // Commands neither connect first nor wait for a node that refuses them.
    for (const [name, call] of Object.entries(CALLS)) {
      const env = systemEnv();
      const transport = new GrpcClientTransport(env, options);
      const kv = new KvClient({
        ...env,
        transport,
        endpoints: [endpointOf(address)],
        failFast: true,
      });
      onTestFinished(() => kv.close());
      calls.set(`first ${name}`, () => call(kv));
    }
    const warmUp = await open(spare.ready.listen);
    for (const [name, call] of Object.entries(CALLS)) {
      const kv = await open();
      await call(warmUp);
      await call(kv);
      calls.set(name, () => call(kv));
    }

    frozen.process.signal('SIGSTOP');
    switchMs = performance.now() + SWITCH_MS;
    const failures: string[] = [];
    await Promise.all(
      [...calls].map(([name, call]) =>
        call()
          .then(call)
          .catch((error: unknown) => failures.push(`${name}: ${String(error)}`)),
      ),
    );
    frozen.process.signal('SIGCONT');
    expect(failures).toEqual([]);
  },
);
