import { mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { BatchOperation, Storage, TableCheck } from '../../../src/env/storage.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { checkTable } from '../../../src/store/io/level/tables/check-table.js';
import {
  FileDamage,
  PART_BYTES,
  type FileCheck,
} from '../../../src/store/io/level/tables/file-check.js';
import { Manifest } from '../../../src/store/io/level/tables/manifest.js';

const OPTIONS = { cacheBytes: 1 << 20, writeBufferBytes: 1 << 20, maxFileBytes: 1 << 20 };
const ZEROS = 4_096;
const ALL = { gte: new Uint8Array(0), lt: Uint8Array.of(0xff) };

let path: string;
let disk: LevelDisk;

beforeAll(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-tables-'));
  disk = new LevelDisk(path);
});
afterAll(async () => {
  await rm(path, { recursive: true, force: true });
});

interface Content {
  readonly folder: string;
  readonly entries: number;
  readonly valueBytes: number;
  /** Whether LevelDB can compress the values. */
  readonly isEven?: boolean;
  readonly keyBytes?: number;
}

/**
 * Writes entries to tables in a new folder. The map stays open. No compaction is left to run,
 * because closing would abort it and leave a table that the MANIFEST does not list.
 */
async function filled(content: Content): Promise<Storage> {
  const { folder, entries, valueBytes, isEven = false, keyBytes = 8 } = content;
  const prng = Prng.named(folder);
  const bytes = bytesOf(prng, valueBytes + 60_000);
  const storage = await disk.openStorage(folder, OPTIONS);
  for (let left = entries; left > 0; left -= 50) {
    const batch = Array.from({ length: Math.min(left, 50) }, (): BatchOperation => {
      const key = utf8Encode(`${prng.int(1 << 30)}`.padEnd(keyBytes, 'k'));
      const from = isEven ? 0 : prng.int(60_000);
      return { type: 'put', key, value: bytes.subarray(from, from + valueBytes) };
    });
    await storage.write(batch, { sync: false });
  }
  await storage.compact(ALL);
  return storage;
}

function bytesOf(prng: Prng, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => prng.int(256));
}

async function checked(folder: string): Promise<readonly TableCheck[]> {
  const found: TableCheck[] = [];
  for await (const check of disk.checkTables(folder)) found.push(check);
  return found;
}

async function damageIn(folder: string): Promise<readonly string[]> {
  const found = (await checked(folder)).filter(({ damage }) => damage !== undefined);
  return found.map(({ name, damage = '' }) => `${name} ${damage}`);
}

async function filesOf(folder: string, pattern: RegExp): Promise<string[]> {
  const names = (await readdir(join(path, folder))).filter((name) => pattern.test(name));
  return names.sort().map((name) => join(path, folder, name));
}

/** Runs a check on bytes in memory and returns the damage, if any. */
function damageOf(bytes: Uint8Array, check: FileCheck<void>): string | undefined {
  try {
    let step = check.next(bytes);
    while (step.done !== true) {
      const { offset, length } = step.value;
      expect(length).toBeLessThanOrEqual(PART_BYTES);
      expect(offset + length).toBeLessThanOrEqual(bytes.length);
      step = check.next(bytes.slice(offset, offset + length));
    }
    return undefined;
  } catch (error) {
    if (error instanceof FileDamage) return error.message;
    throw error;
  }
}

const CONTENTS: readonly Content[] = [
  { folder: 'small', entries: 30_000, valueBytes: 100 },
  { folder: 'compressed', entries: 20_000, valueBytes: 100, isEven: true },
  { folder: 'large', entries: 4, valueBytes: 700_000 },
  { folder: 'long-keys', entries: 1_000, valueBytes: 10, keyBytes: 2_000 },
  { folder: 'deleted', entries: 1, valueBytes: 0 },
];

