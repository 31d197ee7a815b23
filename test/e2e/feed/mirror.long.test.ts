import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../../support/processes/staged-process.js';
import { SocketClient } from '../../support/redis/socket-client.js';
import { collect } from '../../support/scan/scan-cluster.js';

const SHOP = { namespace: 'shop' } as const;
const SLOW = { timeout: 60_000 } as const;
const stage = new Stage();
let source: RealCluster;
let other: string;
let client: KvClient;
let target: KvClient;

async function kv(line: string, endpoints = source.endpoints()): Promise<string> {
  const end = await stage.command([...line.split(' '), '-e', endpoints], { cwd: stage.dir });
  expect(end).toMatchObject({ code: 0 });
  return end.stdout;
}

beforeAll(async () => {
  const targets = new RealCluster(stage);
  [
    source,
    {
      ready: { listen: other },
    },
  ] = await Promise.all([
    RealCluster.start(stage, 3, [...FAST_GOSSIP, '--redis-listen', '127.0.0.1:0']),
    targets.startNode('other', ['--init']),
  ]);
  [client, target] = [source.client(), targets.client()];
  await Promise.all([
    kv('namespace create shop --changes 24h'),
    kv('namespace create shop', other),
    kv('namespace create copy', other),
  ]);
});

afterAll(async () => {
  await stage.clear();
  await Promise.all([client.close(), target.close()]);
});

/** Puts, overwrites and deletes, so that each key's last change is soon its final one. */
class Churn {
  #count = 0;
  #isStopped = false;
  readonly #loops = Promise.all([this.#loop(), this.#loop()]);

