import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { defined } from '../../support/defined.js';

const SERIAL = { namespace: NAMESPACE };
const FAST = ['n1', 'n2', 'n3'];
const LIMIT_MS = DEFAULT_SETTINGS.clockSkewMaxMs;

/** Six nodes, of which three have fast clocks, and a client that knows the ring. */
async function skewed() {
  const cluster = await BootedCluster.of(6, 1, (one) => {
    withLittleUpkeep(one);
    one.startOptions = { ...one.startOptions, vnodes: 32 };
  });
  await createNamespace(cluster);
  for (const name of FAST) cluster.machine(name).clock.jump(300);
  const { client } = cluster.client('caller', SERIAL);
  await cluster.run(client.get('warm'));
  await cluster.scheduler.advance(1_000);
  const ownedBy = (isFast: boolean): string =>
    cluster.keyWhere('n1', (owners) => owners.every((one) => FAST.includes(one) === isFast));
  return { cluster, client, fast: ownedBy(true), slow: ownedBy(false) };
}

type Sight = (kv: KvClient, key: string) => Promise<unknown>;

describe("a serial write on slow nodes has no earlier time than its caller's", () => {
  it('earlier write on fast nodes', async () => {
    const { cluster, client, fast, slow } = await skewed();
    const first = await cluster.run(client.put(fast, 'v'));
    const second = await cluster.run(client.put(slow, 'v'));
    expect(second.version.ms).toBeGreaterThanOrEqual(first.version.ms);
  });

  it('earlier write, if a fast node coordinates a transaction for slow ones', async () => {
    const { cluster, fast, slow } = await skewed();
    const isSlow = (key: string): boolean =>
      key !== slow && !cluster.replicas('n1', key).some((one) => FAST.includes(one));
    const other = defined(Array.from({ length: 1_000 }, (_, i) => `other${i}`).find(isSlow));
    const endpoints = [clientAddressOf('n1')];
    const { client } = cluster.client('unary', { endpoints, routing: 'any', ...SERIAL });
    const first = await cluster.run(client.put(fast, 'v'));
    const writes = [slow, other].map((key) => ({ kind: 'delete', key }) as const);
    const second = await cluster.run(client.transact({ writes }));
    expect(second.version.ms).toBeGreaterThanOrEqual(first.version.ms);
  });

  it.each<readonly [string, Sight]>([
    ['get', (kv, key) => kv.get(key)],
    ['failed condition', (kv, key) => kv.put(key, '', { ifAbsent: true }).catch(() => undefined)],
  ])('earlier %s', async (_, see) => {
    const { cluster, client, fast, slow } = await skewed();
    const other = cluster.client('other', SERIAL).client;
    await cluster.run(other.get('warm'));
    await cluster.scheduler.advance(1_000);
    const first = await cluster.run(other.put(fast, 'v'));
    await cluster.run(see(client, fast));
    const second = await cluster.run(client.put(slow, 'v'));
    expect(second.version.ms).toBeGreaterThanOrEqual(first.version.ms);
  });
});

it.each([3_000, LIMIT_MS - 100])(
  'a caller whose clock is %d ms ahead moves versions by at most half the skew limit, and fails nobody',
  async (aheadMs) => {
    const { cluster, client } = await skewed();
    const hasty = cluster.client('hasty', { failFast: true, ...SERIAL });
    hasty.process.jumpClock(aheadMs);
    for (let i = 0; i < 20; i++) {
      const calls = [hasty.client.put(`a${i}`, 'v'), client.put(`b${i}`, 'v')];
      for (const { version } of await cluster.run(Promise.all(calls)))
        expect(version.ms - cluster.machine('n1').clock.wallMs()).toBeLessThanOrEqual(LIMIT_MS / 2);
    }
  },
);
