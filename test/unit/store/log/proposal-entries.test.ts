import { describe, expect, it } from 'vitest';
import { OPEN_KEYS } from '../../../../src/core/serial/state-format.js';
import type { BatchOperation, KeyRange, Storage } from '../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { utf8Decode } from '../../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../../src/store/log/log-limits.js';
import {
  contentOf,
  keyOf,
  LARGE,
  openLog,
  PROPOSAL,
  put,
  valueOf,
} from '../../../support/store/log-harness.js';

const [A, B, C, D] = [`${PROPOSAL}a`, `${PROPOSAL}b`, `${PROPOSAL}c`, `${PROPOSAL}d`];

function open(disk: MemoryDisk): ReturnType<typeof openLog> {
  return openLog(disk, { limits: LOG_LIMITS, isStarted: false });
}

function indexed(disk: MemoryDisk): readonly string[] {
  return disk.rawKeys('index', OPEN_KEYS).map((key) => utf8Decode(key));
}

async function listed(storage: Storage, range: Partial<KeyRange>): Promise<string[]> {
  const names: string[] = [];
  for await (const { key } of storage.iterate({ ...OPEN_KEYS, ...range }))
    names.push(utf8Decode(key));
  return names;
}

describe('an open proposal in a log storage', () => {
  it('is readable at once, but reaches the index only with a checkpoint', async () => {
    const disk = new MemoryDisk();
    const storage = await open(disk);
    await put(storage, A, 1);
    expect(await storage.get(keyOf(A))).toEqual(valueOf(keyOf(A), 1, LARGE));
    expect(indexed(disk)).toEqual([]);

    await storage.checkpoint();
    expect(indexed(disk)).toEqual([A]);
    await storage.write([{ type: 'del', key: keyOf(A) }]);
    expect(indexed(disk)).toEqual([]);
  });

  it('survives a power cut, whether or not a checkpoint covers it', async () => {
    const disk = new MemoryDisk();
    const storage = await open(disk);
    await put(storage, A, 1);
    await storage.checkpoint();
    await put(storage, B, 2);
    disk.crash();

    expect([...(await contentOf(await open(disk)))]).toEqual([
      [A, 1],
      [B, 2],
    ]);
  });

  it('is listed in order among those in the index, in both directions and up to a limit', async () => {
    const storage = await open(new MemoryDisk());
    await put(storage, B, 1);
    await storage.checkpoint();
    for (const name of [D, A, C]) await put(storage, name, 2);

    for (let limit = 0; limit <= 5; limit++) {
      expect(await listed(storage, { limit })).toEqual([A, B, C, D].slice(0, limit));
      expect(await listed(storage, { limit, reverse: true })).toEqual([D, C, B, A].slice(0, limit));
    }
    expect(await listed(storage, { gte: keyOf(B), lt: keyOf(D) })).toEqual([B, C]);
  });

  it('reaches the index early when thousands are open', async () => {
    const disk = new MemoryDisk();
    const operations = Array.from({ length: 3_000 }, (_, n): BatchOperation => {
      const key = keyOf(`${PROPOSAL}${n}`);
      return { type: 'put', key, value: valueOf(key, n, 8) };
    });
    await (await open(disk)).write(operations);

    expect(indexed(disk)).toHaveLength(3_000);
  });
});
