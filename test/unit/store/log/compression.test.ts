import { beforeEach, expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { checkFormat, FORMAT_FILE, hasRecordLog } from '../../../../src/store/format.js';
import { headOf } from '../../../../src/store/log/index-entry.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import { LogPass } from '../../../../src/store/scrub/log-pass.js';
import { seal } from '../../../../src/store/system-keys.js';
import {
  changeInLog,
  contentOf,
  countsOf,
  drawBatch,
  fillWithGarbage,
  keyOf,
  LARGE,
  openLog,
  placeOf,
  put,
  putGarbage,
  valueOf,
} from '../../../support/store/log-harness.js';

const NAMES = Array.from({ length: 12 }, (_, i) => `data${i}`);
const { signal } = new AbortController();

let disk: MemoryDisk;
let storage: LogStorage;
let isOn: boolean | undefined;

async function open(acceptsLoss = false): Promise<void> {
  storage = await openLog(disk, { acceptsLoss, compresses: () => isOn });
}

async function fill(): Promise<void> {
  for (const name of NAMES) await put(storage, name, 1);
}

const convert = (): Promise<void> => storage.convert(signal, () => undefined);
const savedBy = (name: string): number => placeOf(disk, name).savedBytes;

function savedInIndex(): number {
  const keys = disk.rawKeys('index', { gte: keyOf('d'), lt: keyOf('e') });
  return keys.reduce((sum, key) => sum + savedBy(utf8Decode(key)), 0);
}

beforeEach(async () => {
  disk = new MemoryDisk();
  isOn = true;
  await open();
});

it('a compressed value has the bytes and the head of a plain one, cached or not', async () => {
  const key = keyOf('data1');
  const value = valueOf(key, 1, LARGE);
  await fill();
  expect(placeOf(disk, 'data1').length).toBeLessThan(LARGE / 10);
  for (let i = 0; i < 2; i++) {
    expect(await storage.getHead(key)).toEqual({ length: value.length, bytes: headOf(value) });
    expect(await storage.get(key)).toEqual(value);
    await storage.close();
    await open();
  }
});

it('small and random values stay as they are, and a conversion does not move them', async () => {
  const key = keyOf('dnoise');
  await storage.write([{ type: 'put', key, value: seal(key, new SeededRandom(1).bytes(LARGE)) }]);
  await put(storage, 'dsmall', 1);
  await convert();
  expect(storage.logFigures()).toMatchObject({ savedBytes: 0, movedBytes: 0 });
});

it('the format changes only on request, and before the first compressed value', async () => {
  disk = new MemoryDisk();
  isOn = false;
  await open();
  await fill();
  await convert();
  expect(await disk.readFile(FORMAT_FILE)).toBeUndefined();
  isOn = true;
  disk.failFiles(true);
  await expect(put(storage, 'data1', 2)).rejects.toThrow();
  disk.failFiles(false);
  disk.crash('kept');
  await open();
  expect(savedInIndex()).toBe(0);
  await put(storage, 'data1', 2);
  expect(await disk.readFile(FORMAT_FILE)).toEqual(utf8Encode('kv-data 3\n'));
  expect([await checkFormat(disk), await hasRecordLog(disk)]).toEqual([undefined, true]);
});

it('a conversion rewrites segments without garbage, both ways and only once', async () => {
  await fill();
  for (isOn of [false, true]) {
    await convert();
    expect(NAMES.filter((name) => savedBy(name) > 0)).toEqual(isOn ? NAMES : []);
    const { movedBytes } = storage.logFigures();
    await convert();
    expect(storage.logFigures()).toMatchObject({ movedBytes, savedBytes: savedInIndex() });
  }
});

it.each([
  [false, true, true],
  [true, false, false],
  [true, undefined, true],
])('the collector moves a value from compression %s under %s', async (before, now, after) => {
  isOn = before;
  await put(storage, 'data1', 1);
  const { segment } = placeOf(disk, 'data1');
  isOn = now;
  await putGarbage(storage);
  await fillWithGarbage(storage);
  expect(placeOf(disk, 'data1').segment).toBeGreaterThan(segment);
  expect(savedBy('data1') > 0).toBe(after);
  expect((await contentOf(storage)).get('data1')).toBe(1);
});

it('the heads of tiny compressed values are not garbage', async () => {
  const keys = Array.from({ length: 200 }, (_, i) => keyOf(`data${i}`));
  await storage.write(keys.map((key) => ({ type: 'put', key, value: valueOf(key, 1, 600) })));
  const { neededBytes, bytes } = storage.logFigures();
  expect(neededBytes / bytes).toBeGreaterThan(0.95);
});

it('values stay compressed while the disk has no room for them', async () => {
  await fill();
  isOn = false;
  disk.setFreeBytes(6 * LARGE);
  await expect(convert()).rejects.toMatchObject({ code: 'KV_DISK_FULL' });
  expect(savedInIndex()).toBeGreaterThan(0);
  disk.setFreeBytes(undefined);
  await convert();
  expect(savedInIndex()).toBe(0);
});

it('a conversion does not fill the disk with copies of what a backup keeps', async () => {
  isOn = false;
  for (let i = 0; i < 200; i++) {
    const key = keyOf(`data${i}`);
    const value = seal(key, new SeededRandom(i).bytes(2000).fill(0, 1000));
    await storage.write([{ type: 'put', key, value }]);
  }
  const backup = await storage.seal();
  disk.setFreeBytes(180_000);
  isOn = true;
  await expect(convert()).rejects.toMatchObject({ code: 'KV_DISK_FULL' });
  expect(await disk.freeBytes()).toBeGreaterThan(100_000);
  await backup.release();
  disk.setFreeBytes(50_000);
  await convert();
  expect(savedBy('data199')).toBeGreaterThan(0);
});

it('a read and the scrub find damage to any byte, and a salvage drops the value', async () => {
  await fill();
  for (let at = 0; at < placeOf(disk, 'data1').length; at++) {
    changeInLog(disk, 'data1', at);
    expect(await storage.get(keyOf('data1'))).toHaveLength(0);
    changeInLog(disk, 'data1', at);
  }
  changeInLog(disk, 'data1', 9);
  expect((await new LogPass(storage).read()).suspects).toEqual([keyOf('data1')]);
  await storage.close();
  await open(true);
  expect((await contentOf(storage)).size).toBe(NAMES.length - 1);
  expect(storage.logFigures().savedBytes).toBe(savedInIndex());
});

it.each([1, 2, 3])('values and counts survive switches, crashes and rebuilds: %i', async (seed) => {
  const random = new Prng(seed);
  const model = new Map<string, number>();
  const records = (all: Map<string, number>) => NAMES.map((name) => all.get(name));
  for (let i = 1; i <= 200; i++) {
    if (random.int(8) === 0) isOn = isOn !== true;
    const { operations, apply } = drawBatch(random, 10 * i, ['data', 'data', 'hint']);
    await storage.write(operations);
    apply(model);
    if (i % 20 > 0) continue;
    disk.crash();
    if (i % 40 === 0) disk.loseFolder('index');
    await open();
    expect(records(await contentOf(storage))).toEqual(records(model));
  }
  await storage.close();
  expect(storage.logFigures().savedBytes).toBe(savedInIndex());
  const { counted, recounted } = await countsOf(disk);
  expect(counted).toEqual(recounted);
});
