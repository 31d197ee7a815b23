import { describe, expect, it } from 'vitest';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { INTO_ZONES } from '../../support/rebalance/crashed-plans.js';
import { PlannedRun } from '../../support/rebalance/planned-run.js';

const START = { commit: true };
const ZONES = INTO_ZONES.change;
const into = (racks: Record<string, string>) => ({ action: 'set-racks', racks }) as const;

function racksOf(cluster: ChangingCluster, names = ['n1', 'n2', 'n3', 'n4', 'n5']): string[] {
  const { members } = cluster.view('n1').metadata;
  return names.map((name) => members.find((one) => one.name === name)?.rack ?? '');
}

const clusterOf = (size: number): Promise<ChangingCluster> =>
  ChangingCluster.of(size, 1, (fresh) => (fresh.startOptions = { vnodes: 4 }));

describe('under load, with each write on a bare quorum, a change of racks loses no write', () => {
  it.each(['prepare', 'write-both', 'read-new'])('if a receiver crashes in %s', async (step) => {
    const run = await PlannedRun.of(INTO_ZONES, 'n3');
    const { cluster } = run;
    run.begin();
    await cluster.stepped('n3', step);
    cluster.kill('n3');
    await run.pass(3_000);
    await run.restart();

    expect(await run.problem()).toBeUndefined();
    for (const key of KEYS)
      expect(racksOf(cluster, [...cluster.replicas('n1', key)]).sort()).toEqual(['a', 'b', 'c']);
  });

  it('if it is cancelled', async () => {
    const run = await PlannedRun.of(INTO_ZONES, 'n3');
    const { cluster } = run;
    run.begin();
    await cluster.stepped('n1', 'write-both');
    const plan = cluster.view('n1').metadata.plan?.id ?? 0;
    await cluster.change('n1', { action: 'pause', plan });
    await run.pass(5_000);
    await cluster.change('n1', { action: 'cancel', plan });

    expect(await run.problem()).toBeUndefined();
    expect(new Set(racksOf(cluster))).toEqual(new Set(['rack1']));
  });
});

it('a change of racks resumes after the removal of a node that died meanwhile', async () => {
  const cluster = await clusterOf(5);
  const { plan } = await cluster.change('n1', ZONES, START);
  await cluster.change('n1', { action: 'pause', plan: plan?.id ?? 0 });
  await cluster.lose('n5');
  await cluster.change('n1', { action: 'remove', node: 'n5' }, START);
  await cluster.until(() => cluster.members('n1').includes('n5 removed'), MOVE_MS);
  await cluster.change('n1', { action: 'resume', plan: plan?.id ?? 0 });
  await cluster.planEnds();

  expect(racksOf(cluster)).toEqual(['a', 'b', 'c', 'a', 'rack1']);
  for (const key of KEYS) expect(await cluster.get('n1', key, 'all')).toBe(`v ${key}`);
});

it('the voters follow the new racks, so that the cluster survives the loss of one', async () => {
  const cluster = await clusterOf(4);
  const voters = (): string[] => {
    const { members, voters: ids } = cluster.view('n1').metadata;
    return members.filter(({ nodeId }) => ids.includes(nodeId)).map(({ name }) => name);
  };
  const [first = '', second = '', third = ''] = voters();
  const spare = ['n2', 'n3', 'n4'].find((name) => !voters().includes(name)) ?? '';
  await cluster.change(
    'n1',
    into({ [first]: 'a', [second]: 'b', [third]: 'b', [spare]: 'c' }),
    START,
  );
  await cluster.planEnds();
  await cluster.until(() => voters().includes(spare) && cluster.isSettled(4));

  await cluster.lose(second);
  await cluster.lose(third);
  for (const key of KEYS) expect(await cluster.get(first, key)).toBe(`v ${key}`);
  await cluster.change(first, { action: 'limit', bytesPerSecond: 2 ** 23 });
});

it('a node that starts with another rack keeps its own, and says so until a plan moves it', async () => {
  const cluster = await clusterOf(3);
  const status = () => cluster.run(cluster.at('n1').node.admin.status());
  cluster.kill('n2');
  cluster.locationOf = (host) => ({ host, rack: 'b', dc: 'dc1' });
  await cluster.start('n2');
  await cluster.scheduler.advance(10_000);
  expect(await status()).toMatchObject({
    health: 'HEALTHY',
    alerts: [{ code: 'KV_RACK_DIFFERS', hints: ['kv help node set-rack'] }],
  });

  await cluster.change('n1', into({ n2: 'b' }), START);
  await cluster.planEnds();
  await cluster.scheduler.advance(5_000);
  expect((await status()).alerts).toMatchObject([{ code: 'KV_REPLICAS_CROWDED' }]);
});

it('racks are checked before anything changes', async () => {
  const cluster = await ChangingCluster.of(3, 1, (fresh) => {
    fresh.locationOf = (name) => ({ host: name === 'n1' ? 'm1' : 'm2', rack: 'a', dc: 'dc1' });
  });
  const { preview, staged } = await cluster.change('n1', into({ n1: 'a', n3: 'b' }));
  expect(staged).toMatchObject([{ kind: 'rebalance', node: 'n3', rack: 'b' }]);
  expect(preview?.checks.filter(({ passed }) => !passed).map(({ message }) => message)).toEqual([
    expect.stringContaining('dc1 will have 2 racks'),
    expect.stringContaining('rack b will have 1 node and rack a 2'),
    expect.stringContaining('host m2 will be in several racks'),
  ]);
  expect(await cluster.refusal('n1', into({ n3: 'c' }))).toContain('is staged for n3');
  await cluster.change('n1', { action: 'discard', node: 'n3' });
  expect(await cluster.refusal('n1', into({ n3: 'a' }))).toContain('no node would change');
  expect(await cluster.refusal('n1', into({ n3: 'a b' }))).toContain('not a valid name');
  expect(await cluster.refusal('n1', into({ n9: 'b' }))).toContain('no node named n9');
});
