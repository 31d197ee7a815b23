import { describe, expect, it } from 'vitest';
import { PEER_KEYS } from '../../../src/node/identity/peer-memory-writer.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

const NAMES = ['n1', 'n2', 'n3'] as const;

async function write(cluster: BootedCluster, value: string, times = 1): Promise<void> {
  const { client } = cluster.client(`writer of ${value}`);
  for (let i = 0; i < times; i++)
    await cluster.run(client.put(utf8Encode('k'), utf8Encode(value), { level: 'all' }));
}

async function read(cluster: BootedCluster): Promise<string | undefined> {
  const { client } = cluster.client(`reader at ${cluster.scheduler.nowMs()}`);
  return text(await cluster.run(client.get(utf8Encode('k'))));
}

function killAll(cluster: BootedCluster): void {
  for (const name of NAMES) cluster.kill(name);
}

const allUp = (cluster: BootedCluster) => (): boolean =>
  NAMES.every((one) => NAMES.every((other) => cluster.sees(one, other) === 'up'));

/** Returns the refusal events of all running nodes. */
const refusals = (cluster: BootedCluster): readonly string[] =>
  cluster
    .running()
    .flatMap(({ node }) => node.events.after(0))
    .map(({ message }) => message)
    .filter((message) => message.includes('refused'));

describe('an old disk image restored while the cluster is down', () => {
  it('is refused by peers that saw a newer state before their restart', async () => {
    const cluster = await BootedCluster.of(3);
    await write(cluster, 'old');
    const image = cluster.machine('n3').disk.copy();
    await write(cluster, 'new', 20);
    await cluster.scheduler.advance(10_000);
    killAll(cluster);

    await cluster.start('n1');
    await cluster.start('n2');
    cluster.addMachine('n3', image);
    const end = await cluster.startRefused('n3');
    expect(end.code).toBe('KV_ROLLED_BACK');
    expect(await read(cluster)).toBe('new');
  });

  it('is refused even if it runs and writes before its peers start', async () => {
    const cluster = await BootedCluster.of(3);
    const image = cluster.machine('n3').disk.copy();
    await write(cluster, 'new', 5);
    await cluster.scheduler.advance(10_000);
    killAll(cluster);

    cluster.addMachine('n3', image);
    const old = await cluster.start('n3');
    await cluster.scheduler.advance(120_000);
    expect(old.ended()).toBeUndefined();
    await cluster.start('n1');
    await cluster.start('n2');
    await cluster.until(() => old.ended() !== undefined);
    expect(cluster.reasonOf(old).code).toBe('KV_ROLLED_BACK');
    expect(await read(cluster)).toBe('new');
  });

  it('is refused even if all nodes shut down cleanly right after the last write', async () => {
    const cluster = await BootedCluster.of(3);
    await write(cluster, 'old');
    const image = cluster.machine('n3').disk.copy();
    await write(cluster, 'new', 5);
    for (const name of ['n3', 'n2', 'n1']) await cluster.run(cluster.drain(name));

    await cluster.start('n1');
    await cluster.start('n2');
    cluster.addMachine('n3', image);
    expect((await cluster.startRefused('n3')).code).toBe('KV_ROLLED_BACK');
  });

  it('is refused as a clone if it reuses the latest boot number', async () => {
    const cluster = await BootedCluster.of(3);
    cluster.kill('n3');
    const image = cluster.machine('n3').disk.copy();
    await cluster.start('n3');
    await cluster.until(allUp(cluster));
    await cluster.scheduler.advance(1_000);
    killAll(cluster);

    await cluster.start('n1');
    await cluster.start('n2');
    cluster.addMachine('n3', image);
    expect((await cluster.startRefused('n3')).code).toBe('KV_CLONE');
  });

  it('is refused as rolled back if it is several boots behind', async () => {
    const cluster = await BootedCluster.of(3);
    const image = cluster.machine('n3').disk.copy();
    for (let i = 0; i < 2; i++) {
      cluster.kill('n3');
      await cluster.start('n3');
      await cluster.until(allUp(cluster));
    }
    await cluster.scheduler.advance(1_000);
    killAll(cluster);

    await cluster.start('n1');
    cluster.addMachine('n3', image);
    expect((await cluster.startRefused('n3')).code).toBe('KV_ROLLED_BACK');
  });
});

describe('a node with its current disk', () => {
  it('is always admitted after all nodes crash together', async () => {
    const cluster = await BootedCluster.of(3);
    for (let round = 0; round < 12; round++) {
      await write(cluster, `v${round}`, 3);
      await cluster.scheduler.advance(round * 617);
      killAll(cluster);
      for (const name of NAMES) await cluster.start(name);
      await cluster.until(allUp(cluster));
      expect(refusals(cluster)).toEqual([]);
      expect(await read(cluster)).toBe(`v${round}`);
    }
  });

  it('is admitted after all nodes shut down cleanly', async () => {
    const cluster = await BootedCluster.of(3);
    for (let round = 0; round < 3; round++) {
      await write(cluster, `v${round}`, 3);
      for (const name of NAMES) await cluster.run(cluster.drain(name));
      for (const name of NAMES) await cluster.start(name);
      await cluster.until(allUp(cluster));
      expect(refusals(cluster)).toEqual([]);
    }
    expect(await read(cluster)).toBe('v2');
  });
});

describe('peer boot records', () => {
  it('can be lost without preventing a restart', async () => {
    const cluster = await BootedCluster.of(3);
    await write(cluster, 'v');
    await cluster.scheduler.advance(10_000);
    killAll(cluster);
    for (const name of NAMES) {
      const { disk } = cluster.machine(name);
      const keys = disk.keys('meta', PEER_KEYS);
      expect(keys).toHaveLength(2);
      for (const key of keys) disk.damage('meta', key, () => undefined);
    }
    for (const name of NAMES) await cluster.start(name);
    await cluster.until(allUp(cluster));
    expect(await read(cluster)).toBe('v');
  });

  it('stop the node from serving, with a reason, if they cannot be written', async () => {
    const cluster = await BootedCluster.of(3);
    await write(cluster, 'v');
    await cluster.scheduler.advance(10_000);
    cluster.machine('n1').disk.failWrites('meta');
    cluster.kill('n3');
    await cluster.start('n3');
    const { readiness } = cluster.at('n1').node;
    await cluster.until(() => readiness.failure() !== undefined, 5_000);
    expect(readiness.failure()).toMatchObject({ code: 'KV_STORE_FAILED' });
    expect(readiness.failure()?.message).toContain('peer boot records');
  });
});
