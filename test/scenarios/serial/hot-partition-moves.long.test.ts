import { expect, it } from 'vitest';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const ONE_WAY_MS = 40;
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];

/** Adds to one key while every range gains a replica. Returns the slowest call, in round trips. */
async function slowestDuringPlan(seed: number): Promise<number> {
  const cluster = await BootedCluster.of(5, seed);
  const { scheduler, network } = cluster;
  await createNamespace(cluster);
  const { client } = cluster.client('c', { endpoints: [clientAddressOf('n1')] });
  const add = (amount: number) => client.add('n', amount, { namespace: NAMESPACE });
  network.options = { ...network.options, latencyMs: () => ONE_WAY_MS };
  // The nodes and the client learn the new reply times.
  for (let i = 0; i < 30; i++) await cluster.run(add(0));

  const { metadata } = cluster.at('n1').node;
  const namespace = namespaceNamed(cluster.view('n1').metadata.namespaces, NAMESPACE).id;
  const change = { kind: 'stage-replication', namespace, replication: { dc1: 4 } } as const;
  await cluster.run(metadata.change(() => change, 5_000));
  await cluster.run(metadata.change(() => ({ kind: 'begin-plan' }), 5_000));
  const calls: Promise<number>[] = [];
  while (cluster.view('n1').metadata.plan !== undefined && calls.length < 1_000) {
    const startMs = scheduler.nowMs();
    calls.push(add(1).then(() => scheduler.nowMs() - startMs));
    await scheduler.advance(50);
  }
  const tookMs = await cluster.run(Promise.all(calls));

  expect(cluster.view('n1').metadata.plan).toBeUndefined();
  expect((await cluster.run(add(0))).value).toBe(BigInt(calls.length));
  return Math.max(...tookMs) / (2 * ONE_WAY_MS);
}

// Without a plan, a call that waits for one ballot and runs in the next takes five round trips.
it('a plan costs a hot partition only a few ballots', async () => {
  let sum = 0;
  for (const seed of SEEDS) sum += await slowestDuringPlan(seed);

  expect(sum / SEEDS.length).toBeLessThan(12);
});
