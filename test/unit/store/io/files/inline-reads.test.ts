import { expect, it } from 'vitest';
import { InlineReads } from '../../../../../src/store/io/files/inline-reads.js';

const READS = 100_000;

interface Load {
  /** How long a read waits for the disk, or 0 if it is cached. */
  readonly diskMs: (read: number) => number;
  /** How long it waits for a core. */
  readonly coreMs?: (read: number) => number;
  /** Another thread reads from the disk during every so many reads. */
  readonly othersEvery?: number;
  readonly hasCounters?: boolean;
}

/** Issues reads 1 ms apart. Counts the inline ones, and those of them that waited for the disk. */
async function run(load: Load): Promise<{ inline: number; blocking: number }> {
  const { diskMs, coreMs, othersEvery = READS, hasCounters = true } = load;
  let nowMs = 0;
  let blocks = 0;
  let read = 0;
  const reads = new InlineReads(() => nowMs, {
    hasThreadRead: () => (hasCounters ? diskMs(read) > 0 : undefined),
    processBlocks: () => (hasCounters ? blocks : 0),
  });
  const counts = { inline: 0, blocking: 0 };
  const inPool = async (): Promise<void> => {
    if (diskMs(read) > 0 || read % othersEvery === 0) blocks += 1;
  };
  for (; read < READS; read++, nowMs++)
    if (reads.begin()) {
      counts.inline += 1;
      counts.blocking += Number(diskMs(read) > 0);
      nowMs += diskMs(read) + (coreMs?.(read) ?? 0);
      reads.end();
    } else await reads.pooled(inPool);
  return counts;
}

it('cached reads all run inline, also if they wait for a core while others use the disk', async () => {
  const coreMs = (read: number): number => (read % 10 === 0 ? 4 : 0);
  expect((await run({ diskMs: () => 0, coreMs, othersEvery: 2 })).inline).toBe(READS);
});

it.each([0.08, 10])('only the first cold read blocks on a disk that takes %d ms', async (ms) => {
  expect((await run({ diskMs: () => ms })).blocking).toBe(1);
});

it.each([3, 40, 500])('hardly any read blocks if one in %i is cold', async (every) => {
  const { blocking } = await run({ diskMs: (read) => (read % every === 0 ? 0.3 : 0) });
  expect(blocking).toBeLessThan(10);
});

it('reads run inline again as soon as the cache is warm', async () => {
  const { inline } = await run({ diskMs: (read) => (read < 1_000 ? 0.3 : 0) });
  expect(inline).toBeGreaterThan(READS - 1_100);
});

it('reads run inline again within a minute while others use the disk', async () => {
  const diskMs = (read: number): number => (read < 5_000 && read % 100 === 0 ? 0.3 : 0);
  expect((await run({ diskMs, othersEvery: 50 })).inline).toBeGreaterThan(READS - 65_000);
});

it('reads run inline again within a minute of a long stall', async () => {
  const { inline } = await run({ diskMs: (read) => (read === 0 ? 30_000 : 0) });
  expect(inline).toBeGreaterThan(READS - 60_100);
});

it('without counters, a slow disk is tried ever more rarely', async () => {
  expect((await run({ diskMs: () => 10, hasCounters: false })).blocking).toBeLessThan(12);
});

it('without counters, occasional slow reads block for at most 6 % of the time', async () => {
  const diskMs = (read: number): number => (read % 40 === 0 ? 20 : 0);
  expect((await run({ diskMs, hasCounters: false })).blocking * 20).toBeLessThan(0.06 * READS);
});
