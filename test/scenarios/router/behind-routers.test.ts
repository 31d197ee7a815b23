import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { Endpoint } from '../../../src/client/transport.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { LOAD_BALANCER } from '../../../src/sim/sim-router.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const ROUTERS = ['r1', 'r2'];

/** Three nodes, two routers, and a client that records the hosts to which it sends operations. */
async function behind(endpoints: readonly Endpoint[]) {
  const cluster = await BootedCluster.of(3);
  for (const name of ROUTERS) await cluster.routers.start(name);
  const hosts = new Set<string>();
  const { client, process } = cluster.client('c1', {
    endpoints,
    onRequest: (_, host) => hosts.add(host),
  });
  /** Writes and reads until `during` ends, and returns the longest time that a pair took. */
  const slowestMs = async (during: () => Promise<void>): Promise<number> => {
    const state = { isOver: false, slowestMs: 0 };
    const load = async (): Promise<void> => {
      for (let i = 0; !state.isOver; i++) {
        const beganMs = process.monotonicMs();
        await writeAndRead(client, i);
        state.slowestMs = Math.max(state.slowestMs, process.monotonicMs() - beganMs);
        await new Promise<void>((resolve) => process.after(100, resolve));
      }
    };
    const running = load();
    await Promise.race([running, during()]);
    state.isOver = true;
    await cluster.run(running);
    return state.slowestMs;
  };
  return { cluster, client, hosts, slowestMs };
}

async function writeAndRead(client: KvClient, i: number): Promise<void> {
  await client.put(`k${i % 5}`, `v${i}`);
  expect((await client.get(`k${i % 5}`, { level: 'local-quorum' })).text()).toBe(`v${i}`);
}

describe('a client behind routers', () => {
  it.each([
    ['a load balancer', [LOAD_BALANCER]],
    ['their addresses', ROUTERS.map(clientAddressOf)],
  ])('uses only %s, and survives restarts of routers and nodes', async (_, endpoints) => {
    const { cluster, client, hosts, slowestMs } = await behind(endpoints);
    const tookMs = await slowestMs(async () => {
      for (const name of ROUTERS) {
        await cluster.run(cluster.routers.drain(name));
        await cluster.routers.start(name);
      }
      await cluster.run(cluster.drain('n1'));
      await cluster.start('n1');
    });
    expect(tookMs).toBeLessThan(500);
    expect([...hosts].sort()).toEqual(endpoints.map(({ host }) => host));
    const keys: string[] = [];
    const scan = async (): Promise<void> => {
      for await (const entry of client.scan()) keys.push(entry.keyText());
    };
    await cluster.run(scan());
    expect(keys).toHaveLength(5);
    expect((await cluster.run(client.status())).nodes).toHaveLength(3);
  });

  it('hedges between two connections to one address while a router is paused', async () => {
    const { cluster, client, slowestMs } = await behind([LOAD_BALANCER]);
    await slowestMs(() => cluster.scheduler.advance(3_000));
    const tookMs = await slowestMs(async () => {
      for (const { process } of cluster.routers.running()) {
        process.pause();
        await cluster.scheduler.advance(1_500);
        process.resume();
        await cluster.scheduler.advance(2_000);
      }
    });
    expect(tookMs).toBeLessThan(100);
    expect(client.stats().hedgesWon).toBeGreaterThan(0);
  });
});
