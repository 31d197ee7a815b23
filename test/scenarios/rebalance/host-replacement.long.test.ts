import { describe, expect, it } from 'vitest';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const COMMIT = { commit: true };
const MACHINE = { action: 'replace-host', host: 'm3', by: 'm5' } as const;
const ADVICE = 'kv node replace --host m3 --with-host m5 --dry-run';

/** Three machines of two nodes each, of which m3, with n5 and n6, is dead. New nodes start on `host`. */
async function withDeadMachine(waiting: readonly string[], host = 'm5'): Promise<ChangingCluster> {
  const cluster = await ChangingCluster.of(6, 1, (fresh) => {
    fresh.startOptions = { vnodes: 8 };
    fresh.locationOf = (name) => {
      const machine = Math.ceil(Number(name.slice(1)) / 2);
      return { host: `m${machine}`, rack: `r${machine}`, dc: 'dc1' };
    };
  });
  for (const name of ['n5', 'n6']) await cluster.lose(name);
  cluster.locationOf = () => ({ host, rack: 'r3', dc: 'dc1' });
  for (const name of waiting) await cluster.join(name);
  return cluster;
}

async function planOf(cluster: ChangingCluster, change: TopologyChange): Promise<string[]> {
  const { plan } = await cluster.change('n1', change, COMMIT);
  await cluster.planEnds();
  await cluster.until(() => cluster.isInPlace());
  for (const key of KEYS) expect(await cluster.get('n1', key, 'all')).toBe(`v ${key}`);
  return plan?.changes.map(({ text }) => text).sort() ?? [];
}

async function adviceOf(cluster: ChangingCluster): Promise<string | undefined> {
  const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
  return alerts.find(({ code }) => code === 'KV_NODE_DOWN')?.hints[0];
}

describe('a dead machine with two nodes', () => {
  it('is replaced in one plan, as status advises', async () => {
    const cluster = await withDeadMachine(['n10', 'n9']);
    expect(await adviceOf(cluster)).toBe(ADVICE);
    const { epoch } = cluster.view('n1').metadata;
    await cluster.change('n1', MACHINE, { ...COMMIT, dryRun: true });
    expect(cluster.view('n1').metadata.epoch).toBe(epoch);
    expect(await planOf(cluster, MACHINE)).toEqual(['n10 replaces n6', 'n9 replaces n5']);
  });

  it('keeps a pair that was staged by hand, also if the request is repeated', async () => {
    const cluster = await withDeadMachine(['n8', 'n9']);
    await cluster.change('n1', { action: 'replace', node: 'n5', by: 'n9' });
    expect(await adviceOf(cluster)).toBe('kv node replace n6 --with n8 --stage --dry-run');
    await cluster.change('n1', MACHINE);
    expect(await planOf(cluster, MACHINE)).toEqual(['n8 replaces n6', 'n9 replaces n5']);
  });

  it('is replaced with --forget, also after it was staged without', async () => {
    const cluster = await withDeadMachine(['n8', 'n9']);
    await cluster.change('n1', MACHINE);
    await cluster.change('n1', { ...MACHINE, isForgotten: true });
    expect(await planOf(cluster, { ...MACHINE, isForgotten: true })).toEqual([
      'n5 is forgotten',
      'n6 is forgotten',
      'n8 joins',
      'n9 joins',
    ]);
  });

  it('is replaced by new nodes under its own host name', async () => {
    const cluster = await withDeadMachine(['n8', 'n9'], 'm3');
    expect(await planOf(cluster, { ...MACHINE, by: 'm3' })).toHaveLength(2);
  });

  it.each(['m3', 'm5'])('is replaced by nodes of the same names on %s', async (by) => {
    const cluster = await withDeadMachine([], by);
    const clusterId = cluster.at('n1').node.clusterId();
    for (const name of ['n6', 'n5']) {
      cluster.addMachine(name, new MemoryDisk());
      cluster.launch(name, { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] });
    }
    await cluster.scheduler.advance(25_000);
    await cluster.change('n1', { ...MACHINE, by });
    await cluster.scheduler.advance(25_000);
    const plan = await planOf(cluster, { ...MACHINE, by });
    expect(plan).toEqual(['n5 replaces n5.old', 'n6 replaces n6.old']);
  });

  it('is refused unless one new node waits for each of its nodes', async () => {
    const cluster = await withDeadMachine(['n8']);
    const refusal = (change = {}) => cluster.refusal('n1', { ...MACHINE, ...change }, COMMIT);
    expect(await refusal()).toMatch(/2 nodes \(n5 n6\).* 1 waiting node \(n8\)/);
    expect(await refusal({ by: 'm1' })).toContain('0 waiting nodes');
    expect(await refusal({ by: 'm7' })).toContain('no node runs on');
    expect(await refusal({ host: 'm5', by: 'm3' })).toContain('no node on host m5 owns');
    await cluster.join('n9');
    expect(await refusal({ host: 'm2' })).toContain('n3 is alive');
    await cluster.join('n10');
    expect(await refusal()).toContain('3 waiting nodes');
  });

  it('is named by the preview of a join, which would keep it', async () => {
    const cluster = await withDeadMachine(['n8', 'n9']);
    const { preview } = await cluster.change('n1', { action: 'commit' }, { dryRun: true });
    expect(JSON.stringify(preview?.checks)).toContain(ADVICE);
  });
});

it('each refusal for staged changes names them, and both ways on', async () => {
  const cluster = await withDeadMachine(['n8', 'n9']);
  const replicate = { action: 'replicate', namespace: 'default', replication: { dc1: 2 } } as const;
  const refuses = async (change: TopologyChange, staged: string, how = {}): Promise<void> => {
    const message = await cluster.refusal('n1', change, how);
    for (const part of [staged, 'kv cluster commit', 'kv cluster discard'])
      expect(message).toContain(part);
  };
  await refuses({ action: 'replace', node: 'n5', by: 'n8' }, '(n9 joins): add --stage', COMMIT);
  await refuses({ action: 'remove', host: 'm3' }, '(n8 joins, n9 joins): add --stage', COMMIT);
  await refuses({ action: 'rebalance', moves: [] }, 'n8 joins, n9 joins');
  await refuses({ action: 'set-racks', racks: { n8: 'x' } }, '(n8 joins)');
  await cluster.change('n1', { action: 'remove', node: 'n5' });
  await refuses({ action: 'remove', node: 'n5' }, '(n5 is removed)');
  await refuses({ action: 'replace', node: 'n5', by: 'n8' }, '(n5 is removed)');
  await refuses(MACHINE, '(n5 is removed)');
  await cluster.change('n1', replicate);
  await refuses(replicate, 'dc1=2');
});
