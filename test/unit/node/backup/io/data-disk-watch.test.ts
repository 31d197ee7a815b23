import { expect, it } from 'vitest';
import { DataDiskWatch } from '../../../../../src/node/backup/io/data-disk-watch.js';

const MIB = 1024 * 1024;
const RESERVE_MIB = 24;

/** Copies 100 MiB, and returns the data disk's free MiB at which the watch objects, if it does. */
function stopsAt(freeAfter: (copiedMib: number) => number): number | undefined {
  const watch = new DataDiskWatch(RESERVE_MIB * MIB);
  for (let copied = 0; copied <= 100; copied++) {
    watch.note(copied === 0 ? 0 : MIB, freeAfter(copied) * MIB);
    if (watch.isFilling) return freeAfter(copied);
  }
  return undefined;
}

it('stops a copy above the reserve if the data disk loses what is copied', () => {
  expect(stopsAt((copied) => 60 - copied)).toBeGreaterThan(RESERVE_MIB);
});

it('stops such a copy soon on a disk that was already full', () => {
  expect(stopsAt((copied) => 20 - copied)).toBe(18);
});

it('lets a full disk be copied to another, although its own upkeep takes space', () => {
  expect(stopsAt((copied) => (copied < 30 ? 20 : 12))).toBeUndefined();
});

it('counts the copied bytes until the reported free space changes', () => {
  const watch = new DataDiskWatch(0);
  const left = [100, 100, 100, 60].map((reported) => watch.leftOf(10, reported));
  expect(left).toEqual([100, 90, 80, 60]);
});
