import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { defined } from '../../support/defined.js';
import { commandsOf } from '../site.js';
import { POLL } from './control-plane.js';
import { Platform } from './platform.js';
import { FIVE, PodCluster } from './pod-cluster.js';

// The machines are in one zone, so only the hosts keep a key's replicas apart.
it(
  'pods that share machines keep every quorum when one is drained or lost, and can move',
  { timeout: 600_000 },
  async ({ onTestFinished }) => {
    const platform = await Platform.create();
    onTestFinished(() => platform.clear());
    const { site, plane } = platform;
    const cluster = new PodCluster(platform, await platform.start('all'));
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') cluster.printLogs();
    });
    const podsOn = (machine: string) => FIVE.filter((name) => cluster.machineOf(name) === machine);

    await plane.addMachines(['a1', 'a2']);
    writeFileSync(join(site.home, 'values.yaml'), '{ podsPerMachine: 2, replicas: 5 }');
    await cluster.installFive();
    await expect
      .poll(async () => (await plane.machinesOf('kv')).sort(), POLL)
      .toEqual(['a1', 'a1', 'a2', 'a2', 'nowhere']);
    await plane.addMachines(['a3']);
    await cluster.startLoad(5);

    const lost = podsOn('a2');
    const outages = await cluster.outagesOf(async () => {
      await cluster.expectToSurvive(lost);
      // A new namespace needs a majority of the voters.
      await site.shell('kv namespace create other');
      await plane.addMachineFor('a2', 'a4');
      await site.shell(`kubectl delete node a2; kubectl delete pod ${lost.join(' ')} --force`);
      await expect.poll(() => podsOn('a4'), POLL).toEqual(lost);
      await cluster.healthy(5);
    });
    expect(outages.at(-1)).toEqual(lost);
    const hosts = (await cluster.status()).nodes.map(({ name, host }) => `${name} ${host}`);
    const joinedOn = (name: string) => cluster.machineOf(name).replace('a4', 'a2');
    expect(hosts.sort()).toEqual(FIVE.map((name) => `${name} ${joinedOn(name)}`));
    expect(cluster.logOf(defined(lost[0]))).toContain('--host a4 has no effect');

    const drain = commandsOf('docs/reference/kubernetes.md#drain-a-machine').replaceAll('m1', 'a1');
    expect((await cluster.outagesOf(() => site.shell(drain))).at(-1)).toEqual(podsOn('a1'));
    await cluster.expectEviction(defined(podsOn('a3')[0]), /disruption budget/);
    await cluster.endLoad();
  },
);
