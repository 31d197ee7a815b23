import { expect, it, onTestFinished } from 'vitest';
import {
  earlierBuild,
  libraryFor,
  RELEASE_NAMES,
  RELEASES,
} from '../support/processes/earlier-build.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { Stage } from '../support/processes/stage.js';

it.each(RELEASE_NAMES)('delivers a hint that %s stored', async (release) => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const launcher = await earlierBuild(RELEASES[release]);
  const cluster = new RealCluster(stage);
  const old = await cluster.startNode('n1', ['--init'], launcher);
  const absent = await cluster.startNode('n2', ['--join', old.ready.listen], launcher);
  const { connect } = await libraryFor(release);
  await using before = await connect(old.ready.listen);
  await expect.poll(async () => (await before.status()).ring.agreed).toBe(2);
  // The first write opens the cluster, which needs both nodes.
  await before.put('k', 'old', { timeoutMs: 30_000 });
  await absent.process.kill();
  await before.put('k', 'hinted', { level: 'one', timeoutMs: 30_000 });
  await expect.poll(async () => (await before.node('n1')).node.report?.hints.length).toBe(1);
  await old.process.stop();

  const { ready } = await cluster.startNode('n1');
  await cluster.startNode('n2', ['--join', ready.listen]);
  // A repair could bring the value too, so the count must show that the hint did.
  await expect
    .poll(async () => (await fetch(`http://${ready.http}/metrics`)).text())
    .toMatch(/^kv_node_hints_delivered_total\S* [1-9]/m);
  await using after = cluster.client();
  const { replicas } = await after.owners('k', { offline: false });
  expect(replicas.map(({ sizeBytes }) => sizeBytes)).toEqual(['hinted'.length, 'hinted'.length]);
  expect((await after.get('k')).text()).toBe('hinted');
});
