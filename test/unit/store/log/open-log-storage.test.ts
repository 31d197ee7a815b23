import { assert, beforeEach, expect, it, vi } from 'vitest';
import type { Disk, Storage } from '../../../../src/env/storage.js';
import { LatencyMeter } from '../../../../src/measures/latency-meter.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { LOG_FOLDER } from '../../../../src/store/format.js';
import { HashTree } from '../../../../src/store/hash-tree/hash-tree.js';
import { NOTHING_REPLACED } from '../../../../src/store/log/frame.js';
import { LogDisk } from '../../../../src/store/log/log-disk.js';
import { LOG_LIMITS } from '../../../../src/store/log/log-limits.js';
import { CHECKPOINT_KEY } from '../../../../src/store/log/own-keys.js';
import { RecordLog } from '../../../../src/store/log/record-log.js';
import { openShard } from '../../../../src/store/loss/open-shard.js';
import { Store } from '../../../../src/store/store.js';
import {
  changeInLog,
  contentOf,
  INDEX_OPTIONS,
  openLog,
  put,
  SMALL_LOG,
} from '../../../support/store/log-harness.js';
import { StoreUnderTest, turn } from '../../../support/store/store-harness.js';

const NEVER = new AbortController().signal;
const NO_CHECKPOINTS = { ...SMALL_LOG, checkpoint: LOG_LIMITS.checkpoint };
let disk: MemoryDisk;

beforeEach(() => {
  disk = new MemoryDisk();
});

/** Opens the index early, so that a test can spy on the one that the next `openLog` uses. */
async function nextIndex(): Promise<Storage> {
  const index = await disk.openStorage('index', INDEX_OPTIONS);
  vi.spyOn(disk, 'openStorage').mockResolvedValueOnce(index);
  return index;
}

/** Builds a node's environment, with a record log on `raw`. */
function envOn(raw: Disk, { clock, log, metrics, unlikely } = new StoreUnderTest()) {
  const base = {
    clock,
    metrics,
    buggify: unlikely.buggify,
    log: log.logger('store'),
    random: new SeededRandom(1),
  };
  return { ...base, disk: raw, records: new LogDisk({ ...base, disk: raw }) };
}

it('a segment outlives two checkpoints, so the last one can be lost', async () => {
  const write = vi.spyOn(await nextIndex(), 'write');
  const storage = await openLog(disk, { isStarted: false, limits: NO_CHECKPOINTS });
  for (let i = 0; i < 5; i++) await put(storage, 'dkey', i);
  storage.start();
  await storage.reclaim(NEVER);
  expect(storage.logFigures().freedSegments).toBeGreaterThan(0);
  disk.crash('kept');
  const previous = write.mock.calls
    .flatMap(([operations]) => operations)
    .filter(({ key }) => key === CHECKPOINT_KEY)
    .at(-2);
  assert(previous?.type === 'put');
  disk.damageRaw('index', CHECKPOINT_KEY, () => previous.value);
  expect(await contentOf(await openLog(disk))).toEqual(new Map([['dkey', 4]]));
});

it('only one checkpoint waits behind a slow one', async () => {
  const index = await nextIndex();
  const storage = await openLog(disk, { isStarted: false });
  const slow = Promise.withResolvers<void>();
  const flush = vi.spyOn(index, 'flush').mockReturnValueOnce(slow.promise);
  for (let i = 0; i < 30; i++) await put(storage, 'dkey', i);
  slow.resolve();
  await turn();
  expect(flush).toHaveBeenCalledTimes(2);
});

