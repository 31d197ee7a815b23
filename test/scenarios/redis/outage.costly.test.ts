import { beforeAll, describe, expect, it } from 'vitest';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const TIMEOUT_MS = 2_500;
const DEAD = ['n4', 'n5'];
const UNAVAILABLE: unknown = expect.stringMatching(/^-ERR KV_UNAVAILABLE not applied/);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(5, 1, withLittleUpkeep);
  await addNamespace(cluster, { name: 'redis' });
  for (const name of DEAD) cluster.kill(name);
  await cluster.until(() => DEAD.every((name) => cluster.sees('n1', name) === 'down'));
});

const isLost = (key: string): boolean =>
  DEAD.every((name) => cluster.replicas('n1', key).includes(name));
const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

async function within<T>(limitMs: number, work: () => Promise<T>): Promise<T> {
  const startMs = cluster.scheduler.nowMs();
  const result = await work();
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(limitMs);
  return result;
}

describe('while some ranges have no quorum', () => {
  it.each([
    { line: 'SET * 1', reply: '+OK', value: '1' },
    { line: 'INCR *', reply: 1, value: '1' },
    { line: 'GET *', reply: null, value: null },
  ])('a pipeline of $line fails only there, and locks nothing', async ({ line, reply, value }) => {
    const keys = keysOf(line.slice(0, 3), 150);
    const client = new MemoryListener(cluster, 'n1').connect();
    await client.call('PING');
    const lines = keys.map((key) => line.replace('*', key));
    const replies = await within(TIMEOUT_MS, () => client.pipeline(lines));
    expect(keys.some(isLost)).toBe(true);
    expect(replies).toEqual(keys.map((key) => (isLost(key) ? UNAVAILABLE : reply)));
    const healthy = keys.filter((key) => !isLost(key));
    const other = new MemoryListener(cluster, 'n2').connect();
    const values = await within(500, () => other.call(['MGET', ...healthy]));
    expect(values).toEqual(healthy.map(() => value));
  });

  it('a healthy command succeeds behind any number of lost ones', async () => {
    const keys = keysOf('behind', 1_000);
    const lines = [...keys.filter(isLost), keys.filter((key) => !isLost(key))[0]!];
    const client = new MemoryListener(cluster, 'n1').connect();
    const replies = await client.pipeline(lines.map((key) => `SET ${key} 1`));
    expect(replies.at(-1)).toBe('+OK');
  });

  it('a healthy command succeeds if it arrives while a lost one waits', async () => {
    const keys = keysOf('later', 50);
    const client = new MemoryListener(cluster, 'n1').connect();
    client.send([`INCR ${keys.filter(isLost)[0]!}`]);
    await cluster.scheduler.advance(100);
    client.send([`INCR ${keys.filter((key) => !isLost(key))[0]!}`]);
    expect(await client.take(2)).toEqual([UNAVAILABLE, 1]);
  });

  it('a transaction does not fail with those of other connections', async () => {
    const keys = keysOf('account', 50);
    const healthy = keys.filter((key) => !isLost(key));
    const lost = keys.filter(isLost);
    const listener = new MemoryListener(cluster, 'n1');
    const clients = [lost[0]!, healthy[1]!, lost[1]!, healthy[2]!].map((to) => {
      const client = listener.connect();
      client.send(['MULTI', `DECR ${healthy[0]!}`, `INCR ${to}`, 'EXEC']);
      return client;
    });
    const replies = [];
    for (const client of clients) replies.push((await client.take(4)).at(-1));
    expect(replies).toEqual([UNAVAILABLE, [-1, 1], UNAVAILABLE, [-2, 1]]);
  });

  it.each([
    ['MSET', (keys: string[]) => keys.flatMap((key) => [key, '1'])],
    ['MGET', (keys: string[]) => keys],
    ['WATCH', (keys: string[]) => keys],
  ])('a large %s waits for them no longer than a small one', async (name, argsOf) => {
    const client = new MemoryListener(cluster, 'n1').connect();
    const command = [name, ...argsOf(keysOf('large', 1_100))];
    expect(await within(TIMEOUT_MS, () => client.call(command))).toEqual(UNAVAILABLE);
  });
});

it('a large command ends within the timeout if replicas have only just frozen', async () => {
  const frozen = await BootedCluster.of(5, 1, withLittleUpkeep);
  await addNamespace(frozen, { name: 'redis' });
  const [reader, writer] = ['n1', 'n2'].map((name) => new MemoryListener(frozen, name).connect());
  for (const name of DEAD) frozen.at(name).process.pause();
  reader?.send([['MGET', ...keysOf('read', 600)]]);
  writer?.send([['MSET', ...keysOf('written', 600).flatMap((key) => [key, '1'])]]);
  await frozen.scheduler.advance(TIMEOUT_MS + 100);
  expect([reader?.replies, writer?.replies]).toEqual([[UNAVAILABLE], [UNAVAILABLE]]);
});

it.each([0, 300, 600, 900])(
  'no command fails that arrives after an isolation of its node, which ends %i ms into a second',
  async (offsetMs) => {
    const healing = await BootedCluster.of(4, 1, withLittleUpkeep);
    await addNamespace(healing, { name: 'redis' });
    const client = new MemoryListener(healing, 'n1').connect();
    const sendFor = async (prefix: string, ms: number): Promise<number> => {
      const keys = keysOf(prefix, ms / 100);
      for (const key of keys) {
        client.send([`SET ${key} 1`]);
        await healing.scheduler.advance(100);
      }
      return keys.length;
    };
    healing.isolate('n1');
    const during = await sendFor('during', 15_000 + offsetMs);
    healing.network.healAll();
    const after = await sendFor('after', 3_000);
    const replies = await client.take(during + after);
    expect(replies[0]).toMatch(/^-ERR/);
    expect(replies.slice(during)).toEqual(Array.from({ length: after }, () => '+OK'));
  },
);
