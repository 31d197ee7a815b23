import { beforeEach, describe, expect, it } from 'vitest';
import { HINT_KEYS } from '../../../../src/core/hints/hint.js';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import type { LogFigures } from '../../../../src/core/views/log-views.js';
import type { StorageJobKind, TokenSpan } from '../../../../src/core/views/storage-views.js';
import { pause } from '../../../../src/env/pause.js';
import type { KeyRange, LogUpkeep } from '../../../../src/env/storage.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { compareBytes, concatBytes } from '../../../../src/stdx/bytes.js';
import { dataBound } from '../../../../src/store/data-range.js';
import { expiryKey, tombstoneKey } from '../../../../src/store/indexes/index-keys.js';
import { isRecordKey } from '../../../../src/store/log/record-keys.js';
import { planCompaction, compact } from '../../../../src/store/upkeep/compaction.js';
import { StorageJob } from '../../../../src/store/upkeep/storage-job.js';
import { StorageJobs } from '../../../../src/store/upkeep/storage-jobs.js';
import { verify } from '../../../../src/store/upkeep/verification.js';
import { lowestBudget } from '../../../support/cluster/fixed-budget.js';
import { coordinates, dataKeyOf } from '../../../support/store/store-harness.js';
import { TreeUnderTest } from '../../../support/store/tree-harness.js';

const MIB = 1024 * 1024;
/** The size that the engine reports for every range. */
const CELL_BYTES = 20 * MIB;

let under: TreeUnderTest;
let jobs: StorageJobs;
let tasks: TaskGroup;
let compacted: Pick<KeyRange, 'gte' | 'lt'>[];
let messages: string[];
/** Bytes that the engine has in memory and in tables. */
let memoryBytes: number;
let tableBytes: number;
let flushes: number;
let hasClients: boolean;

beforeEach(async () => {
  under = await TreeUnderTest.open();
  [compacted, messages, hasClients] = [[], [], false];
  [memoryBytes, tableBytes, flushes] = [23 * MIB, 4 * MIB, 0];
  const { clock, metrics } = under;
  const { engine } = under.store;
  tasks = new TaskGroup(clock);
  jobs = new StorageJobs({
    tasks,
    env: { clock, metrics, background: lowestBudget(clock, () => hasClients) },
    node: 'n1',
    engine: {
      approximateSize: async () => CELL_BYTES,
      figures: async () => ({
        levels: [{ level: 1, files: 1, bytes: tableBytes, readBytes: 0, writtenBytes: 0 }],
        memoryBytes,
      }),
      logFigures: () => ({ ...engine.logFigures(), bytes: 0, neededBytes: 0 }),
      logUpkeep: () => engine.logUpkeep(),
      flush: async () => {
        [memoryBytes, tableBytes] = [0, tableBytes + memoryBytes];
        flushes += 1;
      },
      compact: async (range) => {
        compacted.push(range);
        await new Promise<void>((resolve) => clock.after(1_000, resolve));
      },
    },
    hashTree: {
      verify: async (range) => await under.hashTree.verify(range),
      recompute: (pages) => {
        under.hashTree.recompute(pages);
      },
    },
    events: { emit: ({ message }) => messages.push(message) },
    namespaces: () => [1],
  });
});

const start = (kind: StorageJobKind, range?: TokenSpan) =>
  jobs.handle({ kind, action: 'start', range });
const status = (kind: StorageJobKind) => jobs.handle({ kind, action: 'status', range: undefined });
const stop = (kind: StorageJobKind) => jobs.handle({ kind, action: 'stop', range: undefined });