describe.each(CONTENTS)('tables with $entries values of $valueBytes bytes', (content) => {
  const { folder } = content;
  let tables: Uint8Array[];

  beforeAll(async () => {
    await (await filled(content)).close();
    tables = [];
    for (const file of await filesOf(folder, /\.ldb$/))
      tables.push(new Uint8Array(await readFile(file)));
  });

  it('are intact, as are CURRENT and the MANIFEST', async () => {
    const found = await checked(folder);
    expect(found.filter(({ damage }) => damage !== undefined)).toEqual([]);
    expect(found.map(({ name }) => name.replace(/\d+/, 'N'))).toEqual([
      'CURRENT',
      'MANIFEST-N',
      ...tables.map(() => 'N.ldb'),
    ]);
    const bytes = tables.reduce((sum, table) => sum + table.length, 0);
    expect(found.slice(2).reduce((sum, table) => sum + table.bytes, 0)).toBe(bytes);
  });

  it('are reported as damaged if any byte changes', () => {
    const prng = Prng.named(`bytes of ${folder}`);
    for (const table of tables) {
      // The end of a table holds the filter, both indexes and the footer.
      const places = [...range(Math.max(0, table.length - 300), table.length)];
      for (let i = 0; i < 40; i++) places.push(prng.int(table.length));
      for (const at of places) {
        const changed = table.slice();
        changed[at]! ^= 1 << prng.int(8);
        expect(damageOf(changed, checkTable(changed.length)), `byte ${at}`).toBeTypeOf('string');
      }
    }
  });

  it('are reported as damaged if truncated or partly zeroed', () => {
    const prng = Prng.named(`holes of ${folder}`);
    for (const table of tables)
      for (let i = 0; i < 20; i++) {
        const cut = table.slice(0, prng.int(table.length));
        expect(damageOf(cut, checkTable(cut.length))).toBeTypeOf('string');
        const holed = table.slice();
        const at = ZEROS * prng.int(Math.ceil(table.length / ZEROS));
        holed.fill(0, at, at + ZEROS);
        expect(damageOf(holed, checkTable(holed.length))).toBeTypeOf('string');
      }
  });
});

it.each([
  { entries: 8_000, valueBytes: 100, holeBytes: 1, min: 14 },
  { entries: 8_000, valueBytes: 100, holeBytes: 20, min: 5 },
  { entries: 8_000, valueBytes: 100, isEven: true, holeBytes: 2, min: 0 },
  { entries: 4, valueBytes: 300_000, holeBytes: ZEROS, min: 14 },
])('a map can fully iterate a damaged table that is reported as readable: %j', async (row) => {
  const { holeBytes, min, ...content } = row;
  const folder = `readable-${JSON.stringify(row).replace(/\W+/g, '-')}`;
  const entriesIn = async (): Promise<number> => {
    const storage = await disk.openStorage(folder, { ...OPTIONS, usesDamagedBlocks: () => true });
    let entries = 0;
    for await (const { key } of storage.iterate(ALL)) entries += Math.sign(key.length);
    await storage.close();
    return entries;
  };
  await (await filled({ ...content, folder })).close();
  const [file = ''] = await filesOf(folder, /\.ldb$/);
  const table = await readFile(file);
  const prng = Prng.named(folder);
  let readable = 0;
  for (let i = 0; i < 20; i++) {
    const changed = Buffer.from(table);
    const at = prng.int(table.length - holeBytes);
    changed.subarray(at, at + holeBytes).fill(prng.int(256));
    await writeFile(file, changed);
    if (!(await checked(folder)).every(({ isReadable }) => isReadable)) continue;
    readable += 1;
    // A corrupted key may now equal the key of another entry.
    expect(Math.abs((await entriesIn()) - row.entries)).toBeLessThan(3);
  }
  expect(readable).toBeGreaterThanOrEqual(min);
});

function* range(from: number, to: number): Generator<number> {
  for (let i = from; i < to; i++) yield i;
}

it('random bytes are not a valid table, even with a valid footer', async () => {
  const prng = Prng.named('random tables');
  const [file = ''] = await filesOf('small', /\.ldb$/);
  const footer = new Uint8Array(await readFile(file)).slice(-48);
  for (let i = 0; i < 300; i++) {
    const bytes = bytesOf(prng, prng.int(5_000));
    expect(damageOf(bytes, checkTable(bytes.length))).toBeTypeOf('string');
    if (bytes.length < 100) continue;
    bytes.set(footer, bytes.length - 48);
    // Randomise the block offsets too.
    if (i % 2 === 0) for (let at = 48; at > 38; at--) bytes[bytes.length - at] = prng.int(256);
    expect(damageOf(bytes, checkTable(bytes.length))).toBeTypeOf('string');
  }
});

