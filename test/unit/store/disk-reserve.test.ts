import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import type { Disk } from '../../../src/env/storage.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { eachTurn } from '../../../src/host/turn.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { DiskReserve } from '../../../src/store/disk-reserve.js';
import type { LogStorage } from '../../../src/store/log/log-storage.js';
import { keyOf, openLog, valueOf } from '../../support/store/log-harness.js';

const RESERVE = 1_000_000;

let scheduler: Scheduler;
let disk: MemoryDisk;
let events: string[];
let metrics: MetricsRecorder;
let log: LogRecorder;
let reserve: DiskReserve;
let tasks: TaskGroup;
let storage: LogStorage;
/** What the disk reports instead of its free space. */
let staleBytes: number | undefined;
/** Whether free-space queries succeed. */
let responses: boolean;
/** The index's next answers about its compactions. */
let compacting: number[];

async function start(freeBytes?: number, reserveBytes = RESERVE): Promise<void> {
  const clock = new SimProcess('n1', scheduler);
  const requested = replacing<Disk>(disk, {
    openStorage: async (...opened) =>
      replacing(await disk.openStorage(...opened), {
        compactingBytes: async () => compacting.shift() ?? 0,
      }),
    freeBytes: async () => {
      if (!responses) throw new Error('no such mount');
      return staleBytes ?? (await disk.freeBytes());
    },
  });
  storage = await openLog(requested, { clock, reserveBytes, isStarted: false });
  disk.setFreeBytes(freeBytes);
  const env = { clock, disk: requested, metrics, log: log.logger('disk') };
  const sink = {
    emit: ({ severity, message }: { severity: string; message: string }) =>
      void events.push(`${severity}: ${message}`),
  };
  tasks = new TaskGroup(clock);
  reserve = new DiskReserve({ tasks, env, events: sink, reserveBytes });
  await reserve.start(storage);
}

beforeEach(() => {
  scheduler = new Scheduler(eachTurn);
  disk = new MemoryDisk();
  responses = true;
  compacting = [];
  events = [];
  metrics = new MetricsRecorder();
  log = new LogRecorder();
  staleBytes = undefined;
});

async function leave(freeBytes: number | undefined): Promise<void> {
  disk.setFreeBytes(freeBytes);
  await scheduler.advance(STORE_LIMITS.diskPollMs);
}

