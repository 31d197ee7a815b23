import { describe, expect, it } from 'vitest';
import { STARTS_FILE } from '../../../src/node/identity/start-log.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

/** Leaves n3 stopped on an image that lacks a write, which n1 has missed and only n2 holds. */
async function withOldImage(): Promise<{ cluster: BootedCluster; image: MemoryDisk }> {
  const cluster = await BootedCluster.of(3);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'old', level: 'all' });
  const image = cluster.machine('n3').disk.copy();
  cluster.kill('n1');
  await cluster.execute('n2', { kind: 'put', key: 'k', value: 'new' });
  await cluster.scheduler.advance(2_500);
  cluster.kill('n3');
  cluster.addMachine('n3', image.copy());
  return { cluster, image };
}

async function expectRefused(cluster: BootedCluster): Promise<void> {
  const { code, message } = await cluster.startRefused('n3');
  expect(code).toBe('KV_ROLLED_BACK');
  expect(message).toContain('--accept-rollback');
}

describe('an old disk image', () => {
  it('stays refused when its witness is gone', async () => {
    const { cluster } = await withOldImage();
    await expectRefused(cluster);
    cluster.kill('n2');
    await cluster.start('n1');
    await expectRefused(cluster);
    await cluster.machine('n3').disk.replaceFile(STARTS_FILE, utf8Encode('{"sta'));
    await expectRefused(cluster);
  });

  it('is refused by a witness that crashed after refusing it before', async () => {
    const { cluster, image } = await withOldImage();
    await expectRefused(cluster);
    await cluster.scheduler.advance(600);
    cluster.kill('n2');
    await cluster.start('n2');
    cluster.addMachine('n3', image);
    await expectRefused(cluster);
  });

  it('is refused after restarting unseen until its counters have caught up', async () => {
    const { cluster } = await withOldImage();
    cluster.isolate('n3');
    for (let i = 0; i < 40; i++) {
      await cluster.start('n3');
      await cluster.run(cluster.drain('n3'));
    }
    cluster.network.healAll();
    await expectRefused(cluster);
  });
});
