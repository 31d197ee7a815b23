import { expect } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { Prng } from '../../../src/stdx/prng.js';
import { RealCluster } from './real-cluster.js';
import { Stage } from './stage.js';
import { TolerantLoad } from './tolerant-load.js';

const NODES = ['n1', 'n2', 'n3'];
const IN_FLIGHT = 16;
/** The maximum number of attempts before and after the kill. */
const BEFORE = 300;
const AFTER = 40;
/** The minimum number of rounds for a meaningful test. */
const MIN = 3;

/** The number of kill rounds, and the time after which no new round starts. */
export interface KillPlan {
  readonly rounds: number;
  readonly seed: number;
  readonly withinMs: number;
}

/**
 * Checks that killing nodes under quorum load loses no acknowledged write.
 *
 * Each round kills one or two of three nodes at a random moment, restarts them and reads back the
 * acknowledged writes. The writes of all rounds are read again at the end.
 */
export async function killRounds({ rounds, seed, withinMs }: KillPlan): Promise<void> {
  const untilMs = performance.now() + withinMs;
  const stage = new Stage();
  const cluster = await RealCluster.start(stage, NODES.length);
  const prng = new Prng(seed);
  const loads: TolerantLoad[] = [];
  try {
    while (loads.length < rounds && (loads.length < MIN || performance.now() < untilMs)) {
      const name = `round-${loads.length}`;
      const load = await withClient(cluster, async (client) => {
        const running = new TolerantLoad(client, { name, inFlight: IN_FLIGHT });
        await killUnder(running, cluster, prng);
        return running;
      });
      loads.push(load);
      await expectWhole(cluster, [load], `after round ${loads.length} of seed ${seed}`);
    }
    await expectWhole(cluster, loads, `at the end of seed ${seed}`);
    const acknowledged = loads.reduce((sum, load) => sum + load.acknowledged, 0);
    console.log(`${loads.length} rounds: ${acknowledged} acknowledged writes, none lost`);
    expect(acknowledged).toBeGreaterThan(loads.length * 10);
  } finally {
    await stage.clear();
  }
}

/** Runs `use` with a new client, because node addresses change between rounds. */
async function withClient<T>(
  cluster: RealCluster,
  use: (client: KvClient) => Promise<T>,
): Promise<T> {
  const client = cluster.client();
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

async function expectWhole(
  cluster: RealCluster,
  loads: readonly TolerantLoad[],
  when: string,
): Promise<void> {
  await withClient(cluster, async (reader) => {
    for (const load of loads) expect(await load.lost(reader), when).toEqual([]);
  });
}

/** Runs one round. The load stops before the restart, so that new writes cannot hide lost ones. */
async function killUnder(load: TolerantLoad, cluster: RealCluster, prng: Prng): Promise<void> {
  const victims = prng.shuffle([...NODES]).slice(0, 1 + prng.int(2));
  await load.more(1 + prng.int(BEFORE));
  await Promise.all(victims.map((name) => cluster.node(name).process.kill()));
  if (victims.length === 1) await load.more(1 + prng.int(AFTER));
  await load.stop();
  // Restarted nodes have new ports, and find each other through the surviving node.
  for (const name of victims) await cluster.startNode(name);
  await cluster.settled();
}
