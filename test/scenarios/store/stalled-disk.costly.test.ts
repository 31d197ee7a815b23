import { describe, expect, it } from 'vitest';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const KEY = utf8Encode('k');

function hang(cluster: BootedCluster, forMs: number): void {
  const untilMs = cluster.scheduler.nowMs() + forMs;
  cluster.diskDelayMs = (name) => (name === 'n2' ? untilMs - cluster.scheduler.nowMs() : 0);
}

describe('a stalled disk', () => {
  it.each([
    { isIdle: true, lacks: undefined, cause: 'has hung' },
    { isIdle: false, lacks: undefined, cause: 'has hung' },
    { isIdle: false, lacks: 'descriptors' as const, cause: 'ulimit -n' },
  ])(
    'is reported within 20 s and until it works: $cause, idle $isIdle',
    async ({ isIdle, lacks, cause }) => {
      const cluster = await BootedCluster.of(3, 41);
      const { client } = cluster.client('c1');
      await cluster.run(client.put(KEY, KEY, { level: 'all' }));
      await cluster.until(
        () => cluster.at('n2').node.metadata.current()?.metadata.voters.length === 3,
      );
      cluster.machine('n2').disk.setShortage(lacks);
      hang(cluster, 65_000);
      if (!isIdle) await cluster.run(client.put(KEY, KEY));
      await cluster.scheduler.advance(18_000);

      expect(cluster.at('n2').node.readiness.refusesClients()?.message).toContain(cause);
      expect(await cluster.run(client.status())).toMatchObject({
        health: 'DEGRADED',
        alerts: [{ code: 'KV_DISK_STALLED', node: 'n2' }],
      });
      await cluster.run(client.put(KEY, KEY));

      await cluster.scheduler.advance(55_000);
      expect(await cluster.run(client.status())).toMatchObject({ health: 'HEALTHY', alerts: [] });
      await cluster.run(client.put(KEY, KEY, { level: 'all' }));
    },
  );

  it('fails no serial call of its node before that, and balancers get notice', async () => {
    const cluster = await BootedCluster.of(3, 44);
    await createNamespace(cluster);
    const { client } = cluster.client('c1', { endpoints: [clientAddressOf('n2')], routing: 'any' });
    const other = cluster.client('c2', {
      endpoints: [clientAddressOf('n1')],
      routing: 'any',
    }).client;
    const options = { namespace: 'serial', timeoutMs: 1_000 };
    const { readiness } = cluster.at('n2').node;
    await cluster.run(client.add('n', 1, options));
    hang(cluster, 9_900);
    for (let i = 0; i < 8; i++) {
      await cluster.scheduler.advance(1_000);
      await cluster.run(other.add(`n${i}`, 1, options));
      expect((await cluster.run(client.add(`n${i}`, 1, options))).value).toBe(2n);
    }
    expect(readiness.notice()).toContain('disk');
    await cluster.scheduler.advance(3_000);
    expect(readiness.notice()).toBeUndefined();
  });

  it('is not reported if it is as short as a snapshot', async () => {
    const cluster = await BootedCluster.of(3, 42);
    let changes = 0;
    cluster.at('n2').node.readiness.subscribe(() => (changes += 1));
    hang(cluster, 9_000);
    await cluster.scheduler.advance(20_000);
    expect(changes).toBe(0);
  });
});

it('a node without inodes says so, serves reads, and accepts writes once it has some', async () => {
  const cluster = await BootedCluster.of(1, 43);
  const { client } = cluster.client('c1');
  cluster.machine('n1').disk.setShortage('inodes');
  await cluster.scheduler.advance(15_000);
  expect((await cluster.failure(client.put(KEY, KEY))).code).toBe('KV_DISK_FULL');
  expect((await cluster.run(client.status())).alerts[0]?.message).toContain('inodes');
  await cluster.run(client.get(KEY));
  cluster.machine('n1').disk.setShortage(undefined);
  await cluster.scheduler.advance(3_000);
  await cluster.run(client.put(KEY, KEY));
});