describe('a compaction', () => {
  it('covers all keys in parts, rests beside clients and reports progress', async () => {
    hasClients = true;
    expect(status('compact')).toMatchObject({ state: 'none' });
    start('compact');
    await under.scheduler.advance(10_000);
    const { state, doneParts, parts, doneBytes, totalBytes } = status('compact');
    expect(state).toBe('running');
    expect(doneParts).toBe(3);
    expect(doneBytes / totalBytes).toBeCloseTo(doneParts / parts, 1);
    hasClients = false;
    await under.scheduler.advance(300_000);
    expect(status('compact')).toMatchObject({ state: 'done', doneParts: parts });
    expect(compacted[0]?.gte).toEqual(Uint8Array.of(0));
    expect(compacted.at(-1)?.lt).toEqual(Uint8Array.of(0xff));
    for (const [i, { gte }] of compacted.slice(1).entries()) expect(gte).toEqual(compacted[i]?.lt);
    expect(messages).toEqual([
      'a compaction of the store has started',
      'a compaction of the store is done',
    ]);
  });

  it('does not count flushed memtable data as growth', async () => {
    start('compact');
    await under.scheduler.advance(300_000);
    const sizes = { beforeBytes: 27 * MIB, afterBytes: 27 * MIB };
    expect(status('compact')).toMatchObject({ state: 'done', ...sizes });
  });

  it('counts no more bytes than the store has', async () => {
    start('compact');
    await under.scheduler.advance(300_000);
    const { totalBytes, doneBytes, beforeBytes } = status('compact');
    expect(doneBytes).toBe(totalBytes);
    expect(totalBytes / beforeBytes).toBeCloseTo(1);
  });

  it('counts as stopped also during its last part', async () => {
    start('compact');
    const left = (): number => status('compact').parts - compacted.length;
    do await under.scheduler.advance(500);
    while (left() > 0);
    stop('compact');
    await under.scheduler.advance(2_000);
    expect(status('compact').state).toBe('stopped');
  });

  it('is not started again while it runs', async () => {
    start('compact');
    await under.scheduler.advance(3_000);
    const again = start('compact');
    expect(again.doneParts).toBeGreaterThan(0);
    expect(messages).toHaveLength(1);
  });

  it('stops between parts, and can be restarted', async () => {
    start('compact');
    await under.scheduler.advance(2_500);
    expect(stop('compact').state).toBe('running');
    await under.scheduler.advance(1_000);
    const stopped = status('compact');
    expect(stopped).toMatchObject({ state: 'stopped', doneParts: 3 });
    await under.scheduler.advance(60_000);
    expect(compacted).toHaveLength(3);
    expect(start('compact')).toMatchObject({ state: 'running', doneParts: 0 });
  });

  it('stops with the node', async () => {
    start('compact');
    await under.scheduler.advance(1_500);
    await under.scheduler.settle(tasks.stop(), 5_000);
    expect(status('compact').state).toBe('stopped');
  });

  it.each<[string, (dataKey: Uint8Array, i: number) => Uint8Array]>([
    ['the expiry index', (dataKey, i) => expiryKey({ dataKey, expiresAtMs: 1.8e12 + i * 1_000 })],
    ['keys that expire at once', (dataKey) => expiryKey({ dataKey, expiresAtMs: 1.8e12 })],
    ['the tombstone index', (dataKey) => tombstoneKey(dataKey)],
    ['hints', (dataKey) => concatBytes(HINT_KEYS.gte, dataKey)],
    ['a dropped namespace', (dataKey) => dataKey],
  ])('splits %s into parts that end soon', async (_, keyOf) => {
    const keys = Array.from({ length: 400 }, (__, i) => keyOf(dataKeyOf(`k${i}`), i));
    const bytesIn = ({ gte, lt }: KeyRange): number =>
      keys.filter((key) => compareBytes(gte, key) <= 0 && compareBytes(key, lt) < 0).length *
      8 *
      MIB;
    const engine = { approximateSize: async (range: KeyRange) => bytesIn(range) };
    const parts = await planCompaction(engine, { namespaces: [7], range: undefined });
    expect(Math.max(...parts.map(bytesIn))).toBeLessThan(2 * STORE_LIMITS.compactPartBytes);
    expect(parts.reduce((sum, part) => sum + bytesIn(part), 0)).toBe(keys.length * 8 * MIB);
    for (const [i, { gte }] of parts.slice(1).entries()) expect(gte).toEqual(parts[i]?.lt);
  });

  it('does not split records for the size of their values, which it does not rewrite', async () => {
    const approximateSize = async ({ gte }: KeyRange): Promise<number> =>
      isRecordKey(gte) ? 10 * STORE_LIMITS.compactPartBytes : 0;
    const scope = { namespaces: [1], range: { start: 0, end: 4096 } };
    const [first] = await planCompaction({ approximateSize }, scope, 10);
    expect(first?.lt).toEqual(dataBound(1, 4096));
  });

  it('joins small cells until their tables fill a part, however large their values are', async () => {
    const approximateSize = async ({ gte }: KeyRange): Promise<number> =>
      isRecordKey(gte) ? STORE_LIMITS.compactPartBytes : 0;
    const scope = { namespaces: [1], range: { start: 0, end: 0 } };
    const parts = await planCompaction({ approximateSize }, scope, 64);
    expect(parts.filter(({ gte }) => isRecordKey(gte))).toHaveLength(256 / 64);
  });

  it.each([
    { start: 0x10000000, end: 0x30000000 },
    { start: 0xf0000000, end: 0x10000000 },
    { start: 0xf0000000, end: 0 },
  ])('of a range covers exactly the records of its tokens: %o', async (range) => {
    const engine = { approximateSize: async () => CELL_BYTES };
    const parts = await planCompaction(engine, { namespaces: [1], range });
    for (let i = 0; i < 2_000; i++) {
      const dataKey = dataKeyOf(`k${i}`);
      const token = new DataView(dataKey.buffer).getUint32(5);
      const { start: from, end } = range;
      const wanted = from < end ? token >= from && token < end : token >= from || token < end;
      const held = parts.filter(
        ({ gte, lt }) => compareBytes(gte, dataKey) <= 0 && compareBytes(dataKey, lt) < 0,
      );
      expect(held).toHaveLength(wanted ? 1 : 0);
    }
  });
});

