import { beforeEach, expect, it } from 'vitest';
import { HINT_KEYS } from '../../../src/core/hints/hint.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { compareBytes } from '../../../src/stdx/bytes.js';
import { checkCopy, keyAfter } from '../../../src/store/background-store.js';
import type { ApplyOutcome } from '../../../src/store/mutation.js';
import type { RecordChange } from '../../../src/store/record-change.js';
import {
  copyOf,
  dataKeyOf,
  memoryRecords,
  mutation,
  StoreUnderTest,
  turn,
} from '../../support/store/store-harness.js';

/** Names in the order of their data keys. */
const NAMES = Array.from({ length: 400 }, (_, i) => `k${i}`).sort((a, b) =>
  compareBytes(dataKeyOf(a), dataKeyOf(b)),
);
const LARGE = 'v'.repeat(1_000);

let under: StoreUnderTest;
let lookups: number;
let changes: RecordChange[];
/** Delays the iterations of the index that begin while it is set, after their snapshot. */
let slowSearch: Promise<void> | undefined;

async function open(): Promise<StoreUnderTest> {
  const opened = new StoreUnderTest();
  opened.records = (env) => {
    const records = memoryRecords(env);
    return {
      salvage: () => records.salvage(),
      open: async (options) => {
        const storage = await records.open({ ...options, compressedNamespaces: () => compressed });
        const [getHead, iterateHeads] = [
          storage.getHead.bind(storage),
          storage.iterateHeads.bind(storage),
        ];
        storage.getHead = (key, forWrite) => ((lookups += 1), getHead(key, forWrite));
        storage.iterateHeads = (range) => after(slowSearch, iterateHeads(range));
        return storage;
      },
    };
  };
  opened.derivations.push({ derive: (batch) => (changes.push(...batch), []) });
  await opened.reopen();
  return opened;
}

async function* after<T>(wait: Promise<void> | undefined, items: AsyncIterable<T>) {
  await wait;
  yield* items;
}

const compressed = new Set<number>();

function applyRun(names: readonly string[], value = 'run'): Promise<readonly ApplyOutcome[]> {
  const copies = names.map((key) => ({
    dataKey: dataKeyOf(key),
    record: mutation({ key, ms: 5, value }).record,
  }));
  return under.store.applyRun(copies.map(checkCopy), {});
}

beforeEach(async () => {
  [changes, slowSearch] = [[], undefined];
  compressed.clear();
  under = await open();
  lookups = 0;
});

it('a sorted run looks up only the keys that the store has, and keeps newer records', async () => {
  await under.apply({ key: NAMES[3]!, ms: 9, tombstone: true });
  await under.apply({ key: NAMES[7]!, ms: 1 });
  [lookups, changes] = [0, []];
  const outcomes = await applyRun(NAMES);
  expect(lookups).toBe(2);
  expect(outcomes.filter(({ kind }) => kind !== 'written')).toEqual([outcomes[3]]);
  expect(changes.filter(({ before }) => before !== undefined)).toMatchObject([
    { dataKey: dataKeyOf(NAMES[7]), before: { version: { ms: 1 } } },
  ]);
  await under.crash();
  expect(await under.read(NAMES[3])).toMatchObject({ record: { tombstone: true } });
  expect(await under.textOf(NAMES[7])).toBe('run');
  expect(await under.textOf(NAMES[399])).toBe('run');
});

it('a tombstone whose key is a Buffer, as a unary repair carries it, deletes that key', async () => {
  await under.apply({ key: 'k', ms: 1 });
  const { record } = mutation({ key: 'k', ms: 5, tombstone: true });
  await under.store.applyRun([checkCopy({ dataKey: Buffer.from(dataKeyOf('k')), record })], {});
  await under.crash();
  expect(await under.read('k')).toMatchObject({ record: { tombstone: true } });
});

it('a run skips a stretch of stored keys, and falls back to lookups among them', async () => {
  await applyRun(NAMES.slice(100, 300));
  lookups = 0;
  await applyRun([...NAMES.slice(0, 100), ...NAMES.slice(300)]);
  expect(lookups).toBe(0);
  changes = [];
  await applyRun(NAMES);
  expect(changes).toEqual([]);
});

