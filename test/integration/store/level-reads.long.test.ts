import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { BatchOperation, KeyRange, StorageOptions } from '../../../src/env/storage.js';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { useNativeSnappy } from '../../../src/stdx/snappy.js';
import { loadNativeSnappy } from '../../../src/host/native-snappy.js';

const KIB = 1024;
const OPTIONS: StorageOptions = {
  cacheBytes: 1024 * KIB,
  writeBufferBytes: 256 * KIB,
  maxFileBytes: 1024 * KIB,
};
const ALL = { gte: new Uint8Array(0), lt: Uint8Array.of(255, 255, 255) };

let root: string;
let path: string;
let storage: LevelStorage;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'kv-reads-'));
  path = join(root, 'map');
});

afterEach(async () => {
  useNativeSnappy(undefined);
  await storage.close();
  rmSync(root, { recursive: true });
});

const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const keyOf = (n: number): Uint8Array => utf8Encode(`key${String(n).padStart(6, '0')}`);
const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const tables = (): string[] => readdirSync(path).filter((name) => name.endsWith('.ldb'));

async function putAll(count: number, text: string): Promise<void> {
  await storage.write(
    numbers(count).map((n) => ({ type: 'put', key: keyOf(n), value: utf8Encode(`${text}${n}`) })),
    { sync: false },
  );
  await storage.flush();
}

async function entriesOf(entries: ReturnType<LevelStorage['iterate']>): Promise<string[]> {
  const found: string[] = [];
  for await (const { key, value } of entries) found.push(`${toHex(key)} ${toHex(value)}`);
  return found;
}

function expectedIn(model: ReadonlyMap<string, string>, range: KeyRange): string[] {
  const [gte, lt] = [toHex(range.gte), toHex(range.lt)];
  const keys = [...model.keys()].filter((key) => key >= gte && key < lt).sort();
  if (range.reverse === true) keys.reverse();
  return keys.slice(0, range.limit).map((key) => `${key} ${String(model.get(key))}`);
}

/** Keys of all lengths that are often prefixes of each other. */
function randomKey(prng: Prng): Uint8Array {
  const length = prng.int(40) === 0 ? 200 : 1 + prng.int(7);
  return Uint8Array.from({ length }, (_, at) => (at < 7 ? [0, 1, 128, 254][prng.int(4)]! : 7));
}

/** Bytes that Snappy can and cannot compress. */
const SOURCES = [2, 256].map((kinds) => {
  const prng = Prng.named('values');
  return Uint8Array.from({ length: 310 * KIB }, () => prng.int(kinds));
});

/** Some values are larger than a block, and a few are larger than a chunk of the memtable. */
function randomValue(prng: Prng): Uint8Array {
  const length = prng.int(4000) === 0 ? 300 * KIB : prng.int(prng.int(20) === 0 ? 6000 : 300);
  const start = prng.int(10 * KIB);
  return SOURCES[prng.int(2)]!.subarray(start, start + length);
}

it.each([
  [16 * KIB, 'native'],
  [4096 * KIB, 'JavaScript'],
])(
  'reads equal a model through flushes, compactions and restarts, with a cache of %i bytes and %s Snappy',
  async (cacheBytes, snappy) => {
    if (snappy === 'native') await loadNativeSnappy(new LogRecorder().logger('test'));
    const prng = Prng.named(`reads ${cacheBytes}`);
    const model = new Map<string, string>();
    storage = await LevelStorage.open(path, { ...OPTIONS, cacheBytes });
    for (let round = 0; round < 60; round++) {
      const [gte, lt] = [randomKey(prng), randomKey(prng)];
      const limit = prng.int(3) === 0 ? undefined : prng.int(200);
      const range = { ...(round % 10 === 0 ? ALL : { gte, lt }), reverse: round % 3 === 0, limit };
      const [snapshot, expected] = [storage.iterate(range), expectedIn(model, range)];
      const batch = numbers(300).map((): BatchOperation => {
        const key = randomKey(prng);
        return prng.int(4) === 0
          ? { type: 'del', key }
          : { type: 'put', key, value: randomValue(prng) };
      });
      await storage.write(batch, { sync: round % 7 === 0 });
      for (const operation of batch)
        if (operation.type === 'del') model.delete(toHex(operation.key));
        else model.set(toHex(operation.key), toHex(operation.value));
      if (round % 16 === 15) await storage.compact({ gte, lt });
      expect(await entriesOf(snapshot)).toEqual(expected);
      if (round % 25 === 24) {
        await storage.close();
        storage = await LevelStorage.open(path, { ...OPTIONS, cacheBytes });
      }
      const keys = numbers(100).map(() => randomKey(prng));
      const values = await storage.getMany(keys);
      expect(values.map((value) => value && toHex(value))).toEqual(
        keys.map((key) => model.get(toHex(key))),
      );
    }
    await storage.warmed();
    const values = await storage.getMany([...model.keys()].map((key) => Buffer.from(key, 'hex')));
    expect(values.map((value) => value && toHex(value))).toEqual([...model.values()]);
    expect((await storage.figures()).levels.length).toBeGreaterThan(1);
  },
);

