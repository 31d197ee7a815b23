import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { MIB, PATIENCE } from '../../support/full-disk/full-node.js';
import { checkPurgeBesideFull } from '../../support/full-disk/purge-beside-full.js';
import { SmallCluster } from '../../support/full-disk/small-cluster.js';
import { checkWayOut, Images, SHAPES, WAYS } from '../../support/full-disk/ways-out.js';

const images = new Images();
afterAll(() => images.clear());

describe.each(Object.entries(WAYS))('%s brings writes back to a full disk', (name, way) => {
  it.each(Object.entries(SHAPES))('with %s', { timeout: 1_200_000 }, async (column, shape) => {
    const { roomyMs, fullMs } = await checkWayOut(way, shape, images);
    process.stdout.write(
      `${name}, ${column}: ${Math.round(fullMs)} ms, and ${Math.round(roomyMs)} with room\n`,
    );
  });
});

describe('plain puts fill', { timeout: 1_200_000 }, () => {
  it.each([128, 256])(
    'a disk of %d MiB, which serves reads and deletes, also after a crash',
    async (mib) => {
      const cluster = new SmallCluster();
      onTestFinished(() => cluster.clear());
      await cluster.create(1, mib * MIB);
      let leastBytes = Infinity;
      const watch = setInterval(
        () => (leastBytes = Math.min(leastBytes, cluster.disks[0]!.freeBytes)),
        5,
      );
      await cluster.fill(300).finally(() => clearInterval(watch));
      process.stdout.write(
        `plain puts, ${mib} MiB: ${cluster.keys.length} keys, at least ${Math.floor(leastBytes / MIB)} MiB free\n`,
      );
      expect(leastBytes).toBeGreaterThan(2 * MIB);
      await cluster.checkReadsAndDeletes();
      await cluster.kill();
      await cluster.start();
      await cluster.checkReadsAndDeletes();
    },
  );

  it.each([300, 10_000])(
    'three nodes at once with values of %d bytes, and deletes bring writes back',
    async (valueBytes) => {
      const cluster = new SmallCluster();
      onTestFinished(() => cluster.clear());
      await cluster.create(3, 96 * MIB);
      await cluster.fill(valueBytes);
      await cluster.checkReadsAndDeletes();
      const startMs = performance.now();
      await cluster.deleteHalf();
      await expect.poll(() => cluster.put(valueBytes), PATIENCE).toBe(true);
      process.stdout.write(
        `three full nodes, values of ${valueBytes} bytes: ${Math.round(performance.now() - startMs)} ms\n`,
      );
      await cluster.checkReadsAndDeletes();
    },
  );
});

describe('all owners purge although a full one misses writes', { timeout: 1_200_000 }, () => {
  it.each(['lww', 'serial', 'siblings'] as const)('in %s mode', async (mode) => {
    const purgedMs = await checkPurgeBesideFull(mode);
    process.stdout.write(`a full owner, ${mode}: ${Math.round(purgedMs)} ms\n`);
  });
});
