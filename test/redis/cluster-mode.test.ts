import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { defined } from '../support/defined.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { endpointOf, FAST_GOSSIP, type RealNode } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';
import { SocketClient } from '../support/redis/socket-client.js';
import { testAuthority, writeTlsDir, type TlsFiles } from '../support/security/certificates.js';
import { tool } from './tools.js';

/** Each takes one seed's port and the TLS files, and prints `listed COUNT`, `set KEY` and `error`. */
const PROGRAMS = {
  ioredis: () => [process.execPath, tool('ioredis-cluster.mjs')],
  'redis-py': () => [tool('python'), join(ROOT, 'test/redis/clients/redis_py_cluster.py')],
  'go-redis': () => [tool('go-redis'), 'cluster'],
};
const POLL = { timeout: 50_000, interval: 200 };

const stage = new Stage();
const cluster = new RealCluster(stage, FAST_GOSSIP);
const programs = new Map<string, StagedProcess>();
let admin: TlsFiles;

function events(program: StagedProcess, kind: string): string[] {
  return program.stdout.match(new RegExp(`(?<=^${kind} ).*(?=\n)`, 'gm')) ?? [];
}

async function send({ ready }: RealNode, commands: readonly string[]): Promise<unknown[]> {
  const client = await SocketClient.open(ready.redis, admin);
  return await client.pipeline(commands).finally(() => client.socket.destroy());
}

async function kv(line: string): Promise<void> {
  const env = { KV_ENDPOINTS: cluster.endpoints(), KV_CA: 'ca.crt', KV_CERT: 'admin.crt' };
  const { code, stderr } = await stage.command(line.split(' '), { cwd: stage.dir, env });
  expect(code, stderr).toBe(0);
}

/** Waits until every listener names all three, and returns the first. */
async function master(): Promise<RealNode> {
  const named = async (node: RealNode): Promise<string[]> =>
    String(await send(node, ['CLUSTER NODES'])).match(/\S+(?=@)/g) ?? [];
  for (const node of cluster.running()) await expect.poll(() => named(node), POLL).toHaveLength(3);
  const [first] = await named(cluster.node('n1'));
  return defined(cluster.running().find(({ ready }) => ready.redis === first));
}

/** Waits until every program has written ten more keys. */
async function progress(): Promise<void> {
  const goals = [...programs].map(([name, one]) => ({
    name,
    one,
    n: events(one, 'set').length + 10,
  }));
  const behind = (): string[] =>
    goals
      .filter(({ one, n }) => events(one, 'set').length < n)
      .map(({ name, one }) => `${name}: ${one.stdout.slice(-200)}${one.stderr.slice(-400)}`);
  await expect.poll(behind, POLL).toEqual([]);
}

/** Starts the programs anew, with their master as the only seed. */
async function connect(env: Record<string, string> = {}): Promise<RealNode> {
  const node = await master();
  const files = ['ca.crt', 'admin.crt', 'admin.key'].map((file) => join(stage.dir, file));
  const { port } = endpointOf(defined(node.ready.redis));
  const prepare = (): Promise<unknown> => send(node, ['FLUSHDB', 'MSET first:a 1 first:b 2']);
  await expect.poll(prepare, POLL).toEqual(['+OK', '+OK']);
  for (const [name, command] of Object.entries(PROGRAMS))
    programs.set(name, stage.run([...command(), `${port}`, ...files], { env }));
  await progress();
  return node;
}

/** Expects that the programs go on without this node, and that their writes are there. */
async function expectFailover(from: RealNode): Promise<void> {
  await progress().finally(() => Promise.all([...programs.values()].map((one) => one.kill())));
  const other = defined(cluster.running().find((node) => node !== from));
  for (const program of programs.values()) {
    const keys = events(program, 'set');
    expect(await send(other, [`MGET ${keys.join(' ')}`])).toEqual([keys]);
    expect(events(program, 'listed')).toEqual(['2']);
  }
}

function start(name: string, ...flags: string[]): Promise<RealNode> {
  const tlsDir = join(stage.dir, `tls-${name}`);
  return cluster.startNode(name, ['--tls-dir', tlsDir, '--redis-listen', '127.0.0.1:0', ...flags]);
}

beforeAll(async () => {
  const authority = await testAuthority();
  admin = await authority.user('admin');
  writeTlsDir(stage.dir, admin, 'admin');
  for (const name of ['n1', 'n2', 'n3'])
    writeTlsDir(join(stage.dir, `tls-${name}`), await authority.node(name));
  const { ready } = await start('n1', '--init');
  await Promise.all(['n2', 'n3'].map((name) => start(name, '--join', ready.listen)));
  await kv('namespace create redis --mode serial');
}, 180_000);

afterAll(() => stage.clear());

describe(
  'clients in cluster mode, over TLS, move to another listener',
  { timeout: 180_000 },
  () => {
    it('when their node is drained', async () => {
      const node = await connect();
      await kv(`node drain ${node.ready.name}`);
      await expectFailover(node).finally(() => kv(`node resume ${node.ready.name}`));
    });

    it('when their node is paused', async () => {
      const node = await connect({ EXPECT_PAUSE: '1' });
      node.process.signal('SIGSTOP');
      await expectFailover(node).finally(() => node.process.signal('SIGCONT'));
    });

    it.each(['SIGTERM', 'SIGKILL'] as const)('when their node gets %s', async (signal) => {
      const node = await connect();
      node.process.signal(signal);
      await node.process.ended;
      await expectFailover(node).finally(() => start(node.ready.name));
    });
  },
);
