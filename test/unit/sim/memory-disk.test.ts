import { beforeEach, describe, expect, it } from 'vitest';
import type { Storage } from '../../../src/env/storage.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { Gate, turn } from '../../support/store/store-harness.js';

const OPTIONS = { cacheBytes: 1, writeBufferBytes: 1, maxFileBytes: 1 };
const ALL = { gte: new Uint8Array(), lt: Uint8Array.of(0xff) };

let gate: Gate;
let disk: MemoryDisk;
let map: Storage;

beforeEach(async () => {
  gate = new Gate();
  disk = new MemoryDisk({ hold: gate.hold });
  await disk.lock();
  map = await disk.openStorage('map', OPTIONS);
});

async function put(storage: Storage, name: string, sync = true): Promise<void> {
  await storage.write([{ type: 'put', key: utf8Encode(name), value: utf8Encode(name) }], { sync });
}

async function namesAfterReopen(from = disk): Promise<string> {
  const names: string[] = [];
  const storage = await from.openStorage('map', OPTIONS);
  for await (const { key } of storage.iterate(ALL)) names.push(utf8Decode(key));
  await storage.close();
  return names.join(' ');
}

describe('a crash', () => {
  it('loses exactly the unsynced writes, even those before a synced write', async () => {
    await put(map, 'a', true);
    await put(map, 'b', false);
    await put(map, 'c', true);
    await map.write([{ type: 'del', key: utf8Encode('a') }], { sync: false });
    disk.crash();
    expect(await namesAfterReopen()).toBe('a c');
  });

  it('keeps writes from before a flush but can lose writes made during it', async () => {
    await put(map, 'a', false);
    gate.shut('sync');
    const flushed = map.flush();
    await turn();
    await put(map, 'b', false);
    await gate.open();
    await flushed;
    disk.crash();
    expect(await namesAfterReopen()).toBe('a');
  });

  it('loses unsynced writes even after a close', async () => {
    await put(map, 'a', false);
    await map.close();
    disk.crash();
    expect(await namesAfterReopen()).toBe('');
  });

  it('is needed to lose data: a close alone keeps everything', async () => {
    await put(map, 'a', false);
    await map.close();
    expect(await namesAfterReopen()).toBe('a');
  });

  it('can keep any subset of unsynced batches, each atomically', async () => {
    for (const name of ['a', 'b', 'c', 'd']) await put(map, name, false);
    const batch = ['e', 'b'].map((name) => ({ type: 'del', key: utf8Encode(name) }) as const);
    await map.write([...batch, { type: 'put', key: utf8Encode('f'), value: utf8Encode('f') }], {
      sync: false,
    });
    // Whether a, b, c, d and the last batch survive.
    const left = [false, true, true, false, true];
    disk.crash(() => left.shift() ?? false);
    expect(await namesAfterReopen()).toBe('c f');
  });

  it("ends the process's disk session, so its later calls never settle", async () => {
    const other = new MemoryDisk();
    const session = other.session(() => undefined);
    await session.replaceFile('f', utf8Encode('1'));
    other.crash();
    let responded = false;
    const mark = (): void => {
      responded = true;
    };
    void session.replaceFile('f', utf8Encode('2')).then(mark, mark);
    void session.openStorage('map', OPTIONS).then(mark, mark);
    void session.lock().then(mark, mark);
    await turn();
    expect(responded).toBe(false);
    expect(await other.readFile('f')).toEqual(utf8Encode('1'));
  });

  it.each([
    ['lost', ''],
    ['kept', 'a'],
  ] as const)('can leave the batch in flight %s', async (underWay, names) => {
    gate.shut('sync');
    void put(map, 'a');
    void put(map, 'b');
    await turn();
    disk.crash(underWay);
    await gate.open();
    expect(await namesAfterReopen()).toBe(names);
  });

  it('leaves pending and later calls unsettled and releases the lock', async () => {
    gate.shut('sync', 'read', 'file');
    let responses = 0;
    const count = (): void => void (responses += 1);
    const call = (): void => {
      put(map, 'a').then(count, count);
      Promise.resolve(map.get(utf8Encode('a'))).then(count, count);
      map.approximateSize(ALL).then(count, count);
      disk.replaceFile('boot', utf8Encode('2')).then(count, count);
    };
    call();
    await turn();
    const before = responses;
    disk.crash();
    await gate.open();
    put(map, 'a').then(count, count);
    Promise.resolve(map.get(utf8Encode('a'))).then(count, count);
    await turn();
    expect(responses).toBe(before);
    expect(await disk.readFile('boot')).toBeUndefined();
    await disk.lock();
    await map.close();
  });
});

describe('with injected failures,', () => {
  it('a failed write is lost, but a batch whose sync failed may reappear on reopen', async () => {
    for (const how of ['write', 'sync'] as const) {
      disk = new MemoryDisk();
      map = await disk.openStorage('map', OPTIONS);
      disk.failWrites('map', how);
      await expect(put(map, 'a')).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      expect(await map.get(utf8Encode('a'))).toBeUndefined();
      disk.healWrites('map');
      await expect(put(map, 'b')).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      await map.close();
      expect(await namesAfterReopen()).toBe(how === 'sync' ? 'a' : '');
    }
  });

  it('a batch whose sync failed is gone after a crash', async () => {
    disk.failWrites('map', 'sync');
    await expect(put(map, 'a')).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
    disk.crash();
    expect(await namesAfterReopen()).toBe('');
  });

  it('reads of a key fail until healed, and a table check detects it', async () => {
    const damage = async (): Promise<unknown> => {
      for await (const table of disk.checkTables('map')) return table.damage;
      return 'no table';
    };
    await put(map, 'a');
    expect(await damage()).toBeUndefined();
    disk.failReads('map', utf8Encode('a'));
    expect(await damage()).toBe('has 1 unreadable key');
    const keys = [utf8Encode('b'), utf8Encode('a')];
    await expect(map.getMany(keys)).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
    disk.healReads('map');
    expect(await map.getMany(keys)).toEqual([undefined, utf8Encode('a')]);
  });

  it('files keep their content and cannot be replaced until healed', async () => {
    await disk.replaceFile('boot', utf8Encode('1'));
    disk.failFiles(true);
    const replaced = disk.replaceFile('boot', utf8Encode('2'));
    await expect(replaced).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
    expect(await disk.readFile('boot')).toEqual(utf8Encode('1'));
    disk.failFiles(false);
    await disk.replaceFile('boot', utf8Encode('2'));
    expect(await disk.readFile('boot')).toEqual(utf8Encode('2'));
  });

  it('the test controls the free space', async () => {
    expect(await disk.freeBytes()).toBeUndefined();
    disk.setFreeBytes(5);
    expect(await disk.freeBytes()).toBe(5);
  });
});

it('a disk copy is an independent image of the durable state', async () => {
  await put(map, 'a');
  await disk.replaceFile('boot', utf8Encode('1'));
  await put(map, 'unsynced', false);
  const image = disk.copy();
  await put(map, 'b');
  disk.damage('map', utf8Encode('a'), () => undefined);
  expect(await namesAfterReopen(image)).toBe('a');
  expect(await image.readFile('boot')).toEqual(utf8Encode('1'));
  await map.close();
  expect(await namesAfterReopen()).toBe('b unsynced');
});
