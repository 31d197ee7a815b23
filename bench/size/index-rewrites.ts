import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelStorage } from '../../src/store/io/level/level-storage.js';
import { STORE_OPTIONS } from '../../src/store/store-options.js';
import type { SizeRow } from './size-row.js';

const ENTRIES_PER_SCALE = 100_000;
const BATCH_ENTRIES = 1000;
/** A minute at 1,000 writes and 3,300 reads a second, with a checkpoint for each 256 MiB of log. */
const MINUTE = { seconds: 60, writes: 1000, reads: 3300, checkpointSeconds: 26 };
const NOISE = new Uint8Array(randomBytes(1024 * 1024));

function keyOf(n: number): Uint8Array {
  const key = Buffer.from(`d0001....key:${n}`);
  key.writeUInt32BE(Math.imul(n, 0x9e3779b1) >>> 0, 5);
  return key;
}

async function putAll(index: LevelStorage, first: number, count: number): Promise<void> {
  const operations = Array.from({ length: count }, (_, i) => {
    const at = ((first + i) * 45) % (NOISE.length - 45);
    return { type: 'put', key: keyOf(first + i), value: NOISE.subarray(at, at + 45) } as const;
  });
  await index.write(operations, { sync: false });
}

/** Measures the bytes of tables that the index writes in a minute's traffic, with and without reads. */
export async function measureIndexRewrites(scale: number): Promise<SizeRow[]> {
  const entries = BATCH_ENTRIES * Math.round((ENTRIES_PER_SCALE * scale) / BATCH_ENTRIES);
  const size = `${entries.toLocaleString('en')} entries`;
  const rows: SizeRow[] = [];
  for (const reads of [0, MINUTE.reads]) {
    const operation = `a minute of writes ${reads === 0 ? 'alone' : 'and reads'}`;
    rows.push({ operation, size, costs: { 'table bytes written': await written(entries, reads) } });
  }
  return rows;
}

async function written(entries: number, reads: number): Promise<number> {
  const path = mkdtempSync(join(tmpdir(), 'kv-size-index-'));
  const index = await LevelStorage.open(path, STORE_OPTIONS);
  const writtenBytes = async (): Promise<number> =>
    (await index.figures()).levels.reduce((sum, level) => sum + level.writtenBytes, 0);
  try {
    for (let n = 0; n < entries; n += BATCH_ENTRIES) await putAll(index, n, BATCH_ENTRIES);
    await index.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) });
    const before = await writtenBytes();
    for (let second = 1; second <= MINUTE.seconds; second++) {
      await putAll(index, entries + second * MINUTE.writes, MINUTE.writes);
      const keyAt = (_: unknown, i: number) => keyOf(((second * reads + i) * 7_919) % entries);
      await index.getMany(Array.from({ length: reads }, keyAt));
      if (second % MINUTE.checkpointSeconds === 0) await index.flush();
    }
    return (await writtenBytes()) - before;
  } finally {
    await index.close();
    rmSync(path, { recursive: true, force: true });
  }
}
