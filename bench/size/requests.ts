import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SLOT_COUNT } from '../../src/core/ring/token.js';
import { DATA_KEYS, encodeDataKey } from '../../src/core/version/data-key.js';
import type { LogFolder, Storage, StorageOptions } from '../../src/env/storage.js';
import { PageRead } from '../../src/node/pages/page-read.js';
import { assert } from '../../src/stdx/assert.js';
import { utf8Encode } from '../../src/stdx/bytes.js';
import { medianOf } from '../../src/stdx/median.js';
import { readCopy } from '../../src/store/background-store.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { LevelStorage } from '../../src/store/io/level/level-storage.js';
import { STORE_OPTIONS } from '../../src/store/store-options.js';
import type { Store } from '../../src/store/store.js';
import { fill, inDefault, openStoreIn, type Entry } from './filled-store.js';
import type { SizeRow } from './size-row.js';

const RECORDS_PER_SCALE = 9_500;
const SLOTS = 4;
/** Just too large to be stored in the index. */
const VALUE = new Uint8Array(randomBytes(520));
/** A twentieth of the index at scale 10. It holds the table indexes and filters, and few blocks. */
const CACHE_BYTES = 1024 * 1024;
const REQUESTS = 101;
const PAGE_RECORDS = 100;

/** Counts what the store reads from its index and its log. */
class CountingDisk extends LevelDisk {
  index: LevelStorage | undefined;
  #logBytes = 0;

  override async openLog(folder: string): Promise<LogFolder> {
    const files = await super.openLog(folder);
    const read = files.read.bind(files);
    files.read = (name, position, length) => {
      this.#logBytes += length;
      return read(name, position, length);
    };
    return files;
  }

  override async openStorage(folder: string, options: StorageOptions): Promise<Storage> {
    const index = await super.openStorage(folder, options);
    assert(index instanceof LevelStorage, 'the index is a LevelDB');
    return (this.index = index);
  }

  counts(): Record<'index blocks' | 'index bytes' | 'value bytes' | 'ms', number> {
    const { blocks = 0, bytes = 0 } = this.index?.readCounts() ?? {};
    const ms = performance.now();
    return { 'index blocks': blocks, 'index bytes': bytes, 'value bytes': this.#logBytes, ms };
  }
}

function entryOf(n: number): Entry {
  return { key: utf8Encode(`{tag${n % SLOTS}}key:${n}`), value: VALUE };
}

/**
 * Measures a hit, a miss, a put and a scan page in full slots, after a restart. It takes medians,
 * because the counts include background work.
 */
export async function measureRequests(scale: number): Promise<SizeRow[]> {
  const records = Math.round(RECORDS_PER_SCALE * scale);
  const count = SLOTS * records;
  const path = mkdtempSync(join(tmpdir(), 'kv-size-requests-'));
  const options = { ...STORE_OPTIONS, cacheBytes: CACHE_BYTES };
  try {
    const first = await openStoreIn(new LevelDisk(path), options);
    await fill(first.store, { count }, entryOf);
    await first.close();
    const disk = new CountingDisk(path);
    const opened = await openStoreIn(disk, options);
    await disk.index?.warmed();
    const rows: SizeRow[] = [];
    for (const [operation, request] of Object.entries(requestsOf(opened.store))) {
      const marks = [disk.counts()];
      for (let i = 0; i < REQUESTS; i++) {
        await request(entryOf((i * 7_919 + rows.length) % count));
        marks.push(disk.counts());
      }
      const costs = disk.counts();
      for (const unit of Object.keys(costs) as (keyof typeof costs)[])
        costs[unit] = medianOf(marks.slice(1).map((after, i) => after[unit] - marks[i]![unit]));
      rows.push({ operation, size: `${records.toLocaleString('en')} records a slot`, costs });
    }
    await opened.close();
    return rows;
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
}

function requestsOf(store: Store): Record<string, (stored: Entry) => Promise<void>> {
  const read = async (key: Uint8Array, expected: 'found' | 'missing'): Promise<void> => {
    const { kind } = await readCopy(store, inDefault(key), Infinity);
    assert(kind === expected, `a read was ${kind}, not ${expected}`);
  };
  return {
    // Misses come first, so that they profit from no earlier read.
    miss: ({ key }) => read(Uint8Array.of(...key, 0), 'missing'),
    hit: ({ key }) => read(key, 'found'),
    'scan page': ({ key }) => readPage(store, key),
    put: (entry) => fill(store, { count: 1, ms: Date.now() }, () => entry),
  };
}

async function readPage(store: Store, from: Uint8Array): Promise<void> {
  const start = inDefault(from);
  const none = new Uint8Array(0);
  const body = {
    ...({ kind: 'page', content: 'heads', prefix: none, tag: none, limit: PAGE_RECORDS } as const),
    ...{ runs: [{ from: 0, to: SLOT_COUNT }], gte: encodeDataKey(start), lt: DATA_KEYS.lt },
  };
  const budget = { records: PAGE_RECORDS, bytes: Infinity };
  const task = { namespace: start.namespace, body, budget, deadlineMs: Infinity };
  const { copies } = await new PageRead({ store, heal: () => undefined }, task).run();
  assert(copies.length > 0, 'a page starts with its first key');
}
