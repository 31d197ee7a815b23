import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { Memtable, SpareChunks } from '../../../src/store/io/level/memtable.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';

const KEYS = Array.from({ length: 8_192 }, (_, n) => Uint8Array.of(1, n >>> 8, n & 255));
const RANGE = { gte: Uint8Array.of(1), lt: Uint8Array.of(2) };

let folder: string;
let storage: LevelStorage;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-memtables-'));
  storage = await LevelStorage.open(folder, STORE_OPTIONS);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await storage.close();
  await rm(folder, { recursive: true });
});

/** Fills several chunks with values that all consist of one byte. */
function writeAll(byte: number): Promise<void> {
  const value = new Uint8Array(40 + byte).fill(byte);
  return storage.write(
    KEYS.map((key) => ({ type: 'put', key, value })),
    { sync: false },
  );
}

/** Leaves the chunks that were released full of other values. */
async function replaceMemtables(): Promise<void> {
  for (const byte of [2, 3]) {
    await Promise.all([storage.flush(), storage.flush()]);
    await writeAll(byte);
  }
}

function expectFirstValues(values: readonly (Uint8Array | undefined)[]): void {
  expect(values).toHaveLength(KEYS.length);
  expect(new Set(values.map(String))).toEqual(new Set([String(new Uint8Array(41).fill(1))]));
}

it('later memtables reuse the chunks of those that were flushed and read', async () => {
  const take = vi.spyOn(SpareChunks.prototype, 'take');
  for (let round = 0; round < 8; round++) {
    await writeAll(1);
    expectFirstValues(await storage.getMany(KEYS));
    await Array.fromAsync(storage.iterate(RANGE));
    await storage.iterate(RANGE)[Symbol.asyncIterator]().return?.();
    await storage.flush();
  }
  const chunks = take.mock.results.map(({ value }) => value as Int32Array);

  expect(new Set(chunks).size).toBeLessThan(chunks.length / 4);
});

it('an iteration keeps its memtable, although that is flushed meanwhile', async () => {
  await writeAll(1);
  const values: Uint8Array[] = [];
  for await (const { value } of storage.iterate(RANGE))
    if (values.push(value) === 1) await replaceMemtables();

  expectFirstValues(values);
});

it('a read of many keys keeps its memtable, although that is flushed meanwhile', async () => {
  await writeAll(1);
  const keys = Array.from({ length: 32 }, () => KEYS).flat();
  const [values] = await Promise.all([storage.getMany(keys), replaceMemtables()]);

  expectFirstValues(values.slice(-KEYS.length));
});

it('a reader that did not hold a memtable fails, and never sees the bytes of the next', () => {
  const spare = new SpareChunks(STORE_OPTIONS.writeBufferBytes);
  const put = [{ type: 'put', key: RANGE.gte, value: Uint8Array.of(1) }] as const;
  const first = new Memtable(spare);
  first.add(put, { isHidden: false });
  const cursor = first.cursor({ reverse: false, rank: 0, ...first.visible });
  first.release();
  new Memtable(spare).add(put, { isHidden: false });

  expect(() => cursor.start(RANGE.gte)).toThrow(TypeError);
  expect(() => first.hold()).toThrow('before it loses its chunks');
});
