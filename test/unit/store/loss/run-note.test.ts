import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import type { RecordStorage, TableCheck } from '../../../../src/env/storage.js';
import { StoreDamage } from '../../../../src/env/store-damage.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { LogDisk } from '../../../../src/store/log/log-disk.js';
import { checkBeforeOpen } from '../../../../src/store/loss/check-tables.js';
import { noteRun, readRun } from '../../../../src/store/loss/run-note.js';
import { Scrubber } from '../../../../src/store/scrub/scrubber.js';
import { dataKeyOf, mutation, StoreUnderTest } from '../../../support/store/store-harness.js';

const REASON = /^The file shard-0\/.* has 1 unreadable key$/;
const OPTIONS = { cacheBytes: 1 << 20, writeBufferBytes: 1 << 20, maxFileBytes: 1 << 20 };

describe('a partly unreadable index', () => {
  const key = dataKeyOf('a');
  let under: StoreUnderTest;
  let disk: MemoryDisk;
  let storage: RecordStorage;

  async function open(): Promise<string | undefined> {
    const [random, log] = [new SeededRandom(1), under.log.logger('store')];
    const logDisk = new LogDisk({ disk, clock: under.clock, random, log });
    storage = await logDisk.open(OPTIONS);
    return storage.logFigures().rebuilt;
  }

  beforeEach(async () => {
    under = new StoreUnderTest();
    disk = new MemoryDisk();
    await open();
    const { record } = mutation({ key: 'a', ms: 1 });
    await storage.write([{ type: 'put', key, value: record }], { sync: true });
    disk.failReads(SHARD_FOLDER, key);
  });

  it('is rebuilt after a crash', async () => {
    disk.crash();
    expect(await open()).toMatch(REASON);
    expect(await storage.get(key)).toEqual(mutation({ key: 'a', ms: 1 }).record);
    disk.crash();
    expect(await open()).toBeUndefined();
  });

  it('is rebuilt after a clean stop too', async () => {
    await storage.close();
    expect(await open()).toMatch(REASON);
  });

  it('is rebuilt if the last run recorded damage that a compaction later hid', async () => {
    disk.healReads(SHARD_FOLDER);
    await storage.close();
    await noteRun(disk, { state: 'damaged', detail: 'found earlier' });
    expect(await open()).toBe('found earlier');
  });

  it('is found and counted while the node runs', async () => {
    const { clock, metrics, scheduler, store } = await StoreUnderTest.open();
    const messages: string[] = [];
    const tasks = new TaskGroup(clock);
    const scrubber = new Scrubber({
      tasks,
      env: { clock, metrics, log: under.log.logger('scrub') },
      ...{ store, disk, cycleMs: STORE_LIMITS.scrubCycleMs, sizeBytes: () => 0 },
      ...{ namespaces: () => [1], events: { emit: () => undefined }, heal: () => undefined },
      recordLog: store.engine.logUpkeep(),
      onTableDamage: (detail) => messages.push(detail),
    });
    const value = (): number => metrics.value('kv_store_damaged_tables');
    scrubber.start();
    expect(value()).toBe(0);
    await scheduler.advance(STORE_LIMITS.scrubFirstMs + 1_000);
    expect(messages).toEqual([expect.stringMatching(REASON)]);
    expect(value()).toBe(1);
    await scheduler.settle(tasks.stop(), 1_000);
  });
});

describe('the startup check of a large store', () => {
  const NAMES = ['000003.ldb', '000005.ldb', '000008.ldb', '000013.ldb', '000021.ldb'];
  /** Number of tables checked per startup. */
  const AT_ONCE = 2;
  let disk: MemoryDisk;
  let seen: string[];
  let damaged: string | undefined;

  beforeEach(() => {
    [disk, seen, damaged] = [new MemoryDisk(), [], undefined];
  });

  async function start(bytes = 1): Promise<void> {
    seen = [];
    let nowMs = 0;
    async function* checkTables(_: string, after = ''): AsyncGenerator<TableCheck> {
      const next = NAMES.findIndex((name) => name > after);
      for (const name of [...NAMES.slice(next), ...NAMES.slice(0, next)]) {
        seen.push(name);
        nowMs += STORE_LIMITS.tableCheckAtStartMs / AT_ONCE;
        const isReadable = name !== damaged;
        yield { name, bytes, damage: isReadable ? undefined : 'is damaged', isReadable };
      }
    }
    const { log, clock } = new StoreUnderTest();
    await checkBeforeOpen({
      env: {
        disk: { ...disk.session(() => undefined), checkTables },
        log: log.logger('store'),
        clock: { wallMs: () => nowMs, monotonicMs: () => nowMs, after: clock.after.bind(clock) },
      },
      folder: SHARD_FOLDER,
    });
  }

  it('stops at its time limit and resumes at the next startup, eventually covering all tables', async () => {
    const all: string[] = [];
    for (let i = 0; i < 3; i++) {
      await start();
      expect(seen).toHaveLength(AT_ONCE);
      all.push(...seen);
    }
    expect(all).toEqual([...NAMES, NAMES[0]]);
  });

  it('stops at its limit of bytes, however fast the disk is', async () => {
    await start(STORE_LIMITS.tableCheckAtStartBytes);
    expect(seen).toEqual([NAMES[0]]);
  });

  it('finds the same damage again at the next start', async () => {
    damaged = NAMES[3];
    await start();
    for (let i = 0; i < 2; i++) {
      await expect(start()).rejects.toThrow(StoreDamage);
      expect(seen.at(-1)).toBe(damaged);
    }
  });
});

it('the last-run note round-trips, and a malformed one restarts the check', async () => {
  const disk = new MemoryDisk();
  expect(await readRun(disk)).toEqual({ state: 'checked', detail: '' });
  for (const state of ['checked', 'damaged'] as const)
    for (const detail of ['', 'The file shard-0/000005.ldb is missing']) {
      await noteRun(disk, { state, detail });
      expect(await readRun(disk)).toEqual({ state, detail });
    }
  await disk.replaceFile('run', Uint8Array.of(0, 0, 0));
  expect((await readRun(disk)).state).toBe('checked');
});