it('a run that is out of order or repeats a key is still merged correctly', async () => {
  await under.apply({ key: NAMES[50]!, ms: 9 });
  await applyRun([...NAMES.toReversed(), NAMES[0]!]);
  expect(await under.textOf(NAMES[50])).toBe('v9');
  expect(changes).toHaveLength(NAMES.length);
});

it.each(['before', 'after'])(
  'a live write that is synced during the search wins, if it began %s the run',
  async (when) => {
    const search = Promise.withResolvers<void>();
    slowSearch = search.promise;
    under.gate.shut('sync');
    const early = when === 'before' ? under.apply({ key: NAMES[9]!, ms: 9 }) : undefined;
    await turn();
    const run = applyRun(NAMES);
    const live = early ?? under.apply({ key: NAMES[9]!, ms: 9 });
    await turn();
    await under.gate.open();
    await live;
    search.resolve();
    expect((await run)[9]).toMatchObject({ kind: 'superseded' });
    expect(await under.textOf(NAMES[9])).toBe('v9');
  },
);

it('a page ends at its size, and takes one read for values that lie together', async () => {
  await applyRun(NAMES, LARGE);
  under.gate.steps.length = 0;
  const first = await under.store.readPage({ maxBytes: 100_000, ...DATA_KEYS });
  const reads = under.gate.steps.length;
  expect(first.entries.map(({ value }) => value)).toEqual(
    NAMES.slice(0, 96).map((key) => mutation({ key, ms: 5, value: LARGE }).record),
  );
  expect(new Set(first.entries.map(({ value }) => value.buffer)).size).toBe(1);
  expect(reads).toBeLessThan(5);
  const gte = keyAfter(dataKeyOf(NAMES[95]));
  expect(first.until).toEqual(dataKeyOf(NAMES[95]));
  const one = await under.store.readPage({ gte, lt: DATA_KEYS.lt, maxBytes: 1 });
  expect(one).toMatchObject({ entries: [{ key: one.until }], until: dataKeyOf(NAMES[96]) });
  const rest = await under.store.readPage({ gte, lt: DATA_KEYS.lt, maxBytes: Infinity });
  expect([rest.entries.length, rest.until]).toEqual([304, undefined]);
});

it('compressed values move to another store as they are stored, and are verified', async () => {
  compressed.add(1);
  await applyRun(NAMES, LARGE);
  const whole = { maxBytes: Infinity, asStored: true, ...DATA_KEYS };
  const { entries } = await under.store.readPage(whole);
  const copies = entries.map(({ key, value, savedBytes }) => ({
    dataKey: key,
    record: value,
    savedBytes,
  }));
  expect(copies[0]!.record.length).toBeLessThan(LARGE.length / 4);
  under = await open();
  await under.store.applyRun(copies.map(checkCopy), {});
  expect((await under.store.readPage(whole)).entries).toEqual(entries);
  expect(await under.textOf(NAMES[0])).toBe(LARGE);
  copies[0]!.record[10]! ^= 1;
  expect(() => checkCopy(copies[0]!)).toThrow(expect.objectContaining({ code: 'KV_CORRUPT' }));
});

it('a run that does not fit the queue is refused whole', async () => {
  const value = 'v'.repeat(STORE_LIMITS.writerRunBytes / 300);
  under.gate.shut('sync');
  const runs = [applyRun(NAMES.slice(0, 200), value), applyRun(NAMES.slice(200), value)];
  await turn();
  await under.gate.open();
  const kinds = (await Promise.all(runs)).map((run) => [...new Set(run.map(({ kind }) => kind))]);
  expect(kinds).toEqual([['written'], ['overloaded']]);
});

it.each([
  ['another kind of key', dataKeyOf().with(0, HINT_KEYS.gte[0]!)],
  ['a key without a token', dataKeyOf().slice(0, 5)],
  ['a key too long for the log', dataKeyOf('k'.repeat(70_000))],
])('a record under %s is refused, although its checksum fits', (_, dataKey) => {
  const record = encodeRecord(dataKey, copyOf({ ms: 5 }));
  expect(() => checkCopy({ dataKey, record })).toThrow('checksum');
});
