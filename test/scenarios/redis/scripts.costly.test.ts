import { beforeAll, describe, expect, it } from 'vitest';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace, DataStage, type StageClient } from '../../support/redis/data-stage.js';
import { scriptsWithin } from '../../support/redis/script-runs.js';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis' });
});

/** Connects to a listener whose requests each take this long. */
function connect(delayMs: number, limitMs?: number): StageClient {
  const scripts = scriptsWithin(limitMs);
  const stage = new DataStage(cluster, {
    prepareScript: (args, client) => scripts.prepare(args, client),
  });
  stage.route = (_, send) =>
    new Promise<void>((resolve) => cluster.scheduler.after(delayMs, resolve)).then(send);
  return stage.connect();
}

const script = (source: string): string[] => ['EVAL', source, '0'];

describe('a script that computes its keys', () => {
  it('runs once for them all, and gets the time of a large transaction', async () => {
    const client = connect(600);
    const source = "for i = 1, 1000 do redis.call('incr', 'hits:' .. i) end return 1";
    expect(await client.call(script(source))).toBe(1);
    expect(await client.call('MGET hits:1 hits:1000')).toEqual(['1', '1']);
  });

  it.each([
    "local i = 0 repeat i = i + 1 until redis.call('get', 'seek:' .. i) return i",
    "redis.call('get', 'seek:1') local v = redis.call('get', 'seek:3') while not v do end return 3",
    "redis.call('get', 'seek:1') return #redis.call('get', 'seek:3')",
  ])('does not depend on the keys that it has not read yet: %s', async (source) => {
    const client = connect(0, 200);
    await client.call('SET seek:3 abc');
    expect(await client.call(script(source))).toBe(3);
  });

  it('is told to declare them, if each follows from the value of the last', async () => {
    const client = connect(20);
    const links = Array.from({ length: 200 }, (_, i) => `link:${i} link:${i + 1}`);
    await client.call(`MSET ${links.join(' ')}`);
    const source = "local at = 'link:0' while at do at = redis.call('get', at) end";
    expect(await client.call(script(source))).toMatch(/^-ERR KV_USAGE not applied: .* in KEYS/);
  });
});

describe('a transaction', () => {
  const transfer = async (source: string): Promise<unknown[]> => {
    const client = connect(0);
    await client.call('SET balance 10');
    const reply = await client.transaction('DECR balance', script(source));
    return [Array.isArray(reply) ? 'applied' : 'refused', await client.call('GET balance')];
  };

  it.each([
    "redis.call('lpush', 'log', 1)",
    "redis.call('set', '', 1)",
    'local t = {} t[1] = t return t',
    `return 1${' '.repeat(1024 * 1024)}`,
  ])('writes nothing if kv refuses its script: %#', async (source) => {
    expect(await transfer(source)).toEqual(['refused', '10']);
  });

  it.each(["error('own')", "redis.pcall('lpush', 'log', 1) return 1", 'return +'])(
    'applies if its script ends as it may in Redis: %s',
    async (source) => {
      expect(await transfer(source)).toEqual(['applied', '9']);
    },
  );
});
