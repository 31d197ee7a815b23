import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Clock } from '../../../src/env/clock.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { Ballast } from '../../../src/store/io/files/ballast.js';

const MIB = 1024 * 1024;

it('the ballast follows the room for writes, and is deleted only when the disk is full', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kv-ballast-'));
  onTestFinished(() => {
    rmSync(directory, { recursive: true });
  });
  const system = new SystemClock();
  const clock: Clock = {
    wallMs: () => 0,
    monotonicMs: () => 0,
    after: (_, run) => system.after(0, run),
  };
  const sizeAfterStart = async (freeBytes: number): Promise<number | undefined> => {
    const disk = { freeBytes: () => Promise.resolve(freeBytes) };
    const ballast = new Ballast(
      { clock, disk, log: new LogRecorder().logger('n1') },
      { dataDir: directory, diskReserveBytes: 128 * MIB },
    );
    await ballast.releaseIfFull();
    await ballast.fill(new AbortController().signal);
    return statSync(join(directory, 'ballast'), { throwIfNoEntry: false })?.size;
  };
  expect(await sizeAfterStart(130 * MIB)).toBeUndefined();
  expect(await sizeAfterStart(448 * MIB)).toBe(5 * MIB);
  expect(await sizeAfterStart(1e10)).toBe(64 * 1024 * 1024);
  expect(await sizeAfterStart(1e9)).toBe(64 * 1024 * 1024);
  expect(await sizeAfterStart(0)).toBeUndefined();
});
