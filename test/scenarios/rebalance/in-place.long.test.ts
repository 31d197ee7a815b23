import { describe, expect, it } from 'vitest';
import { certsSinceOf } from '../../../src/core/security/security-state.js';
import { eachTurn } from '../../../src/host/turn.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const inPlace = (node: string) => ({ action: 'replace', node, by: node }) as const;

/** Restarts a node at once without its volume, and returns that volume. */
async function wipe(cluster: ChangingCluster, name: string): Promise<MemoryDisk> {
  const { disk } = cluster.machine(name);
  if (cluster.find(name) !== undefined) cluster.kill(name);
  cluster.addMachine(name, new MemoryDisk());
  const clusterId = cluster.at('n3').node.clusterId();
  cluster.launch(name, { kind: 'join', clusterId, seeds: [name, 'n3'].map(peerAddressOf) });
  await cluster.scheduler.advance(25_000);
  return disk;
}

async function stage(cluster: ChangingCluster, name: string): Promise<void> {
  await cluster.change('n3', inPlace(name));
  await cluster.scheduler.advance(25_000);
}

async function replace(cluster: ChangingCluster, name: string): Promise<void> {
  await stage(cluster, name);
  await cluster.change('n3', inPlace(name), { commit: true });
  await cluster.planEnds();
  await cluster.until(() => cluster.view('n3').metadata.voters.length === 3);
}

async function nextSteps(cluster: ChangingCluster): Promise<string> {
  const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
  return alerts.map(({ message }) => message).join();
}

describe('a node that lost its volume and keeps its name', () => {
  it('is replaced with strict checks, as the first node too, and twice in a row', async () => {
    const cluster = await ChangingCluster.of(3);
    for (const name of ['n1', 'n2', 'n2']) {
      await wipe(cluster, name);
      await cluster.put('n3', 'k0', name);
      await replace(cluster, name);
      expect(cluster.keysOn(name)).toEqual(KEYS.toSorted());
      expect(await cluster.get(name, 'k0', 'all')).toBe(name);
      expect(certsSinceOf(cluster.view('n3').metadata, 'node', name)).toBe(0);
    }
    await cluster.scheduler.advance(30_000);
    expect(await nextSteps(cluster)).toBe('');
  });

  it('holds the disruption budget until it has its data, unless another member is down', async () => {
    const cluster = await ChangingCluster.of(3);
    const awaited = (name: string): string | undefined => cluster.at(name).node.awaitedData();
    await wipe(cluster, 'n2');
    await stage(cluster, 'n2');
    expect(awaited('n2')).toContain('replaced in place');
    expect(awaited('n1')).toBeUndefined();
    await cluster.run(cluster.drain('n1'));
    expect(awaited('n2')).toBeUndefined();
    await cluster.start('n1');
    await cluster.scheduler.advance(25_000);
    await cluster.change('n3', inPlace('n2'), { commit: true });
    await cluster.planEnds();
    await cluster.untilVotersChosen();
    expect(awaited('n2')).toBeUndefined();
  });

  it('is replaced before the first write', async () => {
    const cluster = new ChangingCluster(new Scheduler(eachTurn), 1);
    await cluster.boot(3);
    await wipe(cluster, 'n2');
    await replace(cluster, 'n2');
    await cluster.put('n2', 'k', 'v');
    expect(await cluster.get('n2', 'k', 'all')).toBe('v');
  });

  it('changes nothing while it waits, and every node names the step', async () => {
    const cluster = await ChangingCluster.of(3);
    const before = cluster.view('n3').metadata;
    expect(await cluster.refusal('n1', inPlace('n2'))).toContain('empty data directory and --join');
    await wipe(cluster, 'n2');
    expect(await nextSteps(cluster)).toContain('kv node replace n2 --with n2');
    expect(cluster.view('n3').metadata).toBe(before);
  });

  it('gives the name back to the old volume if the replacement is discarded', async () => {
    const cluster = await ChangingCluster.of(3);
    const volume = await wipe(cluster, 'n2');
    await stage(cluster, 'n2');
    await cluster.change('n3', { action: 'discard', node: 'n2' });
    await cluster.until(() => cluster.find('n2') === undefined);
    cluster.addMachine('n2', volume);
    await cluster.start('n2');
    await cluster.until(() => cluster.isSettled(3));
    expect(cluster.members('n2')).toEqual(['n1 normal', 'n2 normal', 'n3 normal']);
  });

  it('may lose the new volume too while the plan runs', async () => {
    const cluster = await ChangingCluster.of(3);
    await wipe(cluster, 'n2');
    await stage(cluster, 'n2');
    const { plan } = await cluster.change('n3', inPlace('n2'), { commit: true });
    await cluster.stepped('n3', 'write-both');
    await wipe(cluster, 'n2');
    expect(await nextSteps(cluster)).toContain(`cancel job p-${plan?.id ?? 0}`);
    await cluster.change('n3', { action: 'cancel', plan: plan?.id ?? 0 });
    await replace(cluster, 'n2');
    expect(cluster.keysOn('n2')).toEqual(KEYS.toSorted());
    expect(certsSinceOf(cluster.view('n3').metadata, 'node', 'n2')).toBe(0);
  });

  it('interrupts a running plan', async () => {
    const cluster = await ChangingCluster.of(3);
    await cluster.join('n4');
    const { plan } = await cluster.change('n3', { action: 'commit' });
    await cluster.change('n3', { action: 'pause', plan: plan?.id ?? 0 });
    await wipe(cluster, 'n2');
    await stage(cluster, 'n2');
    await cluster.change('n3', inPlace('n2'), { commit: true });
    await cluster.until(() => cluster.members('n3').includes('n2.old removed'));
    expect(cluster.keysOn('n2')).toEqual(KEYS.toSorted());
  });
});