it('a synced write is invisible until it is durable, and never hides a later one', async () => {
  storage = await LevelStorage.open(path, OPTIONS);
  const put = (n: number, text: string) =>
    ({ type: 'put', key: keyOf(n), value: utf8Encode(text) }) as const;
  const synced = storage.write([put(1, 'synced'), put(2, 'synced')], { sync: true });
  const later = storage.write([put(2, 'later')], { sync: false });
  const during = storage.getMany([keyOf(1), keyOf(2)]);
  await Promise.all([synced, later]);

  expect(await during).toEqual([undefined, utf8Encode('later')]);
  expect(await storage.getMany([keyOf(1), keyOf(2)])).toEqual(['synced', 'later'].map(utf8Encode));
});

it('reads cause no compaction, and filters answer most misses', async () => {
  storage = await LevelStorage.open(path, { ...OPTIONS, writeBufferBytes: 4096 * KIB });
  // A cached block is counted once, so the tables need many more blocks than the limit below.
  for (const text of ['a', 'b', 'c']) await putAll(5000, text.repeat(400));
  await storage.warmed();
  const before = tables();
  const missing = numbers(4999).map((n) => Uint8Array.of(...keyOf(n), 0));
  for (const key of missing) expect(await storage.get(key)).toBeUndefined();
  const { blocks } = storage.readCounts();
  await storage.close();

  expect(tables()).toEqual(before);
  expect(blocks).toBeLessThan(missing.length / 20);
});

it('an iteration that meets many deleted keys has them compacted away', async () => {
  storage = await LevelStorage.open(path, { ...OPTIONS, writeBufferBytes: 4096 * KIB });
  await putAll(30_000, 'a');
  const deletions = numbers(30_000).map((n) => ({ type: 'del', key: keyOf(n) }) as const);
  await storage.write(deletions, { sync: false });

  expect(await entriesOf(storage.iterate(ALL))).toEqual([]);
  await expect.poll(tables, { timeout: 30_000 }).toEqual([]);
});

describe('damage to a table of an open map', () => {
  const KEYS = 600;
  /** A filter would prove the absence without the damaged block. */
  const NO_FILTERS = 256;
  /** Blocks are not cached, so that every read meets the damage. */
  const UNCACHED = { ...OPTIONS, cacheBytes: 64 * KIB };

  /** Writes old and then new values, and returns the table with the new ones. */
  async function fill(options = UNCACHED): Promise<string> {
    storage = await LevelStorage.open(path, options);
    await putAll(KEYS, 'old');
    await putAll(KEYS, 'new');
    await storage.warmed();
    return join(path, tables().sort().pop() ?? '');
  }

  function flip(file: string, at: number): void {
    const bytes = readFileSync(file);
    bytes[at]! ^= 1 << (at % 8);
    writeFileSync(file, bytes, { flag: 'r+' });
  }

  const damaged = (error: unknown): string => {
    if (error instanceof StoreDamage) return 'damaged';
    throw error;
  };

  it('never hides a key or shows an older value', async () => {
    const file = await fill();
    const whole = await entriesOf(storage.iterate(ALL));
    let refused = 0;
    for (let at = 0; at < readFileSync(file).length; at += 127) {
      flip(file, at);
      for (let n = at % 20; n < KEYS; n += 20) {
        const text = await Promise.resolve(storage.get(keyOf(n))).then(
          (v) => v && utf8Decode(v),
          damaged,
        );
        if (text === 'damaged') refused += 1;
        else expect(text).toBe(`new${n}`);
      }
      expect([whole, 'damaged']).toContainEqual(
        await entriesOf(storage.iterate(ALL)).catch(damaged),
      );
      flip(file, at);
    }
    expect(refused).toBeGreaterThan(100);
  });

  it('stops the map if a compaction copies it, until the map is salvaged', async () => {
    const file = await fill();
    flip(file, readFileSync(file).indexOf('new0') + 3);

    await expect(storage.compact(ALL)).rejects.toThrow(/map\/\d+\.ldb has/);
    expect(tables()).not.toContain(file.slice(path.length + 1));
    await expect(storage.get(keyOf(0))).rejects.toBeInstanceOf(StoreDamage);
    await expect(storage.write([], { sync: false })).rejects.toBeInstanceOf(StoreDamage);
    await storage.close();
    await expect(LevelStorage.open(path, OPTIONS)).rejects.toThrow('was compacted with it');
    await new LevelDisk(root).salvageStorage('map');
    storage = await LevelStorage.open(path, OPTIONS);
    expect(await storage.get(keyOf(KEYS - 1))).toEqual(utf8Encode(`new${KEYS - 1}`));
  });

  it('spares the other keys of a block if that is allowed, but reports no absence there', async () => {
    const file = await fill({ ...OPTIONS, cacheBytes: NO_FILTERS, usesDamagedBlocks: () => true });
    flip(file, readFileSync(file).indexOf('new0') + 3);

    expect(await storage.get(keyOf(1))).toEqual(utf8Encode('new1'));
    expect(await entriesOf(storage.iterate(ALL))).toHaveLength(KEYS);
    await expect(storage.get(Uint8Array.of(...keyOf(1), 0))).rejects.toBeInstanceOf(StoreDamage);
  });
});
