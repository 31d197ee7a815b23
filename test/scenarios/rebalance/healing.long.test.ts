import { describe, expect, it } from 'vitest';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import { assert } from '../../../src/stdx/assert.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const AFTER_MS = 20_000;
const MINUTE_MS = 60_000;
let cluster: ChangingCluster;

/** Starts a node for each letter of `hosts`, which names its machine. */
async function boot(hosts = 'abcde', afterMs = AFTER_MS): Promise<void> {
  cluster = await ChangingCluster.of(hosts.length, 1, (one) => {
    one.startOptions = { repairCycleMs: 60 * MINUTE_MS };
    one.locationOf = (name) => ({
      host: hosts[Number(name.slice(1)) - 1] ?? name,
      rack: 'r',
      dc: 'dc1',
    });
    for (let n = 1; n <= hosts.length; n++) one.machine(`n${n}`).disk.setDefaultFreeBytes(2 ** 40);
  });
  await cluster.change('n1', { action: 'heal', afterMs });
  await cluster.until(() => cluster.isSettled(hosts.length));
}

const status = (name = 'n1'): Promise<StatusView> =>
  cluster.run(cluster.at(name).node.admin.status());
const pass = (ms: number): Promise<void> => cluster.scheduler.advance(ms);
const removal = (name: string): Promise<void> =>
  cluster.until(() => cluster.members('n1').includes(`${name} removed`));

function expectNoPlan(): void {
  const { plan, ended } = cluster.view('n1').metadata;
  expect([plan, ended]).toEqual([undefined, undefined]);
}

async function expectBlocked(reason: string): Promise<void> {
  await pass(2 * AFTER_MS);
  expect((await status()).healing).toMatchObject({ state: 'blocked', reason, dueInMs: 0 });
  expect(cluster.members('n1').join()).not.toMatch(/leaving|removed/);
}

function setLinks(how: 'cut' | 'heal', some: readonly string[], others: readonly string[]): void {
  for (const one of some)
    for (const other of others) {
      cluster.network[how](one, other);
      cluster.network[how](other, one);
    }
}

describe('healing', () => {
  it('removes whole machines one after another, until a replica would share a host', async () => {
    await boot('abccdee');
    await cluster.lose('n6');
    await expectBlocked('alive');
    await cluster.lose('n7');
    await pass(AFTER_MS / 2);
    expect((await status()).healing).toMatchObject({ state: 'waiting', nodes: ['n6', 'n7'] });
    await removal('n7');
    expect(cluster.isInPlace()).toBe(true);
    expect((await cluster.startRefused('n6')).message).toContain('by healing');
    cluster.kill('n5');
    await removal('n5');
    for (const key of KEYS) expect(await cluster.get('n1', key, 'all')).toBe(`v ${key}`);
    await cluster.lose('n2');
    await pass(2 * AFTER_MS);
    const blocked = (await status()).alerts.find(({ code }) => code === 'KV_HEAL_BLOCKED');
    expect(blocked?.message).toContain('several replicas on one host');
  });

  it('leaves a flapping node alone, also when the clocks jump', async () => {
    await boot();
    for (let round = 0; round < 4; round++) {
      await cluster.lose('n5');
      for (const { name } of cluster.machines()) cluster.stepClock(name, 60 * MINUTE_MS);
      await pass(AFTER_MS * 0.7);
      await cluster.start('n5');
      await pass(1_200);
    }
    expectNoPlan();
  });

  it('keeps the age of an outage when the deciding node restarts', async () => {
    await boot('abcd', 8 * MINUTE_MS);
    await cluster.lose('n4');
    await pass(MINUTE_MS);
    const [decider] = cluster.running().filter(({ node }) => node.plan().healing !== undefined);
    assert(decider !== undefined, 'one node decides');
    cluster.kill(decider.machine.name);
    await cluster.start(decider.machine.name);
    await pass(6.8 * MINUTE_MS);
    expectNoPlan();
    await removal('n4');
  });

  it('leaves a node alone that only one other node can reach', async () => {
    await boot();
    setLinks('cut', ['n5'], ['n1', 'n2', 'n3']);
    await pass(3 * AFTER_MS);
    expectNoPlan();
  });

  it('acts on neither side of a partition, and then gives the last machine time', async () => {
    await boot();
    setLinks('cut', ['n4', 'n5'], ['n1', 'n2', 'n3']);
    await expectBlocked('several');
    expect((await status('n4')).healing?.reason).toBe('minority');
    cluster.kill('n5');
    setLinks('heal', ['n4'], ['n1', 'n2', 'n3']);
    await pass(AFTER_MS * 0.9);
    expectNoPlan();
    await removal('n5');
  });

  it('yields to maintenance, staged changes and a cancellation', async () => {
    await boot();
    await cluster.change('n1', { action: 'maintain', node: 'n5' });
    cluster.kill('n5');
    await expectBlocked('maintenance');
    expect((await status()).alerts.map(({ code }) => code)).not.toContain('KV_HEAL_BLOCKED');
    await cluster.change('n1', { action: 'leave', node: 'n4' });
    await cluster.change('n1', { action: 'serve', node: 'n5' });
    await expectBlocked('staged');
    await cluster.change('n1', { action: 'discard', node: 'n4' });
    await cluster.stepped('n1', 'prepare');
    await cluster.change('n1', {
      action: 'cancel',
      plan: cluster.view('n1').metadata.plan?.id ?? 0,
    });
    await expectBlocked('cancelled');
    await cluster.start('n5');
    await pass(5_000);
    cluster.kill('n5');
    await removal('n5');
  });

  it('waits out a second failure, and cancels its plan if the machine returns', async () => {
    await boot();
    cluster.kill('n5');
    await cluster.stepped('n1', 'prepare');
    cluster.kill('n4');
    await pass(2 * AFTER_MS);
    expect((await status()).healing).toMatchObject({ state: 'healing', nodes: ['n5'] });
    await cluster.start('n5');
    await cluster.planEnds();
    expect(cluster.view('n1').metadata.healing?.spared).toEqual([]);
    await removal('n4');
    expect(cluster.members('n1')).toContain('n5 normal');
  });

  it('does not finish its plan if another owner loses its data meanwhile', async () => {
    await boot();
    cluster.kill('n5');
    await cluster.stepped('n1', 'prepare');
    cluster.kill('n4');
    loseStore(cluster.machine('n4').disk);
    cluster.acceptingLoss.add('n4');
    await cluster.start('n4');
    await pass(2 * AFTER_MS);
    expect((await status()).plan?.waitsFor).toMatch(/an owner lost data.*remove it with --forget/);
    await cluster.change('n1', { action: 'forget', node: 'n5' }, { commit: true });
    await cluster.planEnds();
  });

  it('does nothing while it is off, but a long outage suggests it', async () => {
    await boot('abcd');
    await cluster.change('n1', { action: 'heal', afterMs: undefined });
    await cluster.lose('n4');
    expect((await status()).alerts[0]?.message).not.toContain('healing');
    await pass(5 * MINUTE_MS);
    expect((await status()).alerts[0]?.hints[0]).toBe('kv help cluster heal');
    expectNoPlan();
  });

  it('writes nothing when it is turned off again', async () => {
    cluster = await ChangingCluster.of(3);
    await cluster.untilVotersChosen();
    const epoch = cluster.epoch('n1');
    await cluster.change('n1', { action: 'heal', afterMs: undefined });
    expect(cluster.epoch('n1')).toBe(epoch);
  });
});
