import { beforeAll, expect, it } from 'vitest';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace, DataStage } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const WIDTH = 4_000;
const names = (prefix: string): string[] =>
  Array.from({ length: WIDTH }, (_, i) => `${prefix}${i}`);
const pairs = names('f').flatMap((name) => [name, name]);
let cluster: BootedCluster;
let access: CallerAccess;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis' });
  access = new MemoryListener(cluster, 'n1').openAccess();
});

it.each<[string, string[][], unknown]>([
  ['HSET', [['HSET', 'h', ...pairs]], WIDTH],
  ['HMGET', [['HMGET', 'h', ...names('f')]], names('f')],
  ['HDEL', [['HDEL', 'h', ...names('f')]], WIDTH],
])('%s with many arguments lets other connections run', async (_, commands, reply) => {
  const real = cluster.at('n1').process;
  let looks = 0;
  let turns = 0;
  // Each look at this clock finds that time has passed.
  const clock = overriding(real, {
    monotonicMs: () => real.monotonicMs() + ++looks * 5,
    after: (delayMs, run) => {
      if (delayMs === 0) turns += 1;
      return real.after(delayMs, run);
    },
  });
  const listener = new MemoryListener(cluster, 'n1', { clock, timeoutMs: 20_000 });
  const client = listener.connect(() => overriding(access, { close: () => undefined }));
  expect((await client.pipeline(commands)).at(-1)).toEqual(reply);
  expect(turns).toBeGreaterThan(4);
  listener.server.close();
});

it.each(['DEL', 'UNLINK'])('%s cannot name even one key over 10,000 times', async (name) => {
  const stage = new DataStage(cluster);
  const reply = await stage.connect().call([name, ...Array.from({ length: 10_001 }, () => 'k')]);
  expect([reply, stage.requests]).toEqual([expect.stringContaining('at most 10000 keys'), []]);
});

it('CLIENT LIST takes more ids than a listener has connections', async () => {
  const listener = new MemoryListener(cluster, 'n1');
  const client = listener.connect();
  const [id] = await client.pipeline([['CLIENT', 'ID']]);
  const others = ['CLIENT', 'LIST', 'ID', ...Array.from({ length: 10_001 }, (_, i) => `-${i + 1}`)];
  expect(
    await client.pipeline([others, [...others, JSON.stringify(id)], [...others, 'x']]),
  ).toEqual([
    '',
    expect.stringMatching(/^id=\d+ .*\n$/),
    expect.stringContaining('Invalid client ID'),
  ]);
  listener.server.close();
});

it('a key that a command names several times counts as it does in Redis', async () => {
  const client = new DataStage(cluster).connect();
  const commands = ['MSET a 1 b 2 a 3', 'MGET a b a c', 'EXISTS a a b c', 'DEL a b a'];
  expect(await client.pipeline(...commands)).toEqual(['OK', ['3', '2', '3', null], 3, 2]);
});

it('a pipeline fills one large hash in no more batches than small ones', async () => {
  const stage = new DataStage(cluster);
  const fields = names('f').slice(0, 3_000);
  const value = 'v'.repeat(50);
  const replies = await stage.connect().pipeline(...fields.map((f) => `HSET big ${f} ${value}`));
  expect(new Set(replies)).toEqual(new Set([1]));
  expect(stage.takeKinds().length).toBeLessThanOrEqual(10);
});
