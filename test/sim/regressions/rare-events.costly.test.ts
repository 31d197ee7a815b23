import { expect, it, vi } from 'vitest';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { FeedWatch } from '../../../src/sim/feed/feed-watch.js';
import { StoredKeys } from '../../../src/sim/feed/stored-keys.js';
import { Findings } from '../../../src/sim/run/findings.js';
import { HealDrill } from '../../../src/sim/run/heal-drill.js';
import { RingOperator } from '../../../src/sim/run/ring-operator.js';
import { chanceOf } from '../../../src/sim/run/world.js';
import { SimCluster } from '../../../src/sim/sim-cluster.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';
import { worldOf } from '../../support/sim/world-of.js';

/** The simulator's operator, on a scripted cluster. */
function operatorOf(cluster: ChangingCluster) {
  const world = worldOf(cluster);
  const findings = new Findings(() => cluster.scheduler.nowMs());
  const random = chanceOf(1, 'operator');
  const nodes = cluster.running().length;
  const ring = new RingOperator(world, random, { findings, nodes, dcs: 1, hasRot: false });
  return { world, findings, random, ring };
}

// With the bug, a client shared the faults of the router with its name.
it('the competing clients of a serial run have other names than its routers', async () => {
  const { mock } = vi.spyOn(SimCluster.prototype, 'client');
  const options = { nodes: 3, clients: 1, minutes: 0.05, faults: 'none' } as const;
  expect(brokenRules(await runSeed(1, { mode: 'serial', routers: 2, ...options }))).toEqual([]);
  expect(mock.calls.map(([name]) => name)).toEqual(['c1', 'r3', 'r4', 'auditor']);
});

// With the bug, the operator never said what the namespaces keep there, so the join stayed staged.
it('a data centre returns after the operator has emptied it', async () => {
  const cluster = await ChangingCluster.of(3, 1, (one) => {
    withLittleUpkeep(one);
    one.locationOf = (host) => ({ host, rack: 'rack1', dc: host > 'n3' ? 'dc2' : 'dc1' });
  });
  const { ring, findings } = operatorOf(cluster);
  const inDc2 = (): readonly string[] =>
    cluster.members('n1').filter((member) => member > 'n4' && member.endsWith(' normal'));
  for (const node of ['n4', 'n5']) {
    ring.joinNow();
    await cluster.until(() => cluster.members('n1').includes(`${node} joining`));
    await ring.finish();
    expect(findings.all()).toEqual([]);
    expect(inDc2()).toEqual([`${node} normal`]);
    ring.command({ action: 'leave', node });
    await cluster.until(() => cluster.view('n1').metadata.staged !== undefined);
    await ring.finish();
    expect(findings.all()).toEqual([]);
    expect(inDc2()).toEqual([]);
  }
});

it.each([
  { others: ['at 2s lose-store n4 for 1s'], excused: { 'needed-copy': 1 }, rules: [] },
  { others: [], excused: {}, rules: ['not-converged'] },
])(
  'healing may wait for an operator only if the schedule explains a loss: $others',
  async ({ others, excused, rules }) => {
    const cluster = await ChangingCluster.of(5, 1, (one) => {
      withLittleUpkeep(one);
      for (let n = 1; n <= 5; n++) one.machine(`n${n}`).disk.setDefaultFreeBytes(2 ** 40);
    });
    const operator = operatorOf(cluster);
    // The drill kills the node whose records the schedule damages first.
    const { faults: schedule } = parseScenario(['at 1s rot n5', ...others].join('\n'));
    const drill = new HealDrill({ schedule, ...operator });
    drill.start(0);
    await cluster.stepped('n1', 'prepare');
    cluster.kill('n4');
    loseStore(cluster.machine('n4').disk);
    cluster.acceptingLoss.add('n4');
    await cluster.start('n4');
    await drill.finish();
    expect(operator.findings.all().map(({ rule }) => rule)).toEqual(rules);
    expect(operator.findings.excused()).toEqual(excused);
    expect(operator.ring.changes()).toEqual({ 'heal-plan': 1, 'heal-blocked-recovering': 1 });
  },
);

it('healing may keep a dead machine that the ring cannot spare', async () => {
  const report = await runSeed(1, {
    heal: true,
    nodes: 3,
    clients: 1,
    faults: 'none',
    minutes: 0.1,
  });
  expect([brokenRules(report), report.excused]).toEqual([[], { 'needed-machine': 1 }]);
});

// With the bug, the consumer that was away dialled only nodes that had left.
it('a consumer resumes from its cursor after every node that it knew has left', async () => {
  const cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
  const { world, findings, random } = operatorOf(cluster);
  const storedKeys = new StoredKeys();
  const feed = new FeedWatch({ world, findings, random, storedKeys, namespace: 'default' });
  await feed.start();
  for (const name of ['n4', 'n5', 'n6']) await cluster.join(name);
  await cluster.change('n4', { action: 'commit' });
  await cluster.planEnds();
  for (const node of ['n1', 'n2', 'n3']) {
    await cluster.change('n4', { action: 'leave', node }, { commit: true });
    await cluster.until(() => cluster.find(node) === undefined, MOVE_MS);
    await cluster.planEnds();
  }
  await cluster.put('n4', 'late', 'v');
  await feed.finalCheck(cluster.client('auditor').client);
  expect(findings.all()).toEqual([]);
  expect(feed.counts().gaps).toBe(0);
});

it('a copy may keep a value that expires just before the clocks go back', async () => {
  const scenario = parseScenario(`
    nodes 3
    minutes 0.6
    at 2s clock of nodes +1h
    at 35s clock of nodes -1h
  `);
  let lateExpiries = 0;
  for (const seed of [1, 2, 3]) {
    const report = await runSeed(seed, { mode: 'siblings', feed: true, ...scenario });
    expect(brokenRules(report)).toEqual([]);
    lateExpiries += report.excused['late-expiry'] ?? 0;
  }
  expect(lateExpiries).toBeGreaterThan(0);
});