it('a rebuild keeps a segment whose drop is in a torn frame', async () => {
  const storage = await openLog(disk, { isStarted: false, limits: NO_CHECKPOINTS });
  for (let i = 0; i < 5; i++) await put(storage, `dkey${i}`, i);
  const content = await contentOf(storage);
  // The collector's drop shares a frame with a client's write, whose value misses the disk.
  const append = vi.spyOn(RecordLog.prototype, 'append');
  append.mockImplementationOnce(function (this: RecordLog, operations, placed) {
    return this.append([...operations, { kind: 'drop', segment: 1 }], (one, place) =>
      one.kind === 'drop' ? NOTHING_REPLACED : placed(one, place),
    );
  });
  await put(storage, 'dtorn', 1);
  changeInLog(disk, 'dtorn');
  disk.crash('kept');
  disk.loseFolder('index');
  expect(await contentOf(await openLog(disk))).toEqual(content);
});

it('--accept-loss opens a store with a damaged checkpoint and keeps its records', async () => {
  const storage = await openLog(disk);
  await put(storage, 'dkey', 1);
  await storage.close();
  disk.damageRaw('index', CHECKPOINT_KEY, (value) => value.subarray(1));
  await expect(openLog(disk)).rejects.toThrow('log position stored in the index is damaged');
  expect(await contentOf(await openLog(disk, { acceptsLoss: true }))).toEqual(
    new Map([['dkey', 1]]),
  );
});

it('--accept-loss removes lost values from the index, wherever it was interrupted', async () => {
  const open = (raw: Disk) =>
    openShard({
      env: envOn(raw),
      options: INDEX_OPTIONS,
      acceptLoss: () => undefined,
    });
  const { storage } = await open(disk);
  await put(storage, 'dkept', 1);
  await put(storage, 'dlost', 1);
  await storage.flush();
  disk.crash('kept');
  const files = disk.logFiles(LOG_FOLDER);
  const { name, bytes } = files.list()[0]!;
  files.apply({ kind: 'cut', name, bytes: bytes - 100 }, true);

  for (let crashAt = 1, isDone = false; !isDone; crashAt++) {
    const copy = disk.copy();
    const reached = Promise.withResolvers<boolean>();
    let steps = 0;
    const session = copy.session((step) => {
      if (step === 'read' || ++steps < crashAt) return undefined;
      reached.resolve(false);
      return Promise.withResolvers<void>().promise;
    });
    isDone = await Promise.race([reached.promise, open(session).then(() => true)]);
    copy.crash('kept');
    const again = (await open(copy)).storage;
    const content = await contentOf(again);
    expect([content.get('dkept'), content.has('dlost')], `step ${crashAt}`).toEqual([1, false]);
  }
});

it('a verification finds no mismatch when the collector frees a value in its snapshot', async () => {
  const under = new StoreUnderTest();
  const env = envOn(disk, under);
  const opened = Promise.withResolvers<readonly [Storage, HashTree]>();
  under.store = await Store.open({
    env: { ...env, meter: new LatencyMeter(env.clock) },
    readiness: { fail: (error) => void under.failures.push(error) },
    derivations: async (storage, last) => {
      const tree = await HashTree.open({ env, storage }, last);
      opened.resolve([storage, tree]);
      return [tree];
    },
  });
  const [storage, tree] = await opened.promise;
  tree.start(under.store);
  const value = new Uint8Array(2 * LOG_LIMITS.moveBytes);
  await under.apply({ ms: 1, value });
  await under.scheduler.until(() => tree.isComplete(), 60_000);

  async function* afterCollection<T>(snapshot: AsyncIterable<T>): AsyncGenerator<T> {
    await under.apply({ ms: 2, value });
    await under.store.engine.logUpkeep().reclaim(NEVER);
    yield* snapshot;
  }
  const iterate = storage.iterate.bind(storage);
  // Only the scan of a page has no limit.
  vi.spyOn(storage, 'iterate').mockImplementation((range) =>
    range.limit === undefined ? afterCollection(iterate(range)) : iterate(range),
  );
  const verdict = await under.scheduler.settle(tree.verify(), 60_000);
  expect(under.store.engine.logFigures().freedSegments).toBe(1);
  expect(verdict).toMatchObject({ pages: 1, differingCount: 0, unreadable: 0, unknown: 0 });
});
