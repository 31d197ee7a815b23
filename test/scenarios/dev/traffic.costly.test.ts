import { beforeEach, expect, it } from 'vitest';
import { DevTraffic } from '../../../src/cli/dev/dev-traffic.js';
import type { KvClient } from '../../../src/client/client.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { defined } from '../../support/defined.js';

const NAME = 'kv-dev-load';
let cluster: BootedCluster;
let user: KvClient;
let traffic: DevTraffic;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 7, withLittleUpkeep);
  const { client, process } = cluster.client('user');
  let runs = 0;
  user = client;
  traffic = new DevTraffic(process, () => cluster.client(`traffic${++runs}`).client);
});

const keysIn = (namespace: string): Promise<number> =>
  cluster.run(user.scan({ namespace }).count());

it('sample traffic continues after it has lost its quorum, and reports the failures', async () => {
  await cluster.run(traffic.start());
  await cluster.scheduler.advance(1_000);
  for (const name of ['n1', 'n2']) cluster.kill(name);
  await cluster.scheduler.advance(8_000);
  await cluster.run(cluster.start('n2'));
  await cluster.scheduler.advance(6_000);
  const before = await keysIn(NAME);
  await cluster.scheduler.advance(1_000);
  expect(await keysIn(NAME)).toBeGreaterThan(before + 15);
  expect(traffic.stop()).toMatch(/failed \(KV_/);
});

it('each run of sample traffic reuses the keys of one namespace, and stops when told', async () => {
  for (let run = 0; run < 2; run++) {
    await cluster.run(traffic.start());
    await cluster.scheduler.advance(990);
    expect(traffic.stop()).toMatch(/ 0 failed$/);
    await cluster.scheduler.advance(1_000);
  }
  expect([await keysIn(NAME), await keysIn('default')]).toEqual([20, 0]);
});

it("sample traffic leaves a user's namespace of the same name alone", async () => {
  const [spec] = (await cluster.run(user.namespaces())).namespaces;
  const change = { action: 'create', namespace: { ...defined(spec), name: NAME } } as const;
  await cluster.run(user.askAny((node, ms) => node.changeNamespace(change, ms)));
  await expect(cluster.run(traffic.start())).rejects.toMatchObject({ code: 'KV_NAMESPACE_EXISTS' });
  expect([traffic.isOn, await keysIn(NAME)]).toEqual([false, 0]);
});