describe('a flush', () => {
  it('writes the memtable to tables without compacting', async () => {
    start('flush');
    await under.scheduler.advance(2_000);
    expect(status('flush')).toMatchObject({ state: 'done', parts: 1, doneParts: 1 });
    expect([flushes, compacted]).toEqual([1, []]);
    expect(status('flush')).toMatchObject({ beforeBytes: 4 * MIB, afterBytes: 27 * MIB });
  });
});

describe('a verification', () => {
  beforeEach(async () => {
    for (let i = 0; i < 300; i++) await under.apply({ key: `k${i}`, ms: 1 });
    await under.complete();
  });

  async function ended(): Promise<ReturnType<typeof status>> {
    await under.scheduler.until(() => status('verify').state !== 'running', 600_000);
    return status('verify');
  }

  it('finds nothing when the hash tree is correct', async () => {
    start('verify');
    const { state, verdict, parts, doneParts } = await ended();
    expect([state, doneParts]).toEqual(['done', parts]);
    expect(verdict).toMatchObject({ differing: 0, unreadable: 0, unknown: 0 });
    expect(verdict?.pages).toBeGreaterThan(100);
  });

  it('finds a mismatched slot and has it recomputed, if no rebuild is possible', async () => {
    await under.ruleOutRebuild();
    const dataKey = dataKeyOf('k7');
    under.disk.damage('shard-0', dataKey, () => undefined);
    start('verify');
    expect((await ended()).verdict).toMatchObject({
      differing: 1,
      slots: [new DataView(dataKey.buffer).getUint32(5) >>> 12],
    });
    expect(messages.at(-1)).toContain('hashes do not match the records in 1 slot');
    expect(under.metrics.value('kv_store_verify_differing_slots_total')).toBe(1);
    await under.complete();
    start('verify');
    expect((await ended()).verdict).toMatchObject({ differing: 0, unknown: 0 });
  });

  it('recomputes all mismatched slots in a part, even more than it lists', async () => {
    await under.ruleOutRebuild();
    // Keys in the first of the 128 parts.
    const names = Array.from({ length: 20_000 }, (_, i) => `n${i}`);
    const keys = names.filter((key) => coordinates(key).token < 2 ** 25);
    await Promise.all(keys.map((key) => under.apply({ key, ms: 1 })));
    for (const key of keys) under.disk.damage('shard-0', dataKeyOf(key), () => undefined);
    start('verify');
    expect((await ended()).verdict?.differing).toBeGreaterThan(100);
    await under.complete();
    start('verify');
    expect((await ended()).verdict).toMatchObject({ differing: 0, unknown: 0 });
  });

  it('of a range checks only that range', async () => {
    const dataKey = dataKeyOf('k7');
    const token = new DataView(dataKey.buffer).getUint32(5);
    under.disk.damage('shard-0', dataKey, () => undefined);
    const next = (token + 0x100000) >>> 0;
    start('verify', { start: next & ~0xfff, end: (next + 0x40000000) & ~0xfff });
    expect((await ended()).verdict).toMatchObject({ differing: 0 });
    start('verify', { start: token - 0x1000, end: token + 0x1000 });
    expect((await ended()).verdict).toMatchObject({ differing: 1 });
  });

  it("of another range is rejected while one runs, without renewing the running job's lease", async () => {
    under.gate.shut('read');
    const range = { start: 0, end: 0x1000 };
    start('verify', range);
    expect(start('verify', { ...range })).toMatchObject({ state: 'running', range });
    await under.scheduler.advance(STORE_LIMITS.verifyLeaseMs - 1);
    expect(() => start('verify')).toThrow(
      expect.objectContaining({
        code: 'KV_NOT_READY',
        message: expect.stringMatching(
          /^a verification of 0x00000000\.\.0x00001000 is running on n1: retry when it finishes/,
        ) as string,
      }),
    );
    await under.scheduler.advance(2);
    await under.gate.open();
    await ended();
    expect(start('verify')).toMatchObject({ state: 'running', range: undefined });
  });

  it('stops when no client polls it', async () => {
    under.gate.shut('read');
    start('verify');
    await under.scheduler.advance(STORE_LIMITS.verifyLeaseMs + 1);
    await under.gate.open();
    await under.scheduler.advance(60_000);
    expect(status('verify')).toMatchObject({ state: 'failed' });
    expect(status('verify').reason).toContain('no client is waiting');
  });
});

