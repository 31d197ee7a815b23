import { describe, expect, it } from 'vitest';
import { reportWaiting } from '../../../src/node/io/waiting-node.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const boot = (size: number) => ChangingCluster.of(size, 1, withLittleUpkeep);
const statusOf = (cluster: ChangingCluster) => cluster.run(cluster.at('n1').node.admin.status());

/** Does what the process of a waiting node does, and returns the texts that it prints. */
function waits(cluster: ChangingCluster, name: string): readonly string[] {
  const texts: string[] = [];
  const { node, process } = cluster.at(name);
  const how = { commit: false, print: (text: string) => void texts.push(text) };
  process.run(() => void reportWaiting(node, `${name}:7400`, how));
  return texts;
}

describe('nodes that start after the first write', () => {
  it('are admitted until each key has its replicas, and the cluster is degraded until then', async () => {
    const cluster = await boot(1);
    for (const name of ['n2', 'n3']) await cluster.join(name);
    expect(await statusOf(cluster)).toMatchObject({
      health: 'DEGRADED',
      alerts: [{ code: 'KV_FEWER_COPIES', severity: 'bad' }],
    });
    for (const name of ['n2', 'n3']) waits(cluster, name);
    await cluster.until(() => cluster.members('n1').every((one) => one.endsWith('normal')));
    await cluster.join('n4');
    const texts = waits(cluster, 'n4');
    await cluster.scheduler.advance(30_000);
    for (const name of ['n2', 'n3']) expect(cluster.keysOn(name)).toEqual(KEYS.toSorted());
    expect(texts).toEqual([expect.stringContaining('try: kv node join n4')]);
    expect(await statusOf(cluster)).toMatchObject({ health: 'HEALTHY', plan: undefined });
  });

  it('wait for a running plan, and outlast an obstacle', async () => {
    const cluster = await boot(1);
    await cluster.join('n2');
    const { plan } = await cluster.change('n1', { action: 'commit' });
    await cluster.change('n1', { action: 'pause', plan: plan?.id ?? 0 });
    await cluster.join('n3');
    const texts = waits(cluster, 'n3');
    await cluster.scheduler.advance(30_000);
    await cluster.change('n1', { action: 'resume', plan: plan?.id ?? 0 });
    await cluster.until(() => cluster.members('n1').includes('n3 normal'));
    expect(texts.at(-1)).toContain('the plan to add n3 has started');
  });

  it('leave the choice to the operator while an owner is down, and join when it is back', async () => {
    const cluster = await boot(2);
    await cluster.join('n3');
    await cluster.lose('n2');
    const texts = waits(cluster, 'n3');
    await cluster.scheduler.advance(30_000);
    expect(texts).toEqual([expect.stringContaining('kv node replace n2 --with n3')]);
    await cluster.start('n2');
    await cluster.until(() => cluster.members('n1').includes('n3 normal'));
  });

  it('wait for a decision in a new data centre', async () => {
    const cluster = await boot(1);
    cluster.locationOf = (host) => ({ host, rack: 'rack1', dc: 'far' });
    await cluster.join('n2');
    const texts = waits(cluster, 'n2');
    await cluster.scheduler.advance(15_000);
    expect(texts).toEqual([expect.stringContaining('kv dc add far')]);
    expect(await cluster.refusal('n1', { action: 'commit' })).toContain('would be copied to far');
  });
});
