import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

it.each([2, 3])('%i slow coordinators of one partition do not starve each other', async (alive) => {
  const cluster = await BootedCluster.of(3, 5, withLittleUpkeep);
  await createNamespace(cluster);
  const clients = ['n1', 'n2', 'n3']
    .slice(0, alive)
    .map(
      (node) =>
        cluster.client(`c-${node}`, { endpoints: [clientAddressOf(node)], routing: 'any' }).client,
    );
  const options = { namespace: 'serial' };
  await cluster.run(clients[0]!.add('n', 0, options));
  if (alive === 2) cluster.kill('n3');
  const random = new SeededRandom(1);
  const latencyMs = (): number => 20 + 80 * random.nextFloat();
  cluster.network.options = { ...cluster.network.options, latencyMs };
  const calls: Promise<string>[] = [];
  for (let i = 0; i < 300; i++) {
    calls.push(
      clients[i % alive]!.add('n', 1, options).then(
        () => '',
        (error: unknown) => `${i}: ${String(error)}`,
      ),
    );
    await cluster.scheduler.advance(100);
  }
  expect((await cluster.run(Promise.all(calls))).filter(Boolean)).toEqual([]);
  expect((await cluster.run(clients[0]!.add('n', 0, options))).value).toBe(300n);
});
