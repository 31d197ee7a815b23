import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LogFolder, Storage, StorageOptions, TableCheck } from '../../src/env/storage.js';
import { SystemClock } from '../../src/host/system-clock.js';
import { LogRecorder } from '../../src/sim/recorders.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';
import { SHARD_FOLDER } from '../../src/store/format.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { LogDisk } from '../../src/store/log/log-disk.js';
import type { SizeRow } from './size-row.js';
import { recordOf, writeLog } from './start-log.js';

const SEGMENTS_PER_SCALE = 3700;
const RECORDS_PER_SEGMENT = 16;
const VALUE_BYTES = 600;
/** Written after the last checkpoint, before a kill. */
const TAIL_RECORDS = 200;

const zeroCosts = (): Record<
  'opens' | 'files listed' | 'bytes read' | 'entries written',
  number
> => ({
  opens: 0,
  'files listed': 0,
  'bytes read': 0,
  'entries written': 0,
});

/** Counts the files and bytes that a start reads and the entries that it writes, and can kill it. */
class CountingDisk extends LevelDisk {
  readonly costs = zeroCosts();
  /** Once the index has taken this many entries, it takes no more. */
  killAfter = Infinity;

  override async openLog(folder: string): Promise<LogFolder> {
    const files = await super.openLog(folder);
    const [list, read] = [files.list.bind(files), files.read.bind(files)];
    const opened = new Set<string>();
    files.list = async () => {
      const listed = await list();
      this.costs['files listed'] += listed.length;
      return listed;
    };
    files.read = (name, position, length) => {
      if (!opened.has(name)) this.costs.opens += 1;
      opened.add(name);
      this.costs['bytes read'] += length;
      return read(name, position, length);
    };
    return files;
  }

  override async openStorage(folder: string, options: StorageOptions): Promise<Storage> {
    const index = await super.openStorage(folder, options);
    const write = index.write.bind(index);
    index.write = async (batch, how) => {
      if (this.costs['entries written'] >= this.killAfter) throw new Error('killed');
      this.costs['entries written'] += batch.length;
      await write(batch, how);
    };
    return index;
  }

  override async *checkTables(folder: string, after?: string): AsyncIterable<TableCheck> {
    for await (const table of super.checkTables(folder, after)) {
      this.costs.opens += 1;
      this.costs['bytes read'] += table.bytes;
      yield table;
    }
  }
}

/** Measures how a store of many small segments opens, and how its index is rebuilt. */
export async function measureStart(scale: number): Promise<SizeRow[]> {
  const segments = Math.round(SEGMENTS_PER_SCALE * scale);
  const records = segments * RECORDS_PER_SEGMENT;
  const path = mkdtempSync(join(tmpdir(), 'kv-size-start-'));
  // About twenty runs, so that a rebuild has progress to save.
  const options = { cacheBytes: 8 * records, writeBufferBytes: 2 ** 22, maxFileBytes: 2 ** 20 };
  const rows: SizeRow[] = [];
  const measure = async (operation: string, then?: AfterOpen): Promise<void> => {
    const costs = await openOnce(new CountingDisk(path), options, then);
    rows.push({ operation, size: `${segments.toLocaleString('en')} segments`, costs });
  };
  try {
    writeLog(path, { segments, recordsPerSegment: RECORDS_PER_SEGMENT, valueBytes: VALUE_BYTES });
    await measure('index rebuild');
    await measure('start', async (storage, disk) => {
      for (let n = records; n < records + TAIL_RECORDS; n++)
        await storage.write([{ type: 'put', ...recordOf(n, VALUE_BYTES) }], { sync: true });
      disk.killAfter = 0;
    });
    await measure('start after a kill');
    rmSync(join(path, SHARD_FOLDER), { recursive: true });
    const killed = new CountingDisk(path);
    killed.killAfter = records / 2;
    await openOnce(killed, options).catch((error: unknown) => {
      if (String(error) !== 'Error: killed') throw error;
    });
    await measure('rest of a rebuild killed halfway');
    damageLargestTable(join(path, SHARD_FOLDER));
    await measure('start with a damaged table');
    return rows;
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
}

type AfterOpen = (storage: Storage, disk: CountingDisk) => Promise<void>;

async function openOnce(
  disk: CountingDisk,
  options: StorageOptions,
  then?: AfterOpen,
): Promise<SizeRow['costs']> {
  const log = new LogRecorder().logger('start');
  const env = { disk, clock: new SystemClock(), random: new SeededRandom(1), log };
  const startMs = performance.now();
  const storage = await new LogDisk(env).open(options);
  const costs = { ...disk.costs, ms: Math.round(performance.now() - startMs) };
  await then?.(storage, disk);
  await storage.close();
  return costs;
}

function damageLargestTable(folder: string): void {
  const names = readdirSync(folder).filter((name) => name.endsWith('.ldb'));
  const tables = names.map((name) => ({ name, bytes: readFileSync(join(folder, name)) }));
  const [largest] = tables.sort((a, b) => b.bytes.length - a.bytes.length);
  if (largest === undefined) throw new Error('the index has no table');
  largest.bytes.fill(0, largest.bytes.length >> 2, (largest.bytes.length >> 2) + 64);
  writeFileSync(join(folder, largest.name), largest.bytes);
}
