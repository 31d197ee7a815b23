import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Disk } from '../../../src/env/storage.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import type { OpenedStore } from '../../../src/store/open-store.js';
import type { Store } from '../../../src/store/store.js';
import { openFormatOne, openSmallWithTree } from '../../support/store/store-env.js';
import { mutation } from '../../support/store/store-harness.js';

const RECORDS = 2_000;
/** The unit in which a disk loses data. */
const SECTOR = 4_096;

const LARGE = Uint8Array.from({ length: 20_000 }, (_, i) => (i * i) >>> 7);

/** An old store predates the record log and keeps its values in LevelDB. */
const STORES = [
  { kind: 'old', open: openFormatOne },
  { kind: 'logged', open: openSmallWithTree },
] as const;

let path: string;
let images = 0;

beforeAll(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-tables-'));
  for (const { kind, open } of STORES) {
    const running = join(path, `${kind}-closed`);
    await mkdir(running);
    const opened = await open(new LevelDisk(running));
    await fill(opened.store);
    // Copy the files as a kill at this point would leave them.
    await cp(running, join(path, `${kind}-killed`), { recursive: true });
    await closed(opened);
  }
});
afterAll(async () => {
  await rm(path, { recursive: true, force: true });
});

async function fill(store: Store): Promise<void> {
  const prng = Prng.named('store tables');
  for (let i = 0; i < RECORDS; i += 100)
    await Promise.all(
      Array.from({ length: 100 }, (_, k) => {
        const value = Uint8Array.from({ length: 100 + prng.int(900) }, () => prng.int(256));
        const record = mutation({ key: `k${i + k}`, ms: 5, value });
        return new Promise((resolve) => store.apply(record, resolve));
      }),
    );
  const large = mutation({ key: 'large', ms: 5, value: LARGE });
  await new Promise((resolve) => store.apply(large, resolve));
  await store.engine.flush();
  await store.engine.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) });
}

async function closed({ store, hashTree }: OpenedStore): Promise<void> {
  await hashTree.stop();
  await store.close();
}

/**
 * Copies a directory and zeroes one sector of its largest table, at the fraction `share` of its
 * length.
 */
async function withZeros(directory: string, share: number): Promise<Disk> {
  const image = join(path, `image${images++}`);
  await cp(join(path, directory), image, { recursive: true });
  const folder = join(image, SHARD_FOLDER);
  let [largest, content] = ['', new Uint8Array(0)];
  for (const name of await readdir(folder)) {
    const bytes = name.endsWith('.ldb') ? await readFile(join(folder, name)) : content;
    if (bytes.length > content.length) [largest, content] = [name, bytes];
  }
  const at = SECTOR * Math.floor((share * (content.length - 1)) / SECTOR);
  content.subarray(at, at + SECTOR).fill(0);
  await writeFile(join(folder, largest), content);
  return new LevelDisk(image);
}

async function recordsIn({ store }: OpenedStore): Promise<number> {
  const reads = Array.from({ length: RECORDS }, (_, i) => {
    const query = mutation({ key: `k${i}`, ms: 1 });
    return new Promise<{ kind: string }>((resolve) => store.read(query, resolve));
  });
  return (await Promise.all(reads)).filter(({ kind }) => kind === 'found').length;
}

const SHARES = [0, 0.1, 0.25, 0.5, 0.75, 0.9, 1];

describe('4 KiB of zeros in a table', () => {
  it.each(SHARES)(
    'at %d of its length cause an index rebuild after a kill, with no data loss',
    async (share) => {
      const opened = await openSmallWithTree(await withZeros('logged-killed', share));
      expect(opened.store.engine.logFigures().rebuilt).toMatch(/^The file shard-0\/\d+\.ldb has /);
      expect(await recordsIn(opened)).toBe(RECORDS);
      await closed(opened);
    },
  );

  it.each(SHARES)(
    'at %d of its length fail every open of a store without a record log, without crashing',
    async (share) => {
      const disk = await withZeros('old-killed', share);
      for (let i = 0; i < 2; i++)
        await expect(openSmallWithTree(disk)).rejects.toMatchObject({
          code: 'KV_STORE_FAILED',
          message: expect.stringMatching(
            /^The file shard-0\/\d+\.ldb has .*: this node has lost acknowledged writes\. Check the disk/,
          ) as string,
        });
    },
  );

  it.each([
    { where: 'among its records', share: 0.5, directory: 'old-killed', left: 0.97 * RECORDS },
    { where: 'among its records', share: 0.3, directory: 'old-closed', left: 0.97 * RECORDS },
    // A table is unreadable without its index.
    { where: 'at its end', share: 1, directory: 'old-closed', left: 0 },
  ])(
    '$where leave the other records readable once the loss is accepted ($directory)',
    async (row) => {
      const { share, directory, left } = row;
      const disk = await withZeros(directory, share);
      const lost: string[] = [];
      const opened = await openSmallWithTree(disk, (what) => lost.push(what));
      expect(lost).toHaveLength(1);
      const found = await recordsIn(opened);
      expect(found).toBeGreaterThanOrEqual(left);
      expect(found).toBeLessThan(RECORDS);
      await closed(opened);
      await closed(await openSmallWithTree(disk));
    },
  );

  it('lose nothing if the record log has the data, even when a loss is accepted', async () => {
    const disk = await withZeros('logged-closed', 0.5);
    const lost: string[] = [];
    const opened = await openSmallWithTree(disk, (what) => lost.push(what));
    expect(lost).toEqual([]);
    expect(await recordsIn(opened)).toBe(RECORDS);
    await closed(opened);
  });
});

it('a store that predates the record log opens despite a damaged value, and reports it as corrupt', async () => {
  const image = join(path, `image${images++}`);
  await cp(join(path, 'old-killed'), image, { recursive: true });
  const middle = LARGE.subarray(10_000, 10_100);
  let changed = 0;
  for (const name of await readdir(join(image, SHARD_FOLDER))) {
    const file = join(image, SHARD_FOLDER, name);
    const bytes = name.endsWith('.ldb') ? await readFile(file) : Buffer.alloc(0);
    const at = bytes.indexOf(middle);
    if (at < 0) continue;
    bytes[at]! ^= 1;
    await writeFile(file, bytes);
    changed += 1;
  }
  expect(changed).toBeGreaterThan(0);
  const opened = await openSmallWithTree(new LevelDisk(image));
  const { kind } = await new Promise<{ kind: string }>((resolve) =>
    opened.store.read(mutation({ key: 'large', ms: 1 }), resolve),
  );
  expect(kind).toBe('corrupt');
  await closed(opened);
});

it('a killed or closed store with intact tables opens without a rebuild', async () => {
  for (const ended of ['killed', 'closed']) {
    const opened = await openSmallWithTree(new LevelDisk(join(path, `logged-${ended}`)));
    expect(opened.store.engine.logFigures()).toMatchObject({ rebuilt: undefined });
    await closed(opened);
  }
});
