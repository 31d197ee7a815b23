import { describe, expect, it } from 'vitest';
import { eachTurn } from '../../../../src/host/turn.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import {
  changeInLog,
  fillWithGarbage,
  INDEX_OPTIONS,
  keyOf,
  LARGE,
  openLog,
  put,
  putGarbage,
} from '../../../support/store/log-harness.js';

describe('log statistics', () => {
  it('report total, live and freed bytes', async () => {
    const storage = await openLog(new MemoryDisk());
    await put(storage, 'dkept', 1);
    await fillWithGarbage(storage);
    const figures = storage.logFigures();
    expect(figures).toMatchObject({ stuckSegments: 0, stuckBytes: 0, migration: undefined });
    expect(figures.neededBytes).toBeGreaterThan(4 * LARGE);
    expect(figures.neededBytes).toBeLessThan(4.1 * LARGE);
    expect(figures.writtenBytes).toBeGreaterThan(60 * LARGE);
    expect(figures.writtenBytes - figures.movedBytes).toBeLessThan(70 * LARGE);
    expect(figures.freedSegments).toBeGreaterThan(5);
    // Segment headers are not counted as written.
    const overheadBytes = 24 * (figures.segments + figures.freedSegments);
    expect(figures.bytes + figures.freedBytes).toBe(figures.writtenBytes + overheadBytes);
    expect(figures.indexedBytes).toBeGreaterThan(60 * 40);
    await storage.close();
  });

  it('report a stuck segment until its unreadable record is replaced', async () => {
    const disk = new MemoryDisk();
    const storage = await openLog(disk);
    await put(storage, 'drotten', 1);
    await putGarbage(storage);
    changeInLog(disk, 'drotten');
    await fillWithGarbage(storage);
    const { stuckSegments, stuckBytes } = storage.logFigures();
    expect(stuckSegments).toBe(1);
    expect(stuckBytes).toBeGreaterThan(LARGE);
    await put(storage, 'drotten', 2);
    await fillWithGarbage(storage);
    expect(storage.logFigures()).toMatchObject({ stuckSegments: 0, stuckBytes: 0 });
    await storage.close();
  });

  it('show that a compaction rewrites a segment without garbage once it is marked as damaged', async () => {
    const storage = await openLog(new MemoryDisk());
    for (let key = 0; key < 20; key++) await put(storage, `dkept${key}`, 1);
    const { signal } = new AbortController();
    await storage.reclaim(signal);
    const { number } = storage.segments()[1]!;
    await storage.reclaim(signal);
    expect(storage.segments().map((segment) => segment.number)).toContain(number);
    storage.markDamaged(number);
    await storage.reclaim(signal);
    expect(storage.segments().map((segment) => segment.number)).not.toContain(number);
    await storage.close();
  });

  it('report why the index was rebuilt', async () => {
    const disk = new MemoryDisk();
    const first = await openLog(disk);
    await put(first, 'dkept', 1);
    expect(first.logFigures().rebuilt).toBeUndefined();
    await first.close();
    disk.loseFolder('index');
    const again = await openLog(disk);
    expect(again.logFigures().rebuilt).toContain('The index was missing');
    await again.close();
    const whole = await openLog(disk);
    expect(whole.logFigures().rebuilt).toBeUndefined();
    await whole.close();
  });
});

describe('a format 1 store', () => {
  async function storeWithoutLog(disk: MemoryDisk): Promise<void> {
    const index = await disk.openStorage('index', INDEX_OPTIONS);
    for (let i = 0; i < 30; i++) await put(index, `d${i}`, i);
    await index.close();
  }

  it('reports how much is left to migrate, and what it is waiting for', async () => {
    const disk = new MemoryDisk();
    await storeWithoutLog(disk);
    disk.setFreeBytes(1e6);
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('log', scheduler);
    const storage = await openLog(disk, { hasLog: false, clock });
    await scheduler.advance(1_000);
    const { migration } = storage.logFigures();
    expect(migration).toMatchObject({ waitsFor: '4.0 MiB of free space' });
    expect(migration?.leftBytes).toBeGreaterThan(30 * LARGE);
    disk.setFreeBytes(1e7);
    await scheduler.until(() => storage.logFigures().migration === undefined, 60_000);
    await storage.close();
  });

  it('migrates an unreadable record once it is healed', async () => {
    const disk = new MemoryDisk();
    await storeWithoutLog(disk);
    disk.damageRaw('index', keyOf('d7'), (value) => value.fill(1, 50, 60));
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('log', scheduler);
    const storage = await openLog(disk, { hasLog: false, clock });
    await scheduler.advance(60_000);
    expect(storage.logFigures().migration?.waitsFor).toBe('corrupt records to be healed');
    await put(storage, 'd7', 100);
    await scheduler.until(() => storage.logFigures().migration === undefined, 2 * 86_400_000);
    await storage.close();
  });
});
