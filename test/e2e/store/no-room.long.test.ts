import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { MIB, PATIENCE } from '../../support/full-disk/full-node.js';
import { SmallCluster } from '../../support/full-disk/small-cluster.js';

let cluster: SmallCluster;

beforeEach(async () => {
  cluster = new SmallCluster();
  await cluster.create(1, 64 * MIB);
  for (let puts = 0; puts < 100; puts++) await cluster.put(300);
});

afterEach(() => cluster.clear());

it('a node starts although an unfinished compaction has taken the last byte of its disk', async () => {
  const disk = cluster.disks[0]!;
  await cluster.kill();
  disk.leaveFree(0);
  renameSync(join(disk.outside, 'other-file'), join(disk.outside, 'n1', 'shard-0', '000999.ldb'));
  await cluster.start();
  await cluster.checkReadsAndDeletes();
});

it('a node whose disk another program fills to the last byte goes on once there is room', async () => {
  const disk = cluster.disks[0]!;
  expect(() => disk.leaveFree(-MIB)).toThrow('ENOSPC');
  // The node admits this put unless it has seen the disk. Its own clock needs room in any case.
  const waiting = cluster.put(100_000);
  await expect.poll(() => cluster.log, PATIENCE).toMatch(/no room left at all|KV_STORE_FAILED/);
  rmSync(join(disk.outside, 'other-file'));
  await waiting;
  await expect.poll(() => cluster.put(300), PATIENCE).toBe(true);
  await cluster.checkReadsAndDeletes();
});

it('LevelDB goes on by itself after an unfinished compaction has taken the last byte', async () => {
  const disk = cluster.disks[0]!;
  await cluster.kill();
  const path = join(disk.outside, 'index');
  const index = await LevelStorage.open(path, {
    cacheBytes: MIB,
    writeBufferBytes: MIB,
    maxFileBytes: MIB,
  });
  const put = (name: string): Promise<void> =>
    index.write([{ type: 'put', key: utf8Encode(name), value: new Uint8Array(9_000) }], {
      sync: true,
    });
  try {
    await put('a');
    await index.flush();
    await put('b');
    disk.leaveFree(0);
    renameSync(join(disk.outside, 'other-file'), join(path, '000999.ldb'));
    await put('c');
    await index.flush();
    const values = await index.getMany(['a', 'b', 'c'].map((name) => utf8Encode(name)));
    expect(values.map((value) => value?.length)).toEqual([9_000, 9_000, 9_000]);
  } finally {
    await index.close();
  }
});
