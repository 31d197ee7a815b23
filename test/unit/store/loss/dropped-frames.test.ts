import { beforeEach, expect, it } from 'vitest';
import { SLOT_SIZE } from '../../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import type { BatchOperation } from '../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { LOG_LIMITS } from '../../../../src/store/log/log-limits.js';
import { DroppedFrames } from '../../../../src/store/loss/dropped-frames.js';
import { CEILING_KEY, sealU48 } from '../../../../src/store/system-keys.js';
import { openLog, valueOf } from '../../../support/store/log-harness.js';

const SLOTS = [1, 2, 3];
const OPTIONS = { isStarted: false, limits: LOG_LIMITS };
let disk: MemoryDisk;

beforeEach(() => {
  disk = new MemoryDisk();
});

function putIn(slot: number, keyBytes = 8): BatchOperation {
  const address = { namespace: 1, token: slot * SLOT_SIZE, key: new Uint8Array(keyBytes) };
  const key = encodeDataKey(address);
  return { type: 'put', key, value: valueOf(key, 1, 100) };
}

/** Writes a frame, crashes, and changes the length of the log. */
async function crashAfter(
  batch: readonly BatchOperation[],
  lengthOf = (bytes: number): number => bytes - 1,
): Promise<void> {
  await (await openLog(disk, OPTIONS)).write(batch);
  disk.crash();
  const files = disk.logFiles('log');
  const { name, bytes } = files.list()[0]!;
  files.apply({ kind: 'cut', name, bytes: lengthOf(bytes) }, true);
}

async function slotsToCompare(): Promise<readonly number[]> {
  await (await openLog(disk, OPTIONS)).close();
  const dropped = await DroppedFrames.read({ disk, clock: { wallMs: () => 0 } });
  return SLOTS.filter((slot) => dropped.touches(1, [{ from: slot, to: slot + 1 }]));
}

it('notes nothing if the last frame is intact', async () => {
  await crashAfter([putIn(1)], (bytes) => bytes);
  expect(await slotsToCompare()).toEqual([]);
});

it('keeps the slots of an earlier frame when another is dropped', async () => {
  await crashAfter([putIn(1)]);
  await crashAfter([putIn(3)]);
  expect(await slotsToCompare()).toEqual([1, 3]);
});

it.each([
  [4_096, []],
  [4_000, SLOTS],
])('a directory that ends at byte %i leaves the slots %j to compare', async (length, slots) => {
  await crashAfter([putIn(1, 5_000)], () => length);
  expect(await slotsToCompare()).toEqual(slots);
});

it('notes all slots if the frame held the clock ceiling', async () => {
  await crashAfter([{ type: 'put', key: CEILING_KEY, value: sealU48(CEILING_KEY, 9) }, putIn(1)]);
  expect(await slotsToCompare()).toEqual(SLOTS);
});

it('compares all slots if the note is damaged', async () => {
  await disk.replaceFile('dropped', new Uint8Array(20));
  expect(await slotsToCompare()).toEqual(SLOTS);
});

it('keeps the frame until the note is durable', async () => {
  await crashAfter([putIn(2)]);
  disk.failFiles(true);
  await expect(openLog(disk, OPTIONS)).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
  disk.failFiles(false);
  expect(await slotsToCompare()).toEqual([2]);
});

it('still compares the frames that a trusted copy dropped, before and after it was noticed', async () => {
  const read = () => DroppedFrames.read({ disk, clock: { wallMs: () => 0 } });
  await crashAfter([putIn(1)]);
  expect(await slotsToCompare()).toEqual([1]);
  await (await read()).noteCopy();
  await crashAfter([putIn(3)]);
  expect(await slotsToCompare()).toEqual(SLOTS);
  await (await read()).trustCopy();
  expect(await slotsToCompare()).toEqual([1, 3]);
});