  async more(writes: number): Promise<void> {
    const goal = this.#count + writes;
    await expect.poll(() => this.#count, SLOW).toBeGreaterThan(goal);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loops;
  }

  async #loop(): Promise<void> {
    do {
      const n = this.#count++;
      const key = `k${(n >> 1) + (n % 7) * 5}`;
      const ttlMs = n % 3 === 0 ? 3_600_000 : undefined;
      const write =
        n % 5 === 0 ? client.delete(key, SHOP) : client.put(key, `${n}`, { ttlMs, ...SHOP });
      await write.catch((error: unknown) => expect(error).toBeInstanceOf(KvError));
    } while (!this.#isStopped);
  }
}

/** The process is `kv changes` itself, and it counts as ended once the import has ended too. */
function startPipe(): StagedProcess {
  const program = `'${process.execPath}' '${join(ROOT, 'bin/run.js')}'`;
  const changes = `${program} changes -n shop --snapshot --follow --cursor-file shop.cursor --accept-pipe-loss`;
  const line = `exec ${changes} > >(${program} import - -n shop -e ${other})`;
  return stage.run(['bash', '-c', line], {
    cwd: stage.dir,
    env: { KV_ENDPOINTS: source.endpoints() },
  });
}

const MIRROR = 'mirror -n shop --to-namespace copy --cursor-file copy.cursor --to';

function startMirror(): StagedProcess {
  return stage.kv(`${MIRROR} ${other} --follow -e ${source.endpoints()}`.split(' '), {
    cwd: stage.dir,
  });
}

async function contentOf(reader: KvClient, namespace: string): Promise<readonly string[]> {
  const entries = await collect(reader.scan({ namespace, level: 'all' }));
  const lines = entries.map((one) => `${one.keyText()} ${one.text()} ${one.expiresAtMs ?? ''}`);
  return lines.sort();
}

it('a mirror that follows sends each value to one node of its target, not to every replica', async () => {
  await kv('namespace create away --changes 1h', other);
  const line = `mirror -n away -e ${other} --to ${source.endpoints()} --to-namespace default --cursor-file away.cursor -f`;
  const running = stage.kv(line.split(' '), { cwd: stage.dir });
  for (const round of ['a', 'b', 'c']) {
    const entries = Array.from({ length: 100 }, (_, i) => [`${round}${i}`, 'v'] as const);
    await target.putMany(entries, { namespace: 'away' });
    await expect
      .poll(() => contentOf(client, 'default'), SLOW)
      .toEqual(await contentOf(target, 'away'));
  }
  await running.kill();
  for (const name of ['n1', 'n2', 'n3']) {
    const metrics = await fetch(`http://${source.node(name).ready.http}/metrics`);
    expect(await metrics.text()).toMatch(/^kv_direct_operations_total\S* 0$/m);
  }
});

it(
  'keeps two copies equal through kills of nodes and consumers, a join and a decommission',
  { timeout: 240_000 },
  async () => {
    await client.putMany(
      Array.from({ length: 500 }, (_, i) => [`k${i}`, 'old']),
      SHOP,
    );
    const churn = new Churn();
    let consumers = [startPipe(), startMirror()];
    const arrives = async (key: string): Promise<void> => {
      await client.put(key, 'here', SHOP);
      for (const namespace of ['shop', 'copy'])
        await expect
          .poll(async () => (await target.get(key, { namespace })).found, SLOW)
          .toBe(true);
    };
    await arrives('first');
    await source.node('n1').process.kill();
    await arrives('without n1');
    await Promise.all(consumers.map((one) => one.kill()));
    await churn.more(200);

    // The node that leaves is one of only two that noted those writes.
    const { listen, peer } = source.node('n1').ready;
    await source.startNode('n1', ['--listen', listen, '--peer-listen', peer]);
    await source.startNode('n4', ['--join', listen]);
    await kv('cluster commit --yes');
    await kv('node decommission n2 --confirm n2');
    await source.node('n2').process.ended;
    await source.node('n3').process.kill();
    consumers = [startPipe(), startMirror()];
    await arrives('without n2 and n3');
    await source.startNode('n3');
    await churn.stop();
    await source.settled();

    await consumers[1]?.kill();
    await client.delete('first', SHOP);
    expect(await kv(`${MIRROR} ${other}`)).toMatch(/^copied \d+ changes? to namespace copy/);
    const wanted = await contentOf(client, 'shop');
    expect(wanted.length).toBeGreaterThan(300);
    // A write that failed may still reach a quorum, and then the feed.
    await expect
      .poll(async () => [await kv(`${MIRROR} ${other}`), await contentOf(target, 'copy')][1], SLOW)
      .toEqual(wanted);
    await expect.poll(() => contentOf(target, 'shop'), SLOW).toEqual(wanted);
    await consumers[0]?.kill();
  },
);

it('prints what Redis clients change, and exits with 65 at a gap', async () => {
  const redis = await SocketClient.open(source.node('n1').ready.redis);
  await redis.call('SET old 0');
  await kv('namespace alter redis --changes 1h');
  const piped = 'changes -n redis --cursor-file redis.cursor';
  const unsafe = await stage.command(piped.split(' '), { cwd: stage.dir });
  expect([unsafe.code, unsafe.stderr]).toEqual([2, expect.stringContaining('kv help mirror')]);
  const changes = `${piped} --accept-pipe-loss`;
  expect(await kv(changes)).toBe('');
  await redis.call('INCR visits');
  expect(JSON.parse(await kv(changes))).toMatchObject({ change: 'put', key: 'visits', value: '1' });
  await redis.call('FLUSHDB');
  expect((await kv(`${changes} -o table`)).match(/delete +\w+/g)?.sort()).toEqual([
    'delete  old',
    'delete  visits',
  ]);

  await kv('namespace alter redis --changes off');
  const mirror = `mirror -n redis --to ${other} --to-namespace copy --cursor-file redis.cursor`;
  const refused = await stage.command(`${mirror} -e ${source.endpoints()}`.split(' '), {
    cwd: stage.dir,
  });
  expect(refused).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('only printed') as string,
  });
  const end = await stage.command(`${changes} -e ${source.endpoints()}`.split(' '), {
    cwd: stage.dir,
  });
  expect(end).toMatchObject({
    code: 65,
    stderr: expect.stringMatching(/turned off[^]*redis\.cursor/) as string,
  });
});

it('a payment does not apply again after a move to another cluster', async () => {
  await kv('namespace create bank --mode serial --changes 24h');
  await kv('namespace create bank --mode serial', other);
  const pay = 'txn -n bank --id payment --add ada=-5 --add bob=5';
  await kv(pay);
  await kv(`mirror -n bank --to ${other} --cursor-file bank.cursor`);
  await kv(pay, other);
  expect(await kv('get -n bank bob', other)).toBe('5');
});
