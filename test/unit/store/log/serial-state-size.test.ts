import { expect, it } from 'vitest';
import { STATE_KIND, stateKey } from '../../../../src/core/serial/state-format.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import { fillWithGarbage, keyOf, openLog, valueOf } from '../../../support/store/log-harness.js';

const CHECKSUM = 4;

function keysOf(kind: number, count: number): Uint8Array[] {
  const partition = keyOf('account');
  return Array.from({ length: count }, (_, token) =>
    stateKey(kind, { namespace: 1, token, partition }).slice(),
  );
}

function put(storage: LogStorage, keys: readonly Uint8Array[], length: number): Promise<void> {
  return storage.write(
    keys.map((key) => ({ type: 'put', key, value: valueOf(key, 1, length - CHECKSUM) })),
  );
}

function remove(storage: LogStorage, keys: readonly Uint8Array[]): Promise<void> {
  return storage.write(keys.map((key) => ({ type: 'del', key })));
}

/** Lets a measurement of the in-memory index finish. */
async function measured(storage: LogStorage): Promise<number | undefined> {
  storage.logFigures();
  await new Scheduler(eachTurn).advance(1);
  return storage.logFigures().serialBytes;
}

it('counts heads and receipts through overwrites, collections, restarts and removals', async () => {
  const disk = new MemoryDisk();
  let storage = await openLog(disk);
  const heads = keysOf(STATE_KIND.head, 5);
  const receipts = keysOf(STATE_KIND.receipt, 20);
  await put(storage, keysOf(STATE_KIND.open, 3), 100);
  expect(await measured(storage)).toBeUndefined();
  await put(storage, heads, 100);
  await put(storage, heads, 600);
  await put(storage, receipts, 50);
  // A key has 19 bytes. The index holds a copy of a small value, and 28 bytes of a large one.
  const bytes = 5 * (71 + 600 + 28) + 20 * (71 + 2 * 50);
  await fillWithGarbage(storage);
  expect(await measured(storage)).toBe(bytes);
  await storage.close();
  storage = await openLog(disk);
  expect(await measured(storage)).toBe(bytes);
  await remove(storage, [...heads, ...receipts]);
  expect(await measured(storage)).toBeUndefined();
});

it('estimates a large state from a sample, whose error goes with the state', async () => {
  const disk = new MemoryDisk();
  let storage = await openLog(disk);
  const receipts = keysOf(STATE_KIND.receipt, 1_000);
  const [large, small] = [receipts.slice(0, 600), receipts.slice(600)];
  for (const key of large) await put(storage, [key], 4_000);
  await put(storage, small, 20);
  const exact = (await measured(storage)) ?? 0;
  await storage.close();
  storage = await openLog(disk);
  // The sample holds only large values.
  expect(await measured(storage)).toBeGreaterThan(exact);
  await remove(storage, large);
  expect(await measured(storage)).toBe(400 * (71 + 2 * 20));
});
