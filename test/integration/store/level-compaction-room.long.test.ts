import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { SmallDisk } from '../../support/processes/small-disk.js';
import { Stage } from '../../support/processes/stage.js';

const MIB = 1024 * 1024;
const OPTIONS = {
  cacheBytes: MIB,
  writeBufferBytes: 16 * MIB,
  maxFileBytes: MIB,
  reserveBytes: 24 * MIB,
};
const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

let stage: Stage;
let disk: SmallDisk;
let storage: LevelStorage;

beforeEach(async () => {
  stage = new Stage();
  disk = await SmallDisk.mount(stage, 'disk', 64 * MIB);
  storage = await LevelStorage.open(join(disk.outside, 'index'), OPTIONS);
});

afterEach(async () => {
  await storage.close();
  await stage.clear();
});

/** Writes one table, whose keys are spread over the whole range. */
async function flush(mib: number): Promise<void> {
  const batch = Array.from({ length: mib * 256 }, () => {
    const key = Uint8Array.of(1, ...randomBytes(12));
    return { type: 'put', key, value: randomBytes(4096) } as const;
  });
  await storage.write(batch, { sync: false });
  await storage.flush();
}

async function countKeys(): Promise<number> {
  const keys: Uint8Array[] = [];
  for await (const { key } of storage.iterate(ALL)) keys.push(key);
  return keys.length;
}

it('on a nearly full disk, flushes never leave LevelDB a series of compactions', async () => {
  for (let flushes = 0; flushes < 4; flushes++) await flush(2);
  disk.leaveFree(32 * MIB);
  for (let flushes = 0; flushes < 6; flushes++) {
    await flush(2);
    const [level0 = 0, level1 = 0] = storage.levelBytes();
    // Beyond that, LevelDB pushes down one table after another, and all that they replace stay open.
    expect(level0 + level1).toBeLessThan(10 * MIB);
  }
  expect(await countKeys()).toBe(10 * 512);
});

it('a compaction splits an oversized table once there is room for its copy', async () => {
  await flush(8);
  expect(storage.tableSizes().largestTableBytes).toBeGreaterThan(8 * MIB);
  disk.leaveFree(6 * MIB);
  await storage.compact(ALL);
  expect(storage.tableSizes().largestTableBytes).toBeGreaterThan(8 * MIB);
  disk.leaveFree(12 * MIB);
  await storage.compact(ALL);
  expect(storage.tableSizes().largestTableBytes).toBeLessThan(2 * MIB);
  expect(await countKeys()).toBe(8 * 256);
});

it('the unfinished output of a compaction counts as space that comes back', async () => {
  await flush(1);
  expect(await storage.compactingBytes()).toBe(0);
  writeFileSync(join(disk.outside, 'index', '999999.ldb'), new Uint8Array(MIB));
  expect(await storage.compactingBytes()).toBe(MIB);
});
