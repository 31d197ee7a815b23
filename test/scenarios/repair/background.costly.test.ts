import { describe, expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { diskRecords } from '../../support/cluster/disk-records.js';
import { faultyLinks, loseHints } from '../../support/cluster/link-faults.js';

describe('three nodes without hints', () => {
  it('converge without reads soon after a stopped node returns', async () => {
    const cluster = await BootedCluster.of(3, 41, faultyLinks(loseHints));
    await cluster.execute('n1', { kind: 'put', key: 'before', value: 'v' });
    cluster.kill('n3');
    for (let i = 0; i < 40; i++)
      await cluster.execute('n1', {
        kind: 'put',
        key: `k${tokenOf(Uint8Array.of(i))}`,
        value: 'v',
      });
    await cluster.execute('n1', { kind: 'put', key: 'before', value: 'w' });
    await cluster.start('n3');
    const [first, second, third] = diskRecords(cluster);
    expect(second).toBe(first);
    expect(third).not.toBe(first);
    await cluster.until(() => new Set(diskRecords(cluster)).size === 1);
  });

  it.each([
    ['has a full disk', (disk: MemoryDisk) => disk.setFreeBytes(1_000)],
    ['fails all writes', (disk: MemoryDisk) => disk.failWrites(SHARD_FOLDER)],
  ])('repair two replicas while the third is up but %s', async (_, damage) => {
    const cluster = await BootedCluster.of(3, 42, faultyLinks(loseHints));
    await cluster.execute('n1', { kind: 'put', key: 'before', value: 'v', level: 'all' });
    damage(cluster.machine('n3').disk);
    await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
    cluster.kill('n2');
    for (let i = 0; i < 100; i++)
      await cluster.execute('n1', { kind: 'put', key: `k${i}`, value: 'v', level: 'one' });
    await cluster.start('n2');
    const [first, second] = diskRecords(cluster);
    expect(second).not.toBe(first);

    await cluster.until(() => diskRecords(cluster)[1] === diskRecords(cluster)[0]);
    expect(cluster.sees('n1', 'n3')).toBe('up');
    expect(diskRecords(cluster)[2]).not.toBe(first);
  });
});
