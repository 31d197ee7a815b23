import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';

describe('an unsynced write to LevelDB', () => {
  const key = Uint8Array.of(1);
  let folder: string;
  let storage: LevelStorage;
  const put = (value: number, sync = false) =>
    storage.write([{ type: 'put', key, value: Uint8Array.of(value) }], { sync });

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'kv-buffer-'));
    storage = await LevelStorage.open(folder, STORE_OPTIONS);
    await put(1);
  });

  afterEach(async () => {
    await storage.close();
    await rm(folder, { recursive: true });
  });

  it('is visible to the next read', async () => {
    expect(await storage.get(key)).toEqual(Uint8Array.of(1));
    await put(2);
    expect(await storage.getMany([key])).toEqual([Uint8Array.of(2)]);
  });

  it('is in the next snapshot, which excludes later writes', async () => {
    const snapshot = storage.iterate({ gte: key, lt: Uint8Array.of(2) });
    await put(2, true);
    const values = [];
    for await (const { value } of snapshot) values.push(value[0]);

    expect(values).toEqual([1]);
  });

  it('reaches LevelDB only as the last of several changes to its key', async () => {
    for (let value = 2; value <= 200; value++) await put(value);
    await storage.close();
    const logs = (await readdir(folder)).filter((name) => name.endsWith('.log'));
    const sizes = await Promise.all(
      logs.map(async (name) => (await stat(join(folder, name))).size),
    );
    expect(Math.max(...sizes)).toBeLessThan(200);
    storage = await LevelStorage.open(folder, STORE_OPTIONS);

    expect(await storage.get(key)).toEqual(Uint8Array.of(200));
  });

  it('survives a clean close', async () => {
    await storage.close();
    storage = await LevelStorage.open(folder, STORE_OPTIONS);

    expect(await storage.get(key)).toEqual(Uint8Array.of(1));
  });
});
