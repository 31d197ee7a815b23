import { expect, it } from 'vitest';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([1, 2, 3, 4, 5, 6])('seed %i frees the disks that it has filled', async (seed) => {
  const report = await runSeed(seed, { fullDisks: true, nodes: 3, minutes: 0.5 });
  expect(brokenRules(report)).toEqual([]);
  expect(JSON.stringify(report.timeline)).toContain('has filled a disk');
});

it('the drill creates its namespace although n1 is gone, as after ring changes', async () => {
  const cluster = await ChangingCluster.of(3);
  await cluster.lose('n1');
  await createNamespace(cluster, { name: 'filling' });
  expect(cluster.view('n2').metadata.namespaces.map(({ name }) => name)).toContain('filling');
});
