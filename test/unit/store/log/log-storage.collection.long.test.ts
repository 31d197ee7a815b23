import { describe, expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { contentOf, countsOf, drawBatch, openLog } from '../../../support/store/log-harness.js';

describe('a log storage under repeated overwrites', () => {
  it('keeps its log bounded, its counts exact and its contents intact', async () => {
    const disk = new MemoryDisk();
    const random = new Prng(7);
    const expected = new Map<string, number>();
    for (let run = 0; run < 3; run++) {
      const storage = await openLog(disk);
      for (let i = 0; i < 1500; i++) {
        const { operations, apply } = drawBatch(random, 10 * i);
        await storage.write(operations);
        apply(expected);
      }
      expect(await contentOf(storage)).toEqual(expected);
      await storage.close();
      const { counted, recounted, totalBytes } = await countsOf(disk);
      expect(counted).toEqual(recounted);
      expect(totalBytes).toBeLessThan(96 * 1024);
    }
  });

  it('keeps the same records and all hints when its index is lost', async () => {
    const disk = new MemoryDisk();
    const random = new Prng(8);
    const expected = new Map<string, number>();
    for (let run = 0; run < 5; run++) {
      const storage = await openLog(disk);
      const content = await contentOf(storage);
      // Derived keys are not in the log, and a removed hint may come back.
      for (const [name, version] of expected)
        if (!name.startsWith('x')) expect(content.get(name), name).toBe(version);
      for (const name of content.keys())
        if (!expected.has(name)) expect(name, 'came back').toMatch(/^h/);
      for (const name of [...expected.keys()]) if (name.startsWith('x')) expected.delete(name);
      for (const [name, version] of content) expected.set(name, version);
      for (let i = 0; i < 300; i++) {
        const { operations, apply } = drawBatch(random, 10 * i);
        await storage.write(operations);
        apply(expected);
      }
      await storage.close();
      disk.loseFolder('index');
    }
  });
});
