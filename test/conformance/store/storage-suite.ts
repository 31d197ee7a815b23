import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { BatchOperation, Disk, KeyRange, Storage } from '../../../src/env/storage.js';
import { compareBytes, utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';

/** A data directory for one test. `remove` deletes it. */
export interface DiskUnderTest {
  readonly disk: Disk;
  /** Returns the same directory as another process would open it. */
  readonly other: () => Disk;
  /** Makes writes to the open folder fail once they need more space. `healWrites` undoes this. */
  readonly failWrites: (folder: string) => Promise<void>;
  readonly healWrites: (folder: string) => Promise<void>;
  /** Returns a copy of the disk after a worst-case crash for unsynced writes, with no map open. */
  readonly leftByCrash: () => Promise<Disk>;
  readonly remove: () => Promise<void>;
}

export const OPTIONS = { cacheBytes: 1 << 20, writeBufferBytes: 1 << 20, maxFileBytes: 1 << 20 };
const ALL: KeyRange = { gte: new Uint8Array(), lt: Uint8Array.of(0xff, 0xff) };

const key = utf8Encode;

function put(name: string, value = name): BatchOperation {
  return { type: 'put', key: key(name), value: utf8Encode(value) };
}

function del(name: string): BatchOperation {
  return { type: 'del', key: key(name) };
}

async function namesIn(storage: Storage, range: Partial<KeyRange> = {}): Promise<string[]> {
  const names: string[] = [];
  for await (const entry of storage.iterate({ ...ALL, ...range }))
    names.push(utf8Decode(entry.key));
  return names;
}

async function codeOf(promise: Promise<unknown>): Promise<string> {
  const error: unknown = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  return error instanceof KvError ? error.code : `not a KvError: ${String(error)}`;
}

/** Defines the tests that every `Storage` and `Disk` implementation must pass. */
export function storageConformance(name: string, make: () => Promise<DiskUnderTest>): void {
  describe(name, () => {
    let under: DiskUnderTest;
    let disk: Disk;

    beforeEach(async () => {
      under = await make();
      disk = under.disk;
      await disk.lock();
    });
    afterEach(async () => {
      await disk.unlock();
      await under.remove();
    });

    describe('with an open map', () => {
      storageRules(() => disk);
    });
    orderRules(() => disk);
    diskRules(() => under);
  });
}

function storageRules(disk: () => Disk): void {
  let storage: Storage;
  beforeEach(async () => {
    storage = await disk().openStorage('map', OPTIONS);
  });
  afterEach(async () => {
    await storage.close();
  });

  it('reads back written values and returns undefined for missing keys', async () => {
    await storage.write([put('a', '1'), put('b', '')], { sync: true });
    expect(await storage.get(key('a'))).toEqual(utf8Encode('1'));
    expect(await storage.get(key('b'))).toEqual(new Uint8Array());
    expect(await storage.get(key('c'))).toBeUndefined();
  });

  it('returns getMany results in request order, with undefined for missing keys', async () => {
    await storage.write([put('a'), put('c')], { sync: false });
    const found = await storage.getMany([key('c'), key('b'), key('a'), key('c')]);
    expect(found.map((value) => value && utf8Decode(value))).toEqual(['c', undefined, 'a', 'c']);
    expect(await storage.getMany([])).toEqual([]);
  });

  it('finds a few large values in a getMany of many sorted keys', async () => {
    const names = Array.from({ length: 800 }, (_, i) => `k${String(i).padStart(3, '0')}`);
    const held = names.filter((_, i) => i % 16 === 0);
    const large = 'v'.repeat(50_000);
    await storage.write(
      held.map((name) => put(name, large)),
      { sync: false },
    );
    const found = await storage.getMany(names.map(key));
    expect(names.filter((_, i) => found[i] !== undefined)).toEqual(held);
  });

  it.each([0, 1, 7, 200])(
    'finds the %i keys that exist in a getMany of many sorted keys',
    async (count) => {
      const names = Array.from({ length: 200 }, (_, i) => `k${String(i).padStart(3, '0')}`);
      const held = new Set(names.filter((_, i) => (i * 7) % 200 < count));
      // Neighbouring keys must not match.
      const batch = [...held].flatMap((name) => [put(name), put(`${name}x`, 'other')]);
      if (batch.length > 0) await storage.write(batch, { sync: false });
      for (let tries = 0; tries < 2; tries++) {
        const found = await storage.getMany(names.map(key));
        expect(found.map((value) => value && utf8Decode(value))).toEqual(
          names.map((name) => (held.has(name) ? name : undefined)),
        );
      }
    },
  );

  it('returns values as plain Uint8Array copies', async () => {
    await storage.write([put('a', 'xyz')], { sync: true });
    const [one, many] = [await storage.get(key('a')), (await storage.getMany([key('a')]))[0]];
    for (const value of [one, many]) {
      expect(value?.constructor).toBe(Uint8Array);
      value?.fill(0);
    }
    expect(await storage.get(key('a'))).toEqual(utf8Encode('xyz'));
  });

  it('applies a batch atomically and in order', async () => {
    await storage.write([put('a', 'old'), put('gone')], { sync: true });
    const write = storage.write([put('a', '1'), del('gone'), del('a'), put('a', '2'), put('b')], {
      sync: true,
    });
    // Concurrent reads see all of the batch or none of it.
    for (let i = 0; i < 20; i++) {
      const seen = await storage.getMany([key('a'), key('gone'), key('b')]);
      const texts = seen.map((value) => value && utf8Decode(value));
      expect([
        ['old', 'gone', undefined],
        ['2', undefined, 'b'],
      ]).toContainEqual(texts);
    }
    await write;
    expect(await namesIn(storage)).toEqual(['a', 'b']);
  });

  it('applies writes in call order', async () => {
    for (let round = 0; round < 1000; round++) {
      const writes = Array.from({ length: 20 }, (_, i) =>
        storage.write([put('a', String(i))], { sync: false }),
      );
      await Promise.all(writes);
      expect(await storage.get(key('a'))).toEqual(utf8Encode('19'));
    }
  });

  it('lets the caller reuse its arrays once the write has resolved', async () => {
    const [name, value] = [key('reused'), utf8Encode('before')];
    await storage.write([{ type: 'put', key: name, value }], { sync: true });
    value.fill(0);
    name.fill(0);
    expect(await storage.get(key('reused'))).toEqual(utf8Encode('before'));
  });

  it('iterates over a snapshot taken at the time of the call', async () => {
    await storage.write([put('a'), put('b'), put('c')], { sync: true });
    const iteration = storage.iterate(ALL);
    await storage.write([del('b'), put('aa'), put('c', 'new')], { sync: true });
    const seen: string[] = [];
    for await (const entry of iteration)
      seen.push(`${utf8Decode(entry.key)}=${utf8Decode(entry.value)}`);
    expect(seen).toEqual(['a=a', 'b=b', 'c=c']);
    expect(await namesIn(storage)).toEqual(['a', 'aa', 'c']);
  });

  it('closes despite abandoned iterators', async () => {
    await storage.write([put('a'), put('b')], { sync: true });
    for await (const entry of storage.iterate(ALL)) {
      expect(entry.key).toEqual(key('a'));
      break;
    }
    storage.iterate(ALL);
    await storage.close();
    expect(await codeOf(Promise.resolve(storage.get(key('a'))))).toBe('KV_STORE_FAILED');
    expect(await codeOf(storage.write([put('z')], { sync: true }))).toBe('KV_STORE_FAILED');
    storage = await disk().openStorage('map', OPTIONS);
    expect(await namesIn(storage)).toEqual(['a', 'b']);
  });

  it('finishes pending writes on close', async () => {
    const write = storage.write([put('last')], { sync: true });
    await storage.close();
    await write;
    storage = await disk().openStorage('map', OPTIONS);
    expect(await namesIn(storage)).toEqual(['last']);
  });

  it('estimates the size of a range from the entries in it', async () => {
    // Random values do not compress.
    const prng = Prng.named('sizes');
    const entries = (name: string, length: number) =>
      Array.from({ length }, (_, at) => ({
        type: 'put' as const,
        key: key(`${name}${at}`),
        value: Uint8Array.from({ length: 400 }, () => prng.int(256)),
      }));
    await storage.write([...entries('a', 250), ...entries('c', 1_000)], { sync: true });
    await storage.compact(ALL);
    const hundredsOfKb = async (gte: string, lt: string): Promise<number> =>
      Math.round((await storage.approximateSize({ gte: key(gte), lt: key(lt) })) / 100_000);
    expect(await hundredsOfKb('a', 'b')).toBe(1);
    expect(await hundredsOfKb('b', 'c')).toBe(0);
    expect(await hundredsOfKb('c', 'd')).toBe(4);
  });

  it('changes no entries when it compacts a full or an empty range', async () => {
    await storage.write([put('a'), put('b'), put('c')], { sync: true });
    await storage.write([del('b')], { sync: true });
    await storage.compact({ gte: key('a'), lt: key('a') });
    await storage.compact(ALL);
    expect(await namesIn(storage)).toEqual(['a', 'c']);
  });
}

function orderRules(disk: () => Disk): void {
  it('iterates in byte order, in both directions, within the bounds and the limit', async () => {
    const storage = await disk().openStorage('order', OPTIONS);
    const prng = Prng.named(`order`);
    const keys: Uint8Array[] = [];
    for (let i = 0; i < 3000; i++)
      keys.push(Uint8Array.from({ length: 1 + prng.int(4) }, () => prng.int(256)));
    const value = new Uint8Array(1);
    await storage.write(
      keys.map((each) => ({ type: 'put', key: each, value })),
      { sync: true },
    );
    const unique = [...new Map(keys.map((each) => [each.join(), each])).values()].sort(
      compareBytes,
    );
    for (let round = 0; round < 20; round++) {
      const [a, b] = [prng.int(unique.length), prng.int(unique.length)];
      const [gte, lt] = [unique[Math.min(a, b)]!, unique[Math.max(a, b)]!];
      const reverse = round % 2 === 1;
      const limit = round % 3 === 0 ? undefined : prng.int(2000);
      const inside = unique.slice(Math.min(a, b), Math.max(a, b));
      if (reverse) inside.reverse();
      const seen: Uint8Array[] = [];
      for await (const entry of storage.iterate({ gte, lt, reverse, limit })) seen.push(entry.key);
      expect(seen).toEqual(inside.slice(0, limit));
    }
    await storage.close();
  });
}

function diskRules(under: () => DiskUnderTest): void {
  it('rejects all writes after a failed one, but still serves reads', async () => {
    const storage = await under().disk.openStorage('map', OPTIONS);
    await storage.write([put('before')], { sync: true });
    await under().failWrites('map');
    const value = new Uint8Array(400_000);
    let code = 'written';
    for (let i = 0; i < 20 && code === 'written'; i++) {
      const batch: BatchOperation[] = [{ type: 'put', key: key(`large${i}`), value }];
      code = await storage.write(batch, { sync: true }).then(
        () => 'written',
        (error: unknown) => (error instanceof KvError ? error.code : String(error)),
      );
    }
    expect(code).toBe('KV_STORE_FAILED');
    await under().healWrites('map');
    expect(await codeOf(storage.write([put('after')], { sync: true }))).toBe('KV_STORE_FAILED');
    expect(await storage.get(key('before'))).toEqual(utf8Encode('before'));
    expect(await storage.get(key('after'))).toBeUndefined();
    await storage.close();
  });

  it('makes earlier writes durable on flush, while accepting new ones', async () => {
    const storage = await under().disk.openStorage('map', OPTIONS);
    const prng = Prng.named('flush');
    const value = Uint8Array.from({ length: 20_000 }, () => prng.int(256));
    let written = 0;
    const write = (): Promise<void> => {
      const name = key(`k${String(written++).padStart(4, '0')}`);
      return storage.write([{ type: 'put', key: name, value }], { sync: false });
    };
    for (let round = 0; round < 5; round++) {
      for (let i = 0; i < 20; i++) void write();
      const before = written;
      const state = { isFlushed: false };
      const flush = storage.flush().then(() => (state.isFlushed = true));
      do await write();
      while (!state.isFlushed);
      await flush;
      const left = await (await under().leftByCrash()).openStorage('map', OPTIONS);
      expect((await namesIn(left)).length).toBeGreaterThanOrEqual(before);
      await left.close();
    }
    await storage.close();
  });

  it('rejects a flush that it cannot complete', async () => {
    const storage = await under().disk.openStorage('map', OPTIONS);
    await storage.write([put('a')], { sync: false });
    await under().failWrites('map');
    expect(await codeOf(storage.flush())).toBe('KV_STORE_FAILED');
    await under().healWrites('map');
    await storage.close();
    expect(await codeOf(storage.flush())).toBe('KV_STORE_FAILED');
  });

  it('finds no damaged tables in an intact map, open or closed', async () => {
    const { disk } = under();
    const damage = async (): Promise<readonly (string | undefined)[]> => {
      const found: (string | undefined)[] = [];
      for await (const table of disk.checkTables('map')) found.push(table.damage);
      return found;
    };
    expect(await damage()).toEqual([]);
    const storage = await disk.openStorage('map', OPTIONS);
    await storage.write([put('a'), put('b')], { sync: true });
    await storage.flush();
    const whileOpen = await damage();
    expect(new Set(whileOpen)).toEqual(new Set([undefined]));
    await storage.close();
    expect(await damage()).toEqual(whileOpen);
  });

  it('salvages every entry of an intact map', async () => {
    const { disk } = under();
    const storage = await disk.openStorage('map', OPTIONS);
    await storage.write([put('a'), put('b')], { sync: true });
    await storage.close();
    await disk.salvageStorage('map');
    expect(await namesIn(await disk.openStorage('map', OPTIONS))).toEqual(['a', 'b']);
  });

  it('keeps synced writes across a reopen', async () => {
    for (let round = 0; round < 3; round++) {
      const storage = await under().disk.openStorage('map', OPTIONS);
      expect(await namesIn(storage)).toEqual(['r0', 'r1', 'r2'].slice(0, round));
      await storage.write([put(`r${round}`)], { sync: true });
      await storage.close();
    }
  });

  it('keeps a separate map in each folder', async () => {
    const a = await under().disk.openStorage('a', OPTIONS);
    const b = await under().disk.openStorage('b', OPTIONS);
    await a.write([put('in-a')], { sync: true });
    expect(await namesIn(b)).toEqual([]);
    await Promise.all([a.close(), b.close()]);
  });

  it('refuses to open a folder twice', async () => {
    const storage = await under().disk.openStorage('map', OPTIONS);
    expect(await codeOf(under().disk.openStorage('map', OPTIONS))).toBe('KV_DATA_DIR_LOCKED');
    await storage.close();
  });

  it('returns the latest content of a file, or undefined if it is missing', async () => {
    const { disk } = under();
    expect(await disk.readFile('boot')).toBeUndefined();
    await disk.replaceFile('boot', utf8Encode('1'));
    await disk.replaceFile('boot', utf8Encode('22'));
    await disk.replaceFile('empty', new Uint8Array());
    const found = await disk.readFile('boot');
    expect(found).toEqual(utf8Encode('22'));
    expect(found?.constructor).toBe(Uint8Array);
    expect(await disk.readFile('empty')).toEqual(new Uint8Array());
  });

  it('keeps the last of several concurrent replacements of a file', async () => {
    const { disk } = under();
    const contents = ['1', '22', '333', '4444'];
    await Promise.all(contents.map((text) => disk.replaceFile('boot', utf8Encode(text))));
    expect(await disk.readFile('boot')).toEqual(utf8Encode('4444'));
  });

  it('keeps the lock after rejecting another attempt to take it', async () => {
    expect(await codeOf(under().disk.lock())).toBe('KV_DATA_DIR_LOCKED');
    expect(await codeOf(under().other().lock())).toBe('KV_DATA_DIR_LOCKED');
  });

  it('locks out a second process until the first one unlocks', async () => {
    const other = under().other();
    expect(await codeOf(other.lock())).toBe('KV_DATA_DIR_LOCKED');
    await under().disk.unlock();
    await other.lock();
    expect(await codeOf(under().disk.lock())).toBe('KV_DATA_DIR_LOCKED');
    await other.unlock();
    await under().disk.lock();
  });
}
