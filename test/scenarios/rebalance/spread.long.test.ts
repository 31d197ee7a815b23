import { describe, expect, it } from 'vitest';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const CODE = 'KV_REPLICAS_CROWDED';
const COMMIT = { commit: true };
const ANYWAY = { commit: true, checks: 'enabled' } as const;

/** The rack of each node, and its host unless that is its own name: `a`, or `a/m1`. */
type Places = Record<string, string>;

function place(cluster: Pick<ChangingCluster, 'locationOf'>, places: Places): void {
  cluster.locationOf = (name) => {
    const [rack = '', host = name, dc = 'dc1'] = (places[name] ?? '').split('/');
    return { rack, host, dc };
  };
}

/** Boots the nodes n1, n2 and so on. */
function boot(places: string): Promise<ChangingCluster> {
  const all = places.split(' ');
  return ChangingCluster.of(all.length, 1, (fresh) => {
    fresh.startOptions = { vnodes: 8 };
    place(fresh, Object.fromEntries(all.map((one, i) => [`n${i + 1}`, one])));
  });
}

async function warningsOf(cluster: ChangingCluster, change: TopologyChange): Promise<string[]> {
  const how = { ...COMMIT, dryRun: true };
  const checks = (await cluster.change('n1', change, how)).preview?.checks ?? [];
  return checks.filter(({ code }) => code === CODE).map(({ message }) => message);
}

async function alertsOf(cluster: ChangingCluster): Promise<string[]> {
  await cluster.scheduler.advance(30_000);
  const { alerts, health } = await cluster.run(cluster.at('n1').node.admin.status());
  expect(health).toBe('HEALTHY');
  return alerts.filter(({ code }) => code === CODE).map(({ message }) => message);
}

const REPLACE = { action: 'replace', node: 'n3', by: 'n9' } as const;
const RACKS = { action: 'set-racks', racks: { n3: 'b' } } as const;
const FOUR = { action: 'replicate', namespace: 'default', replication: { dc1: 4 } } as const;

it.each<[string, string, TopologyChange, string, RegExp | undefined]>([
  ['a b c', 'b', REPLACE, 'replacement', /2 racks/],
  ['a b c', 'b', { ...REPLACE, isForgotten: true }, 'replacement with --forget', /2 racks/],
  ['a a b', 'a', REPLACE, 'replacement', /1 rack/],
  ['a/m1 a/m2 a/m3', 'a/m2', REPLACE, 'replacement', /host/],
  ['a/m1 b/m2 c/m3 a/m4', 'c/m2', REPLACE, 'replacement', /host/],
  ['a b c a', '', { action: 'remove', node: 'n3' }, 'removal', /2 racks/],
  ['a b c a', '', { action: 'leave', node: 'n3' }, 'decommission', /2 racks/],
  ['a/m1 a/m2 a/m3 a/m1', '', { action: 'leave', host: 'm3' }, 'decommission', /host/],
  ['a b c', '', RACKS, 'change of racks', /2 racks/],
  ['a b c a', '', FOUR, 'change of replication', /3 racks/],
  ['a b', 'b', { action: 'commit' }, 'join', /2 racks/],
  ['a b c', 'c', REPLACE, 'replacement', undefined],
  ['a b c', 'd', REPLACE, 'replacement', undefined],
  ['a b c', 'b', { action: 'commit' }, 'join', undefined],
  ['a a a', 'a', REPLACE, 'replacement', undefined],
  ['a a a a', '', FOUR, 'change of replication', undefined],
])('among %s, with a new node in "%s", %j (a %s) warns of %s', async (...row) => {
  const [places, fresh, change, , wanted] = row;
  const cluster = await boot(places);
  if (change.action === 'replace' || change.action === 'remove') await cluster.lose('n3');
  place(cluster, { n9: fresh });
  if (fresh !== '') await cluster.join('n9');
  const expected = wanted === undefined ? [] : [expect.stringMatching(wanted)];
  expect(await warningsOf(cluster, change)).toEqual(expected);
  // A plan that only adds replicas leaves them on as many racks as before.
  const isRefused = wanted !== undefined && change !== FOUR && change.action !== 'commit';
  if (isRefused) expect(await cluster.refusal('n1', change, COMMIT)).toMatch(wanted);
  await cluster.change('n1', change, isRefused ? ANYWAY : COMMIT);
  await cluster.planEnds();
  expect(await alertsOf(cluster)).toEqual(expected);
});

it.each<[string, TopologyChange, string]>([
  ['rack1 rack2 rack3', REPLACE, 'restart n9 with --rack rack3'],
  ['rack1 rack2 rack3 rack3', REPLACE, 'restart n9 with --rack rack3'],
  ['a b c', REPLACE, 'restart n9 with --rack c'],
  ['a b c', { action: 'commit' }, 'restart it with its --rack'],
])('among %s, a new node without a rack is refused in %j', async (places, change, advice) => {
  const cluster = await boot(places);
  if (change === REPLACE) await cluster.lose('n3');
  place(cluster, { n9: 'rack1' });
  await cluster.join('n9');
  expect(await cluster.refusal('n1', change, COMMIT)).toContain(advice);
});

it('a plan that leaves the spread as bad as it was does not warn', async () => {
  const cluster = await boot('a b b');
  place(cluster, { n9: 'a' });
  await cluster.join('n9');
  expect(await warningsOf(cluster, { action: 'commit' })).toEqual([]);
  expect(await alertsOf(cluster)).toHaveLength(1);
});

it('a cluster that never chose racks has no alert once a stray rack is gone', async () => {
  const cluster = await boot('rack1 rack1 rack1 x');
  await cluster.change('n1', { action: 'leave', node: 'n4' }, COMMIT);
  await cluster.planEnds();
  expect(await alertsOf(cluster)).toEqual([]);
});

describe('a node that is restarted in another place', () => {
  async function waiting(): Promise<ChangingCluster> {
    const cluster = await boot('a b c');
    await cluster.lose('n3');
    place(cluster, { n9: 'b/m9/dc9' });
    await cluster.join('n9');
    return cluster;
  }

  async function restart(cluster: ChangingCluster, where: string): Promise<unknown> {
    cluster.kill('n9');
    place(cluster, { n9: where });
    await cluster.start('n9');
    await cluster.scheduler.advance(10_000);
    return cluster.view('n1').metadata.members.find(({ name }) => name === 'n9');
  }

  it('takes it while it waits to join, also as a staged replacement', async () => {
    const cluster = await waiting();
    expect(await restart(cluster, 'b/m8')).toMatchObject({ rack: 'b', host: 'm8', dc: 'dc1' });
    const { preview } = await cluster.change('n1', REPLACE);
    expect(JSON.stringify(preview?.checks)).toContain('restart n9 with --rack c');
    expect(await restart(cluster, 'c/m8')).toMatchObject({ rack: 'c' });
    expect(await warningsOf(cluster, { action: 'commit' })).toEqual([]);
    const { plan } = await cluster.change('n1', { action: 'commit' });
    expect(plan?.changes).toMatchObject([{ text: 'n9 replaces n3' }]);
    await cluster.planEnds();
    expect(await alertsOf(cluster)).toEqual([]);
    expect(cluster.keysOn('n9')).toEqual(KEYS.toSorted());
  });

  it('keeps its place once its plan runs', async () => {
    const cluster = await waiting();
    await restart(cluster, 'c');
    const { plan } = await cluster.change('n1', REPLACE, COMMIT);
    await cluster.change('n1', { action: 'pause', plan: plan?.id ?? 0 });
    expect(await restart(cluster, 'b')).toMatchObject({ rack: 'c' });
  });
});
