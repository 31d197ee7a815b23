import { expect, it } from 'vitest';
import type { SealedLog } from '../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { segmentName } from '../../../../src/store/log/segment.js';
import {
  contentOf,
  fillWithGarbage,
  INDEX_OPTIONS,
  keyOf,
  openLog,
  put,
} from '../../../support/store/log-harness.js';

async function filesOn(disk: MemoryDisk): Promise<ReadonlyMap<string, Uint8Array>> {
  const folder = await disk.openLog('log');
  const files = new Map<string, Uint8Array>();
  for (const { name, bytes } of await folder.list())
    files.set(name, await folder.read(name, 0, bytes));
  await folder.close();
  return files;
}

/** Opens a store on nothing but the sealed segments. */
async function contentOfSeal(
  disk: MemoryDisk,
  { segments }: SealedLog,
): Promise<Map<string, number>> {
  const files = await filesOn(disk);
  const copy = new MemoryDisk();
  const folder = await copy.openLog('log');
  for (const { number, bytes } of segments) {
    const content = files.get(segmentName(number)) ?? new Uint8Array(0);
    expect(content.length, `length of segment ${number}`).toBe(bytes);
    await folder.create(segmentName(number), content);
  }
  await folder.close();
  return await contentOf(await openLog(copy, { isStarted: false }));
}

it('each seal keeps all earlier writes while the collector drops its segments', async () => {
  const disk = new MemoryDisk();
  const storage = await openLog(disk);
  const seals: SealedLog[] = [];
  for (let round = 0; round < 5; round++) {
    const churn = fillWithGarbage(storage);
    for (let i = 0; i <= 7 * round; i++) await put(storage, `dround${round}`, round);
    seals.push(await storage.seal());
    await churn;
  }
  expect(storage.logFigures().freedSegments).toBeGreaterThan(5);
  await storage.close();
  for (const [round, sealed] of seals.entries()) {
    const rounds = [...(await contentOfSeal(disk, sealed))].filter(([key]) =>
      key.startsWith('dround'),
    );
    expect(rounds.map(([, version]) => version)).toEqual([0, 1, 2, 3, 4].slice(0, round + 1));
  }
});

it.each(['a release', 'a crash'])('%s frees the segments that a seal held', async (end) => {
  const disk = new MemoryDisk();
  let storage = await openLog(disk);
  await put(storage, 'dother0', 0);
  const sealed = await storage.seal();
  await fillWithGarbage(storage);
  if (end === 'a release') await sealed.release();
  else {
    disk.crash('lost');
    storage = await openLog(disk);
  }
  await storage.close();
  expect((await filesOn(disk)).has(segmentName(1))).toBe(false);
});

it('a persisted hold outlasts crashes, and frees each segment as it is released', async () => {
  const disk = new MemoryDisk();
  let storage = await openLog(disk);
  await put(storage, 'dother0', 0);
  const sealed = await storage.seal();
  await sealed.persist();
  await fillWithGarbage(storage);
  for (let crash = 0; crash < 2; crash++) {
    disk.crash('lost');
    storage = await openLog(disk);
  }
  const hold = storage.persistedHold();
  expect([...(hold?.collected() ?? [])]).toEqual([1]);
  expect(storage.heldBytes()).toBeGreaterThanOrEqual(sealed.segments[0]!.bytes);
  await hold?.releaseOne(1);
  expect(storage.heldBytes()).toBe(0);
  await hold?.release();
  await storage.close();
  expect((await filesOn(disk)).has(segmentName(1))).toBe(false);
  expect((await openLog(disk, { isStarted: false })).persistedHold()).toBeUndefined();
});

it.each([false, true])(
  'a rebuild does not bring back a deleted key from a held segment (accepting loss: %s)',
  async (acceptsLoss) => {
    const disk = new MemoryDisk();
    let storage = await openLog(disk);
    await put(storage, 'ddeleted', 1);
    await (await storage.seal()).persist();
    await storage.write([{ type: 'del', key: keyOf('ddeleted') }]);
    await storage.seal().then((later) => later.release());
    await storage.reclaim(new AbortController().signal);
    if (acceptsLoss) await fillWithGarbage(storage);
    const names = disk
      .logFiles('log')
      .list()
      .map(({ name }) => name);
    expect([1, 2].map((number) => names.includes(segmentName(number)))).toEqual([true, false]);
    disk.crash('lost');
    disk.loseFolder('index');
    storage = await openLog(disk, { acceptsLoss });
    expect((await contentOf(storage)).has('ddeleted')).toBe(false);
    await storage.close();
  },
);

it('a restart right after a seal does not append to a sealed segment', async () => {
  const disk = new MemoryDisk();
  const storage = await openLog(disk, { isStarted: false });
  await put(storage, 'dsmall', 1);
  const sealed = await storage.seal();
  disk.crash('lost');
  const restarted = await openLog(disk, { isStarted: false });
  await put(restarted, 'dsmall', 2);
  await restarted.close();
  expect(await contentOfSeal(disk, sealed)).toEqual(new Map([['dsmall', 1]]));
});

it('a format 1 store cannot be sealed before its values are in the log', async () => {
  const disk = new MemoryDisk();
  const index = await disk.openStorage('index', INDEX_OPTIONS);
  await put(index, 'dold', 1);
  await index.close();
  const storage = await openLog(disk, { hasLog: false, isStarted: false });
  await expect(storage.seal()).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' });
});
