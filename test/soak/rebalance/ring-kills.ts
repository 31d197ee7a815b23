import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { PlanView, TopologyView } from '../../../src/core/rebalance/topology-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { TolerantLoad } from '../../support/processes/tolerant-load.js';

const IN_FLIGHT = 8;
const ALIVE: ReadonlySet<string> = new Set(['up', 'joining', 'leaving']);
const POLL_MS = 100;
const TIMEOUT_MS = 300_000;

/** The amount of data to move, and the number of writes between kills. */
export interface RingKillsPlan {
  readonly values: number;
  readonly valueBytes: number;
  readonly between: number;
}

/**
 * Grows a three-node cluster by two nodes and shrinks it again, under quorum load.
 *
 * During each of the two plans, it kills and restarts in turn a joining or leaving node, another
 * owner, and the plan's driver.
 */
export async function ringKills(plan: RingKillsPlan): Promise<void> {
  const stage = new Stage();
  const client: { current?: KvClient } = {};
  try {
    const cluster = await RealCluster.start(stage, 3);
    client.current = cluster.client();
    await fill(client.current, plan);
    const load = new TolerantLoad(client.current, { name: 'moving', inFlight: IN_FLIGHT });
    const run = new RingKills(stage, cluster, { load, between: plan.between });
    await run.grow();
    await run.shrink();
    await load.stop();
    const reader = cluster.client();
    try {
      expect(await load.lost(reader)).toEqual([]);
      expect(await missing(reader, plan)).toBe(0);
    } finally {
      reader.close();
    }
    expect(load.failures).toEqual([]);
    console.log(
      `${load.acknowledged} acknowledged writes, none lost; kills: ${run.kills.join(', ')}`,
    );
  } finally {
    client.current?.close();
    await stage.clear();
  }
}

interface UnderLoad {
  readonly load: TolerantLoad;
  readonly between: number;
}

class RingKills {
  readonly kills: string[] = [];
  readonly #stage: Stage;
  readonly #cluster: RealCluster;
  readonly #under: UnderLoad;

  constructor(stage: Stage, cluster: RealCluster, under: UnderLoad) {
    this.#stage = stage;
    this.#cluster = cluster;
    this.#under = under;
  }

  /** n4 and n5 join in one plan. */
  async grow(): Promise<void> {
    const { listen } = this.#cluster.node('n1').ready;
    for (const name of ['n4', 'n5']) await this.#cluster.startNode(name, ['--join', listen]);
    await this.#command(['cluster', 'commit', '--yes', '--detach']);
    const plan = await this.#moving();
    await this.#killed('n4', plan);
    await this.#killed('n2', plan);
    await this.#killed((await this.#running())?.driver, plan);
    await this.#done();
    await this.#cluster.settled();
  }

  /** n4 and n5 leave in one plan, then exit. */
  async shrink(): Promise<void> {
    for (const name of ['n4', 'n5'])
      await this.#command(['node', 'decommission', name, '--stage', '--confirm', name]);
    await this.#command(['cluster', 'commit', '--yes', '--detach']);
    const plan = await this.#moving();
    await this.#killed('n5', plan);
    await this.#killed('n3', plan);
    await this.#killed((await this.#running())?.driver, plan);
    await this.#done();
    for (const name of ['n4', 'n5']) {
      const { process } = this.#cluster.node(name);
      expect((await process.ended).code, process.stderr).toBe(0);
    }
    await this.#cluster.settled();
  }

  /** Kills a node while the plan runs, continues the load without it, then restarts it. */
  async #killed(name: string | undefined, plan: PlanView): Promise<void> {
    const now = await this.#running();
    if (name === undefined || now?.id !== plan.id) return;
    await this.#cluster.node(name).process.kill();
    this.kills.push(`${name} in ${now.step}`);
    await this.#under.load.more(this.#under.between);
    // The plan could end during the warm-up, before the other kills.
    await this.#cluster.respawn(name).line(/serving clients on/);
    await this.#cluster.until(name, ({ nodes }) => nodes.every(({ state }) => ALIVE.has(state)));
    await this.#under.load.more(this.#under.between);
  }

  /** Waits until the plan is moving data, and returns it. */
  async #moving(): Promise<PlanView> {
    const plan = await this.#when(({ plan: one }) => one?.step === 'write-both');
    if (plan === undefined) throw new Error('no plan is running');
    return plan;
  }

  async #done(): Promise<void> {
    await this.#when(({ plan }) => plan === undefined);
  }

  async #running(): Promise<PlanView | undefined> {
    return await this.#when(() => true);
  }

  /** Polls one node until `accept` holds for its view, then returns the plan. */
  async #when(accept: (view: TopologyView) => boolean): Promise<PlanView | undefined> {
    const untilMs = performance.now() + TIMEOUT_MS;
    const transport = new GrpcClientTransport(systemEnv());
    const [target] = this.#cluster.running();
    if (target === undefined) throw new Error('no node is running');
    const connection = transport.connect(target.client);
    try {
      while (performance.now() < untilMs) {
        const view = await connection.topology(10_000);
        if (accept(view)) return view.plan;
        await delay(POLL_MS);
      }
    } finally {
      connection.close();
    }
    throw new Error('timed out waiting for the plan');
  }

  async #command(args: readonly string[]): Promise<void> {
    const end = await this.#stage.command([...args, '-e', this.#cluster.endpoints()]);
    expect(end, `${end.stdout}${end.stderr}`).toMatchObject({ code: 0 });
  }
}

function ballastKey(i: number): Uint8Array {
  return utf8Encode(`ballast-${i}`);
}

async function fill(client: KvClient, { values, valueBytes }: RingKillsPlan): Promise<void> {
  const value = new Uint8Array(valueBytes).fill(7);
  for (let from = 0; from < values; from += 64) {
    const some = Array.from({ length: Math.min(64, values - from) }, (_, i) => from + i);
    await Promise.all(some.map((i) => client.put(ballastKey(i), value, { level: 'quorum' })));
  }
}

async function missing(client: KvClient, { values, valueBytes }: RingKillsPlan): Promise<number> {
  let count = 0;
  for (let i = 0; i < values; i++) {
    const { value } = await client.get(ballastKey(i), { level: 'quorum' });
    if (value?.length !== valueBytes) count += 1;
  }
  return count;
}