describe('CURRENT and the MANIFEST', () => {
  it('are reported as damaged if any byte changes', async () => {
    await (await filled({ folder: 'named', entries: 9_000, valueBytes: 300 })).close();
    const [file = ''] = await filesOf('named', /^MANIFEST/);
    const manifest = new Uint8Array(await readFile(file));
    expect(damageOf(manifest, new Manifest().readOn(manifest.length))).toBeUndefined();
    for (const at of manifest.keys()) {
      const changed = manifest.slice();
      changed[at]! ^= 0x10;
      const damage = damageOf(changed, new Manifest().readOn(changed.length));
      // Damage to the last record is indistinguishable from truncation by a crash.
      if (damage === undefined) expect(at).toBeGreaterThan(manifest.length - 200);
    }
  });

  it('may end with zeros or with a record truncated by a crash', async () => {
    const [file = ''] = await filesOf('named', /^MANIFEST/);
    const manifest = new Uint8Array(await readFile(file));
    const whole = new Manifest();
    damageOf(manifest, whole.readOn(manifest.length));
    const cut = manifest.slice(0, -5);
    expect(damageOf(cut, new Manifest().readOn(cut.length))).toBeUndefined();
    const longer = new Uint8Array(manifest.length + 50_000);
    longer.set(manifest);
    const same = new Manifest();
    expect(damageOf(longer, same.readOn(longer.length))).toBeUndefined();
    expect(same.tables).toEqual(whole.tables);
    longer[longer.length - 1] = 1;
    expect(damageOf(longer, new Manifest().readOn(longer.length))).toBeTypeOf('string');
  });

  it('reveal missing or truncated tables, and are reported if missing themselves', async () => {
    const tables = await filesOf('named', /\.ldb$/);
    const [first = '', second = ''] = tables;
    await rm(first);
    await truncate(second, 5_000);
    expect(await damageIn('named')).toEqual([
      expect.stringMatching(/^\d+\.ldb is missing$/),
      expect.stringMatching(/^\d+\.ldb has 5000 bytes instead of \d+$/),
    ]);
    const [current = ''] = await filesOf('named', /^CURRENT$/);
    await writeFile(current, 'MANIFEST-999999\n');
    expect(await damageIn('named')).toEqual(['MANIFEST-999999 is missing']);
    await writeFile(current, 'MANIFEST\0\0\0\0');
    expect(await damageIn('named')).toEqual(['CURRENT does not point to a MANIFEST']);
    await rm(current);
    expect(await damageIn('named')).toEqual(['CURRENT is missing']);
  });
});

it('an open map can be checked while tables are created and deleted', async () => {
  const storage = await filled({ folder: 'open', entries: 3_000, valueBytes: 1_000 });
  const prng = Prng.named('open map');
  const value = bytesOf(prng, 30_000);
  let names = new Set<string>();
  for (let round = 0; round < 5; round++) {
    const before = names;
    names = new Set();
    for await (const { name, damage } of disk.checkTables('open')) {
      expect(damage).toBeUndefined();
      names.add(name);
      for (let i = 0; i < 10; i++) {
        const key = utf8Encode(`${prng.int(1_000)}`);
        await storage.write([{ type: 'put', key, value }], { sync: false });
      }
      if (names.size % 4 === 0) await storage.compact(ALL);
    }
    expect(names).not.toEqual(before);
  }
  await storage.close();
});

it('a map that is reopened and compacted during a check has no damage', async () => {
  const contents = { folder: 'reopened', entries: 300, valueBytes: 1_000 };
  await (await filled(contents)).close();
  const manifests: string[] = [];
  for await (const { name, damage } of disk.checkTables('reopened')) {
    expect(damage).toBeUndefined();
    if (!name.startsWith('MANIFEST') || manifests.push(name) > 1) continue;
    await (await filled(contents)).close();
  }
  expect(new Set(manifests).size).toBe(2);
});

it('a check resumes after the given table and wraps around to end with it', async () => {
  const all = (await checked('small')).map(({ name }) => name);
  const [tables, after] = [all.slice(2), all[3] ?? ''];
  expect(tables.length).toBeGreaterThan(2);
  const names: string[] = [];
  for await (const { name } of disk.checkTables('small', after)) names.push(name);
  expect(names.slice(2)).toEqual([...tables.slice(2), ...tables.slice(0, 2)]);
});
