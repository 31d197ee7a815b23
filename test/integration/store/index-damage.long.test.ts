import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { recordOf } from '../../../bench/size/start-log.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import type { BatchOperation, DamageCut, RecordStorage } from '../../../src/env/storage.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { compareBytes } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { noteLateDamage } from '../../../src/store/loss/late-damage.js';
import { advised } from '../../../src/store/loss/open-shard.js';
import { seal } from '../../../src/store/system-keys.js';
import { storeEnv } from '../../support/store/store-env.js';

const OPTIONS = { cacheBytes: 1 << 20, writeBufferBytes: 1 << 22, maxFileBytes: 1 << 20 };
const RECORDS = Array.from({ length: 2000 }, (_, n) => recordOf(n, 100)).sort((a, b) =>
  compareBytes(a.key, b.key),
);
const PART = /rebuilding its damaged part/;
const WHOLE = /rebuilding it from/;

const root = mkdtempSync(join(tmpdir(), 'kv-mending-'));
const [original, path] = [join(root, 'original'), join(root, 'copy')];
/** The table that overwrites and removes some records of an older one. */
let table = '';
let expected: readonly string[];
let log: LogRecorder;

function open(disk: LevelDisk): Promise<RecordStorage> {
  log = new LogRecorder();
  const env = { ...storeEnv(disk), log: log.logger('store') };
  return new LogDisk(env).open(OPTIONS);
}

function tablesIn(directory: string): string[] {
  return readdirSync(join(directory, SHARD_FOLDER)).filter((name) => name.endsWith('.ldb'));
}

async function contentOf(storage: RecordStorage): Promise<readonly string[]> {
  const found: string[] = [];
  try {
    for await (const { key, value } of storage.iterate(DATA_KEYS))
      found.push(`${key.toHex()} ${value.length}`);
  } finally {
    await storage.close();
  }
  return found;
}

function change(how: (bytes: Buffer) => Uint8Array, name = table): void {
  const file = join(path, SHARD_FOLDER, name);
  writeFileSync(file, how(readFileSync(file)));
}

const flip = (share: number) => (bytes: Buffer) => {
  bytes[Math.floor(share * (bytes.length - 1))]! ^= 0x10;
  return bytes;
};

async function expectRepaired(how: RegExp): Promise<void> {
  expect(await contentOf(await open(new LevelDisk(path)))).toEqual(expected);
  expect(JSON.stringify(log.lines)).toMatch(how);
  expect(JSON.stringify(log.lines)).not.toMatch(how === PART ? WHOLE : PART);
  const again = await open(new LevelDisk(path));
  await again.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) });
  expect(await contentOf(again)).toEqual(expected);
  expect(again.logFigures().rebuilt).toBeUndefined();
}

beforeAll(async () => {
  const disk = new LevelDisk(original);
  await disk.lock();
  await disk.unlock();
  const storage = await open(disk);
  await storage.write(
    RECORDS.map((record) => ({ type: 'put', ...record })),
    { sync: true },
  );
  await storage.flush();
  const older = tablesIn(original);
  const changes = RECORDS.slice(1500).map(({ key }, i): BatchOperation =>
    i % 3 === 0
      ? { type: 'del', key }
      : { type: 'put', key, value: seal(key, recordOf(i, 200).value) },
  );
  await storage.write(changes, { sync: true });
  await storage.flush();
  table = tablesIn(original).find((name) => !older.includes(name)) ?? '';
  expected = await contentOf(storage);
});

beforeEach(() => {
  rmSync(path, { recursive: true, force: true });
  cpSync(original, path, { recursive: true });
});

afterAll(() => {
  rmSync(root, { recursive: true, force: true });
});

it.each([0, 0.3, 0.6, 0.9, 0.97, 0.98, 0.985, 0.99, 0.995, 1])(
  'a flipped bit at %f of a table exposes no older value',
  async (share) => {
    change(flip(share));
    await expectRepaired(PART);
  },
);

it('a truncated table costs only its keys', async () => {
  change((bytes) => bytes.subarray(0, 5000));
  await expectRepaired(PART);
});

it('a missing table costs only its keys', async () => {
  rmSync(join(path, SHARD_FOLDER, table));
  await expectRepaired(PART);
});

it('a kill between the cut and the rebuild forgets no lost key, even after more damage', async () => {
  class KilledDisk extends LevelDisk {
    override async planCut(folder: string): Promise<DamageCut | undefined> {
      const cut = await super.planCut(folder);
      return (
        cut && { ...cut, apply: () => cut.apply().then(() => Promise.reject(new Error('killed'))) }
      );
    }
  }
  change(flip(0.2));
  await expect(open(new KilledDisk(path))).rejects.toThrow('killed');
  change(flip(0.7));
  await expectRepaired(PART);
});

it('damage that a compaction may have spread costs a whole rebuild', async () => {
  writeFileSync(join(path, 'run'), 'damaged The file shard-0/000999.ldb has a damaged block\n');
  change(flip(0.5));
  await expectRepaired(WHOLE);
});

it('damage that a start meets after its check is mended by the next', async () => {
  class HastyDisk extends LevelDisk {
    override checkTables(folder: string): ReturnType<LevelDisk['checkTables']> {
      return super.checkTables(`${folder}-none`);
    }
  }
  change(flip(0.5));
  const disk = new HastyDisk(path);
  const error = await contentOf(await open(disk)).catch(advised);
  expect(String(await noteLateDamage(disk, error))).toMatch(/start the node again/);
  expect(await contentOf(await open(disk))).toEqual(expected);
});
