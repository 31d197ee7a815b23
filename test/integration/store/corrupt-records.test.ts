import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { TaskGroup } from '../../../src/env/task-group.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { Scrubber } from '../../../src/store/scrub/scrubber.js';
import { openFormatOne, openSmallWithTree, storeEnv } from '../../support/store/store-env.js';
import { mutation } from '../../support/store/store-harness.js';

const RECORDS = 400;

let path: string;
let disk: LevelDisk;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-rot-'));
  disk = new LevelDisk(path);
});
afterEach(async () => {
  await rm(path, { recursive: true, force: true });
});

/**
 * Returns an incompressible value. LevelDB stores such blocks verbatim and does not verify their
 * checksums.
 */
function valueOf(i: number): Uint8Array {
  const prng = Prng.named(`rot ${i}`);
  return Uint8Array.from({ length: 3_000 }, () => prng.int(256));
}

async function flipBytes(): Promise<void> {
  const folder = join(path, SHARD_FOLDER);
  const tables = (await readdir(folder)).filter((name) => name.endsWith('.ldb'));
  for (const name of tables) {
    const bytes = await readFile(join(folder, name));
    // Avoid the table's index at the end of the file. Each flip hits the middle of a value.
    for (let at = 50_000; at < bytes.length - 100_000; at += 97_000) bytes[at]! ^= 0x20;
    await writeFile(join(folder, name), bytes);
  }
}

it('the scrub finds corrupt records in a format 1 table, and repairing them restores the store', async () => {
  const first = await openFormatOne(disk);
  for (let i = 0; i < RECORDS; i += 50)
    await Promise.all(
      Array.from(
        { length: 50 },
        (_, k) =>
          new Promise((resolve) =>
            first.store.apply(
              mutation({ key: `k${i + k}`, ms: 5, value: valueOf(i + k) }),
              resolve,
            ),
          ),
      ),
    );
  await first.store.engine.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) });
  await first.hashTree.stop();
  await first.store.close();
  await flipBytes();

  const { store, hashTree } = await openSmallWithTree(disk);
  const healed = new Set<string>();
  const tasks = new TaskGroup(storeEnv(disk).clock);
  const scrubber = new Scrubber({
    tasks,
    env: storeEnv(disk),
    store,
    events: { emit: () => undefined },
    cycleMs: 200,
    recordLog: store.engine.logUpkeep(),
    sizeBytes: () => store.diskBytes(),
    namespaces: () => [1],
    heal: ({ key }) => {
      const name = utf8Decode(key);
      healed.add(name);
      const value = valueOf(Number(name.slice(1)));
      store.apply(mutation({ key: name, ms: 5, value, repair: true }), () => undefined);
    },
  });
  scrubber.start();
  await expect.poll(() => scrubber.view().endedRecords, { timeout: 30_000 }).toBe(RECORDS);
  expect(healed.size).toBeGreaterThan(3);
  expect(scrubber.view()).toMatchObject({ rotten: healed.size, unreadable: 0 });
  await tasks.stop();
  for (let i = 0; i < RECORDS; i++) {
    const { kind } = await new Promise<{ kind: string }>((resolve) =>
      store.read(mutation({ key: `k${i}`, ms: 1 }), resolve),
    );
    expect(kind).toBe('found');
  }
  await hashTree.stop();
  await store.close();
});