describe('the disk reserve', () => {
  it('admits writes while a compaction has borrowed up to half of it', async () => {
    await start(1.5 * RESERVE);
    compacting = [RESERVE, RESERVE];
    await leave(0.6 * RESERVE);
    expect(reserve.fullness()).toBeUndefined();
    compacting = [RESERVE, RESERVE];
    await leave(0.4 * RESERVE);
    expect(reserve.fullness()).toMatchObject({ code: 'KV_DISK_FULL' });
  });

  it('admits deletes while a compaction uses the room that was left for it', async () => {
    await start(RESERVE - 1);
    await leave(1_000);
    expect(reserve.refuse('delete', 10)).toMatchObject({ code: 'KV_DISK_FULL' });
    compacting = [RESERVE / 2, RESERVE / 2];
    await leave(1_000);
    expect(reserve.refuse('delete', 10)).toBeUndefined();
    expect(reserve.refuse('write', 10)).toMatchObject({ code: 'KV_DISK_FULL' });
    // It ends just after the disk has answered.
    compacting = [RESERVE / 2, 0];
    await leave(1_000);
    expect(reserve.refuse('delete', 10)).toBeUndefined();
    await leave(1_000);
    expect(reserve.refuse('delete', 10)).toMatchObject({ code: 'KV_DISK_FULL' });
  });

  it('is checked before the first write and every few seconds', async () => {
    await start(RESERVE - 1);
    expect(reserve.fullness()).toMatchObject({ code: 'KV_DISK_FULL' });
    await leave(10 * RESERVE);
    expect(reserve.fullness()).toBeUndefined();
    expect(reserve.freeBytes()).toBe(10 * RESERVE);
    await leave(0);
    expect(reserve.fullness()?.message).toBe(
      '0 B free, --disk-reserve is 977 KiB; writes need 1.2 MiB more: enlarge the volume, drop a namespace, remove other files or lower --disk-reserve',
    );
  });

  it('emits one event per transition, with a hysteresis of a quarter', async () => {
    await start();
    for (const free of [RESERVE, RESERVE - 1, 5, RESERVE, RESERVE * 1.25 - 1]) await leave(free);
    expect(reserve.fullness()).toBeDefined();
    expect(events).toEqual([expect.stringMatching(/^bad: .*--disk-reserve/)]);
    for (const free of [RESERVE * 1.25, RESERVE, RESERVE * 2]) await leave(free);
    expect(reserve.fullness()).toBeUndefined();
    expect(events.slice(1)).toEqual(['info: disk space is available again; accepting writes']);
  });

  it('lets moves use half of it, and deletes all but an eighth', async () => {
    await start();
    const admitted = async (share: number): Promise<string> => {
      await leave(RESERVE * share);
      return (['write', 'move', 'delete'] as const).filter((use) => !reserve.refuse(use)).join();
    };
    expect(await admitted(1)).toBe('write,move,delete');
    expect(await admitted(0.5)).toBe('move,delete');
    expect(await admitted(0.125)).toBe('delete');
    expect(await admitted(0.12)).toBe('');
  });

  it('asks no more of a small store because it is huge', async () => {
    await start(1e8, 1e12);
    expect(reserve.refuse('delete')).toBeUndefined();
    await leave(1e12 + 1e7);
    expect(reserve.refuse()).toBeUndefined();
  });

  it('stops a fast writer between two regular checks', async () => {
    let freeBytes = 20 * RESERVE;
    await start(freeBytes);
    while (freeBytes > 0 && reserve.refuse('write', 10_000) === undefined) {
      disk.setFreeBytes((freeBytes -= 20_000));
      await scheduler.advance(0);
    }
    expect(freeBytes).toBeGreaterThan(0.8 * RESERVE);
  });

  it('stops a writer although the disk does not show its writes yet', async () => {
    await start((staleBytes = 2 * RESERVE));
    for (let n = 0; reserve.refuse('write', 10_000) === undefined; n++) {
      const key = keyOf(`d${n}`);
      await storage.write([{ type: 'put', key, value: valueOf(key, n, 10_000) }]);
    }
    expect(await disk.freeBytes()).toBeGreaterThan(0.8 * RESERVE);
  });

  it('counts each write once when the disk shows it, and forgets one that it never shows', async () => {
    await start((staleBytes = 9 * RESERVE));
    const key = keyOf('d');
    const hiddenAfter = async (ms: number): Promise<number> => {
      await scheduler.advance(ms);
      const { reportedBytes, freeBytes } = storage.room();
      return Math.round((reportedBytes - freeBytes) / 10_000);
    };
    await storage.write([{ type: 'put', key, value: valueOf(key, 1, 100_000) }]);
    expect(await hiddenAfter(4_000)).toBe(10);
    staleBytes -= 60_000;
    expect(await hiddenAfter(26_000)).toBe(4);
    expect(await hiddenAfter(10_000)).toBe(0);
  });

  it('exports its rejections and state as metrics', async () => {
    await start(7);
    expect(reserve.refuse()).toBeDefined();
    expect(reserve.refuse()).toBeDefined();
    reserve.fullness();
    expect(metrics.value('kv_disk_full_refusals_total')).toBe(2);
    expect(metrics.value('kv_disk_full')).toBe(1);
    expect(metrics.value('kv_disk_free_bytes')).toBe(7);
    expect(metrics.value('kv_disk_reserve_bytes')).toBe(RESERVE);
    await leave(undefined);
    expect(metrics.value('kv_disk_full')).toBe(0);
    expect(metrics.value('kv_disk_free_bytes')).toBe(-1);
    expect(reserve.refuse()).toBeUndefined();
    expect(metrics.value('kv_disk_full_refusals_total')).toBe(2);
  });

  it('rejects nothing if it is zero', async () => {
    await start(0, 0);
    expect(reserve.fullness()).toBeUndefined();
  });

  it('rejects nothing if the free space is unknown', async () => {
    await start();
    expect(reserve.fullness()).toBeUndefined();
  });

  it('keeps its state and logs the error if the free-space query fails', async () => {
    await start(1);
    responses = false;
    await leave(10 * RESERVE);
    expect(reserve.fullness()).toBeDefined();
    expect(log.lines.map(({ message }) => message)).toEqual(['could not read the free disk space']);
    responses = true;
    await leave(10 * RESERVE);
    expect(reserve.fullness()).toBeUndefined();
  });

  it('is no longer checked once stopped', async () => {
    await start();
    tasks.abort();
    await leave(0);
    expect(reserve.fullness()).toBeUndefined();
    expect(events).toEqual([]);
  });
});
