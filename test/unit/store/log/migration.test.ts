import { describe, expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { drawnSurvivors } from '../../../../src/sim/survivors.js';
import { Prng } from '../../../../src/stdx/prng.js';
import {
  contentOf,
  drawBatch,
  INDEX_OPTIONS,
  openLog,
} from '../../../support/store/log-harness.js';
import { turn } from '../../../support/store/store-harness.js';

/** Writes a store as releases without a record log did. */
async function storeWithoutLog(disk: MemoryDisk, random: Prng): Promise<Map<string, number>> {
  const expected = new Map<string, number>();
  const index = await disk.openStorage('index', INDEX_OPTIONS);
  for (let i = 0; i < 200; i++) {
    const { operations, apply } = drawBatch(random, 10 * i);
    await index.write(operations, { sync: true });
    apply(expected);
  }
  await index.close();
  return expected;
}

describe('a format 1 store', () => {
  it('opens with all its data, and migrates it into the log alongside other writes', async () => {
    const disk = new MemoryDisk();
    const random = new Prng(3);
    const expected = await storeWithoutLog(disk, random);
    const storage = await openLog(disk, { hasLog: false });
    for (let i = 0; i < 50; i++) {
      const { operations, apply } = drawBatch(random, 10_000 + 10 * i);
      await storage.write(operations);
      apply(expected);
    }
    for (let i = 0; i < 100; i++) await turn();
    expect(await contentOf(storage)).toEqual(expected);
    await storage.close();
    disk.loseFolder('index');
    const rebuilt = await contentOf(await openLog(disk));
    for (const [name, version] of expected)
      if (!name.startsWith('x')) expect(rebuilt.get(name), name).toBe(version);
  });

  it('keeps its data through crashes during the migration', async () => {
    for (let seed = 0; seed < 40; seed++) {
      const disk = new MemoryDisk();
      const random = new SeededRandom(seed);
      const expected = await storeWithoutLog(disk, new Prng(seed));
      // Until the new format is recorded, each startup restarts the migration and moves nothing.
      for (const hasLog of [false, false, true, true, true]) {
        const storage = await openLog(disk, { hasLog, isStarted: hasLog });
        expect(await contentOf(storage), `seed ${seed}`).toEqual(expected);
        for (let i = 0; i < Math.floor(random.nextFloat() * 5); i++) await turn();
        disk.crash(drawnSurvivors(random));
      }
    }
  });
});
