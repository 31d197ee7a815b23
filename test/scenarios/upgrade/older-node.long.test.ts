import { beforeEach, describe, expect, it } from 'vitest';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';
import { olderNodes, VERSION_1, type Known } from '../../support/cluster/older-node.js';

const UPGRADE =
  'n4 runs an older version of kv that does not support this change: upgrade it first';

let cluster: ChangingCluster;
let versions: Map<string, Known>;

beforeEach(async () => {
  cluster = await ChangingCluster.of(3);
  versions = new Map([['n4', VERSION_1]]);
  cluster.observer = olderNodes(versions);
});

async function letIn(name: string): Promise<void> {
  await cluster.join(name);
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
}

describe('a node that runs the previous version', () => {
  it('joins a cluster with data, serves alongside newer nodes, and leaves', async () => {
    await letIn('n4');
    const own = cluster.keyWhere('n1', (replicas) => replicas.includes('n4'));
    await cluster.put('n4', own, 'by the older one');
    expect(await cluster.get('n1', own, 'all')).toBe('by the older one');
    await cluster.put('n2', own, 'by a newer one');
    expect(await cluster.get('n4', own, 'all')).toBe('by a newer one');
    for (const key of KEYS) expect(await cluster.get('n4', key)).toMatch(/^v |^by /);

    await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true });
    await cluster.planEnds();
    expect(cluster.members('n1')).toContain('n4 removed');
  });

  it('blocks changes that it cannot read until it is upgraded', async () => {
    await letIn('n4');
    const epoch = cluster.epoch('n1');
    const token = cluster.view('n1').metadata.members[0]!.tokens[0]!;
    const newChanges: readonly TopologyChange[] = [
      { action: 'maintain', node: 'n2' },
      { action: 'limit', bytesPerSecond: 8 * 1024 * 1024 },
      { action: 'rebalance', moves: [{ token, to: 'n2' }] },
      { action: 'forget', node: 'n3' },
    ];
    for (const change of newChanges) {
      expect(await cluster.refusal('n1', change, { dryRun: true })).toBe(UPGRADE);
      expect(await cluster.refusal('n1', change)).toBe(UPGRADE);
    }
    expect(cluster.epoch('n1')).toBe(epoch);

    cluster.kill('n4');
    versions.clear();
    await cluster.start('n4');
    await cluster.until(() => cluster.isSettled(4));
    await cluster.change('n1', { action: 'maintain', node: 'n2' });
    await cluster.until(() => cluster.epoch('n4') === epoch + 1);
  });

  it('makes a plan wait for a dead joining node without a pause entry that it cannot read', async () => {
    await letIn('n4');
    await cluster.join('n5');
    await cluster.change('n1', { action: 'commit' });
    await cluster.lose('n5');
    await cluster.scheduler.advance(10_000);
    expect(cluster.view('n4').metadata.plan).toMatchObject({ step: 'prepare', paused: false });
    await cluster.start('n5');
    await cluster.planEnds();
    expect(cluster.members('n4')).toContain('n5 normal');
  });

  it('blocks voter recovery, which it does not support', async () => {
    await letIn('n4');
    const { voters, members } = cluster.view('n1').metadata;
    const others = members.filter(({ name }) => name !== 'n1' && name !== 'n4');
    expect(voters).not.toContain(members.find(({ name }) => name === 'n4')?.nodeId);
    for (const { name } of others) await cluster.lose(name);
    const recover = { action: 'recover', isMinorityMeant: true } as const;
    expect(await cluster.refusal('n1', recover, { dryRun: true })).toBe(UPGRADE);
  });

  it('cannot join if the log has entries in a newer format', async () => {
    await cluster.change('n1', { action: 'maintain', node: 'n2' });
    const clusterId = cluster.at('n1').node.clusterId();
    const join = { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] } as const;
    const refusal = await cluster.failure(cluster.start('n4', join));
    expect(refusal.code).toBe('KV_FORMAT_UNKNOWN');
    expect(refusal.message).toMatch(/has format 4, but n4 supports 3: upgrade n4$/);
  });
});

describe('a member too old to support plans', () => {
  it('blocks joins until it is upgraded', async () => {
    const [old, clusterId] = ['n3', cluster.at('n1').node.clusterId()];
    cluster.kill(old);
    versions.set(old, { ...VERSION_1, format: 2 });
    await cluster.start(old);
    await cluster.until(() => cluster.isSettled(3));
    const join = { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] } as const;
    const joiner = cluster.launch('n5', join);
    await cluster.scheduler.advance(20_000);
    expect(joiner.isUp()).toBe(false);
    const events = joiner.machine.log.lines.filter(({ message }) => message.startsWith('waiting'));
    expect(events.map(({ message }) => message)).toEqual([
      'waiting to join: n3 runs an older version of kv that does not support this change: upgrade it first',
    ]);
    cluster.kill(old);
    versions.delete(old);
    await cluster.start(old);
    await cluster.until(() => joiner.isUp());
  });
});
