import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const IN_FLIGHT = 16;
/** The length of a measurement window, in operations. */
const WINDOW = 1_000;

let stage: Stage;
let cluster: RealCluster;
let client: KvClient;

beforeAll(async () => {
  stage = new Stage();
  cluster = await RealCluster.start(stage, 3, FAST_GOSSIP);
  client = cluster.client();
});

afterAll(async () => {
  client.close();
  await stage.clear();
});

/** Returns the version of a key on each replica, as `kv ring owners` reports it. */
async function versions(key: string): Promise<readonly (string | undefined)[]> {
  const { replicas } = await client.owners(utf8Encode(key), { offline: false });
  return replicas.map((replica) => replica.version);
}

it('kv gossip shows the configured interval', async () => {
  const { stdout } = await stage.command(['gossip', '-e', cluster.endpoints()]);
  expect(stdout).toContain('every 500ms');
});

describe('three node processes under quorum load', () => {
  it('lose no writes and fail no requests when one is killed, and read-repair it after its restart', async () => {
    const load = new QuorumLoad(client, IN_FLIGHT);
    await load.more(500);
    await cluster.node('n3').process.kill();
    await load.more(500);
    for (const name of ['n1', 'n2'])
      await cluster.until(name, ({ nodes }) =>
        nodes.some((node) => node.name === 'n3' && node.liveness === 'down'),
      );
    await load.more(200);
    await load.stop();
    expect(await load.lost()).toEqual([]);

    await cluster.startNode('n3');
    await cluster.settled();
    const [key = ''] = load.keys();
    // n3 missed the latest writes to every key, and only a read repairs it.
    expect(new Set(await versions(key)).size).toBe(2);
    expect(await load.lost('all')).toEqual([]);
    for (const each of load.keys()) expect(new Set(await versions(each)).size).toBe(1);

    const { code, document } = await stage.json(['ring', 'owners', key, '-e', cluster.endpoints()]);
    expect(code).toBe(0);
    const { replicas } = document.result as { replicas: { version: string; copy: string }[] };
    expect(replicas.map(({ copy }) => copy)).toEqual(['present', 'present', 'present']);
    expect(new Set(replicas.map(({ version }) => version)).size).toBe(1);
  });

  it('fail no requests while one drains, exits with 0 and restarts', async () => {
    const load = new QuorumLoad(client, IN_FLIGHT);
    await load.more(200);
    const { process } = cluster.node('n2');
    process.signal('SIGTERM');
    expect(await process.ended).toEqual({ code: 0, signal: null });
    await cluster.startNode('n2');
    await load.more(200);
    await cluster.settled();
    await load.stop();
    expect(await load.lost()).toEqual([]);
  });

  it('keep over 40% of their throughput when one is paused', async () => {
    // The restarted nodes have new ports, and this client must use all three.
    client.close();
    client = cluster.client();
    const load = new QuorumLoad(client, IN_FLIGHT);
    await load.more(WINDOW);
    const before = await rate(load);
    cluster.node('n3').process.signal('SIGSTOP');
    await load.renewed();
    const during = await rate(load);
    cluster.node('n3').process.signal('SIGCONT');
    await load.more(200);
    await load.stop();
    const ratio = during / before;
    console.log(`quorum operations with one of three nodes stopped: ${ratio.toFixed(2)} of before`);
    expect(ratio).toBeGreaterThan(0.4);
    expect(await load.lost()).toEqual([]);
    await cluster.settled();
  });
});

// A direct call may notice the stopped node first, and then no later call needs a hedge.
it.each([
  { direct: false, way: 'hedgesWon' },
  { direct: true, way: 'direct' },
] as const)(
  'operations that were sent to a stopped node complete without a timeout, and apply once (direct: $direct)',
  async ({ direct, way }) => {
    const namespace = `counters-${direct}`;
    const create = ['namespace', 'create', namespace, '--mode', 'serial'];
    expect((await stage.command([...create, '-e', cluster.endpoints()])).code).toBe(0);
    await using own = cluster.client(undefined, { direct });
    // The first attempt gets all of this time, so a retry after its timeout cannot succeed.
    const once = { timeoutMs: LIMITS.requestMs };
    const counters = { namespace, ...once };
    const keys = Array.from({ length: 30 }, (_, i) => `stopped-${i}`);
    const coordinators = new Set<string>();
    let rounds = 0;
    const round = async (key: string): Promise<void> => {
      const { coordinator } = await own.put(key, `${rounds}`, once);
      coordinators.add(coordinator);
      expect((await own.get(key, once)).text()).toBe(`${rounds}`);
      expect((await own.add(key, 1, counters)).value).toBe(BigInt(rounds + 1));
    };
    for (const name of ['n1', 'n2', 'n3']) {
      const { process } = cluster.node(name);
      coordinators.clear();
      for (; !coordinators.has(name); rounds++) for (const key of keys) await round(key);
      process.signal('SIGSTOP');
      try {
        for (const key of keys) await round(key);
        rounds += 1;
      } finally {
        process.signal('SIGCONT');
      }
      await cluster.settled();
    }
    expect(own.stats()[way]).toBeGreaterThan(0);
    await Promise.all(keys.map(round));
  },
);

/** Operations per second in the median of five windows, so that one hiccup does not decide. */
async function rate(load: QuorumLoad): Promise<number> {
  const rates: number[] = [];
  while (rates.length < 5) {
    const startMs = performance.now();
    await load.more(WINDOW);
    rates.push((WINDOW * 1_000) / (performance.now() - startMs));
  }
  return rates.sort((a, b) => a - b)[2]!;
}
