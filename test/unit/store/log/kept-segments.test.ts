import { expect, it } from 'vitest';
import type { SealedLog } from '../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import {
  contentOf,
  fillWithGarbage,
  keyOf,
  openLog,
  put,
} from '../../../support/store/log-harness.js';

function filesOn(disk: MemoryDisk): readonly number[] {
  return disk
    .logFiles('log')
    .list()
    .flatMap(({ name }) => (name.endsWith('.seg') ? Number.parseInt(name, 10) : []));
}

/** The numbers that a seal lacks, from one on. */
function holesIn({ segments }: SealedLog, from = 1): readonly number[] {
  const numbers = new Set(segments.map(({ number }) => number));
  const all = Array.from({ length: Math.max(...numbers) - from + 1 }, (_, at) => from + at);
  return all.filter((number) => !numbers.has(number));
}

function expectFiles(disk: MemoryDisk, { segments }: SealedLog): void {
  const files = segments.map(({ number, bytes }) => ({ name: `${number}.seg`, bytes }));
  expect(disk.logFiles('log').list()).toEqual(expect.arrayContaining(files));
}

async function withHistory(disk: MemoryDisk): Promise<LogStorage> {
  const storage = await openLog(disk);
  await storage.history().turn(true);
  return storage;
}

it('a pending seal gets every segment that is collected, until it ends', async () => {
  const disk = new MemoryDisk();
  const storage = await openLog(disk);
  const pending = storage.beginSeal();
  await fillWithGarbage(storage);
  const sealed = await storage.seal(pending);
  expect(storage.logFigures().freedSegments).toBeGreaterThan(0);
  expect(holesIn(sealed)).toEqual([]);
  expect(sealed.segments.filter(({ isHistory }) => isHistory)).toEqual([]);
  expect(pending.isWhole).toBe(true);
  await Promise.all([sealed.release(), pending.end()]);
  expect(filesOn(disk)).not.toContain(1);
  await storage.close();
});

it('a seal beside the collector lacks no segment since the last backup', async () => {
  const disk = new MemoryDisk();
  const storage = await withHistory(disk);
  let from = 1;
  for (let round = 0; round < 40; round++) {
    const churn = fillWithGarbage(storage);
    for (let i = 0; i <= round; i++) await put(storage, 'dround', round);
    const sealed = await storage.seal();
    expect(holesIn(sealed, from)).toEqual([]);
    expectFiles(disk, sealed);
    from = Math.max(...sealed.segments.map(({ number }) => number)) + 1;
    await storage.history().saved(from - 1);
    await Promise.all([sealed.release(), churn]);
  }
  await storage.history().turn(false);
  await storage.close();
  expect(storage.history().bytes).toBe(0);
  expect(filesOn(disk).length).toBeLessThanOrEqual(storage.segments().length + 1);
});

it('the history outlasts a crash, and the end of a hold on the same files', async () => {
  const disk = new MemoryDisk();
  let storage = await withHistory(disk);
  await fillWithGarbage(storage);
  await (await storage.seal()).persist();
  await fillWithGarbage(storage);
  disk.crash('lost');
  storage = await openLog(disk);
  await storage.persistedHold()?.release();
  const sealed = await storage.seal();
  expect(holesIn(sealed)).toEqual([]);
  expect(sealed.segments[0]).toMatchObject({ number: 1, isHistory: true });
  expectFiles(disk, sealed);
  await storage.close();
});

it('the oldest segments are given up when they take half of the room', async () => {
  const disk = new MemoryDisk();
  const storage = await withHistory(disk);
  const pending = storage.beginSeal();
  let losses = 0;
  storage.history().onLoss(() => (losses += 1));
  for (let i = 0; i < 4; i++) await fillWithGarbage(storage);
  const { bytes } = storage.history();
  disk.setFreeBytes(bytes);
  await storage.measureRoom();
  expect(losses).toBe(0);
  disk.setFreeBytes(bytes / 2);
  await storage.measureRoom();
  expect(losses).toBeGreaterThan(0);
  expect(pending.isWhole).toBe(false);
  expect(storage.history().bytes).toBeGreaterThan(bytes / 2);
  expect(storage.history().bytes).toBeLessThanOrEqual(storage.room().reportedBytes);
  await storage.close();
});

it('a segment that is found damaged leaves the history', async () => {
  const storage = await withHistory(new MemoryDisk());
  await fillWithGarbage(storage);
  storage.markDamaged(1);
  expect(holesIn(await storage.seal())).toEqual([1]);
  await storage.close();
});

it.each([false, true])(
  'a rebuild does not bring back a deleted key from the history (accepting loss: %s)',
  async (acceptsLoss) => {
    const disk = new MemoryDisk();
    let storage = await withHistory(disk);
    await put(storage, 'ddeleted', 1);
    await (await storage.seal()).release();
    await storage.write([{ type: 'del', key: keyOf('ddeleted') }]);
    await (await storage.seal()).release();
    await storage.reclaim(new AbortController().signal);
    await fillWithGarbage(storage);
    storage.markDamaged(2);
    await fillWithGarbage(storage);
    expect([1, 2].map((number) => filesOn(disk).includes(number))).toEqual([true, false]);
    disk.crash('lost');
    disk.loseFolder('index');
    storage = await openLog(disk, { acceptsLoss });
    expect((await contentOf(storage)).has('ddeleted')).toBe(false);
    await storage.close();
  },
);