describe('the progress of a job', () => {
  const jobOf = (work: ConstructorParameters<typeof StorageJob>[2]): StorageJob =>
    new StorageJob({ node: 'n1', kind: 'compact', range: undefined }, under.clock, work);
  const scope = { namespaces: [1, 2], range: undefined };

  it('follows the garbage that a compaction frees in the log', async () => {
    const log = { bytes: 100, neededBytes: 20, freedBytes: 0, movedBytes: 0 };
    const reclaim = async (): Promise<void> => {
      Object.assign(log, { freedBytes: 50, movedBytes: 10 });
      await pause(under.clock, 2_000, job.signal);
    };
    const convert: LogUpkeep['convert'] = async (_signal, onShare) => onShare(1);
    const engine = {
      ...{ flush: async () => undefined, compact: async () => undefined },
      approximateSize: async () => 0,
      figures: async () => ({ levels: [], memoryBytes: 0 }),
      logFigures: () => ({ ...log }) as LogFigures,
      logUpkeep: () =>
        ({ reclaim, convert, room: () => ({ freeBytes: Infinity }) }) as unknown as LogUpkeep,
    };
    const job = jobOf((progress) => compact({ engine, clock: under.clock }, scope, progress));
    await under.scheduler.advance(1_000);
    expect(job.view()).toMatchObject({ doneBytes: 40, totalBytes: 80 });
  });

  it('weighs the namespaces of a verification by their values', async () => {
    const parts = {
      engine: { approximateSize: async () => 0, logUpkeep: () => under.store.engine.logUpkeep() },
      counts: { of: (id: number) => ({ keys: 1, bytes: id === 1 ? 99 * MIB : MIB }) },
      hashTree: under.hashTree,
      checkpoint: () => {
        if (job.view().doneParts === job.view().parts / 2) job.stop();
      },
    };
    const job: StorageJob = jobOf((progress) => verify(parts, scope, progress));
    await under.scheduler.settle(job.ended, 600_000);
    expect(job.view().doneBytes / job.view().totalBytes).toBeCloseTo(0.99);
  });
});
