import { describe, expect, it } from 'vitest';
import { NO_RECORDS, xorOf } from '../../../../src/core/hash-tree/leaf-hashes.js';
import { differingRanges, type Span } from '../../../../src/core/hash-tree/spans.js';
import { DATA_KEYS } from '../../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../../src/core/version/record-codec.js';
import { assert } from '../../../../src/stdx/assert.js';
import { compareBytes } from '../../../../src/stdx/bytes.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { itemHash } from '../../../../src/store/hash-tree/item-hash.js';
import * as keys from '../../../../src/store/hash-tree/tree-keys.js';
import { dataKeyOf } from '../../../support/store/store-harness.js';
import { TreeUnderTest } from '../../../support/store/tree-harness.js';

const LIMITS = { slotRecords: 32, spanRecords: 8 };
const SLOT = keys.slotIdOfData(dataKeyOf('{t}'));
const { lt: END } = keys.dataOfSlot(SLOT);
const NAMES = Array.from({ length: 300 }, (_, i) => `{t}${i}`);

async function filled(names = NAMES, limits = LIMITS): Promise<TreeUnderTest> {
  const under = await TreeUnderTest.openWithSpans(limits);
  for (const key of names) {
    await under.apply({ key, ms: 5 });
    if (under.hashTree.isSplitting()) await under.split();
  }
  return under;
}

async function spansOf({ hashTree, scheduler }: TreeUnderTest): Promise<readonly Span[]> {
  return (await scheduler.settle(hashTree.spans.spans(SLOT, 1e9), 60_000))?.slice() ?? [];
}

function storedSpans({ disk }: TreeUnderTest): readonly Uint8Array[] {
  return disk.keys(SHARD_FOLDER, keys.SPANS);
}

/** Checks that the spans are small and match the records, and that getting them reads nothing. */
async function expectReady(under: TreeUnderTest): Promise<void> {
  const { total } = under.hashTree.readLimit;
  const before = total.entries;
  const spans = await spansOf(under);
  expect(total.entries).toBe(before);
  const naive = spans.map(({ start }, i) => {
    const held = under.disk.keys(SHARD_FOLDER, { gte: start, lt: spans[i + 1]?.start ?? END });
    const hashes = held.map((key) => {
      const record = decodeRecord(key, under.disk.valueOf(SHARD_FOLDER, key) ?? new Uint8Array());
      assert(typeof record === 'object', 'all records are readable');
      return itemHash(key, record);
    });
    return { start, records: held.length, hash: hashes.reduce(xorOf, NO_RECORDS) };
  });
  expect(spans).toEqual(naive);
  expect(Math.max(...spans.map(({ records }) => records))).toBeLessThanOrEqual(LIMITS.slotRecords);
  expect(under.failures).toEqual([]);
}

async function restart(under: TreeUnderTest, whileDown = async () => {}): Promise<void> {
  await under.hashTree.stop();
  await under.store.close();
  await whileDown();
  await under.reopen();
}

describe('the spans of a large slot', () => {
  it('exist from the record that makes the slot large', async () => {
    expect(storedSpans(await filled(NAMES.slice(0, LIMITS.slotRecords)))).toEqual([]);
    expect(storedSpans(await filled(NAMES.slice(0, LIMITS.slotRecords + 1)))).not.toEqual([]);
  });

  it.each([1, 2])('stay exact through writes, removals and crashes (seed %i)', async (seed) => {
    const random = new Prng(seed);
    const under = await filled(NAMES.slice(0, 150));
    let ms = 10;
    for (let round = 0; round < 25; round++) {
      const writers = Array.from({ length: 4 }, async () => {
        for (let i = 0; i < 10; i++) {
          const key = `{t}${random.int(round % 2 === 0 ? 400 : 40 * round)}`;
          if (random.int(3) === 0) await under.swap('any', undefined, key);
          else await under.apply({ key, ms: ms++, tombstone: random.int(5) === 0 });
        }
      });
      const splitting = spansOf(under).then(() => under.scheduler.advance(2));
      await Promise.all([splitting, ...writers]);
      if (random.int(3) === 0) {
        await under.hashTree.stop();
        await under.crash();
      } else await under.split();
      await expectReady(under);
    }
  });

  it('include the writes that arrive at each step of a split', async () => {
    const under = await filled(NAMES, { slotRecords: 1_000, spanRecords: 1_000 });
    under.spanLimits = LIMITS;
    await restart(under);
    under.gate.shut('read');
    const progress = { isSplit: false };
    const split = under.hashTree.spans.spans(SLOT, 1e9).finally(() => (progress.isSplit = true));
    const writes: Promise<unknown>[] = [];
    for (let i = 0; i < 2_000 && !progress.isSplit; i++) {
      writes.push(under.apply({ key: `{t}${(i * 37) % 330}`, ms: 10 + i }));
      await under.gate.release();
      await under.gate.release();
    }
    await under.gate.open();
    await Promise.all([split, ...writes]);
    await expectReady(under);
  });

  it('disappear with the records', async () => {
    const under = await filled();
    for (const key of NAMES) await under.swap('any', undefined, key);
    expect(storedSpans(under)).toEqual([]);
    expect(under.metrics.value('kv_store_grid_spans')).toBe(0);
  });

  it('are built in the background for records that predate them, and only once', async () => {
    const others = Array.from({ length: 200 }, (_, i) => `other${i}`);
    const under = await filled([...NAMES, ...others], { slotRecords: 1_000, spanRecords: 1_000 });
    under.spanLimits = LIMITS;
    await restart(under, async () =>
      under.disk.damage(SHARD_FOLDER, keys.SEARCH_KEY, () => undefined),
    );
    await under.split();
    await expectReady(under);
    await restart(under);
    await under.split();
    expect(under.hashTree.readLimit.total.entries).toBe(0);
  });

  it.each([
    ['stale, as after a release without spans has run', (old: Uint8Array) => old],
    ['damaged', (old: Uint8Array) => old.map((byte) => byte ^ 1)],
    ['missing', () => undefined],
  ])('are built again if one is %s', async (_, replacement) => {
    const under = await filled();
    const key = storedSpans(under)[0]!;
    const old = under.disk.valueOf(SHARD_FOLDER, key);
    assert(old !== undefined, 'the key was just listed');
    await under.apply({ key: NAMES[0]!, ms: 6 });
    await restart(under, async () => under.disk.damage(SHARD_FOLDER, key, () => replacement(old)));
    await under.split();
    await expectReady(under);
  });

  it('are built again after an unreadable record is replaced', async () => {
    const under = await filled();
    under.disk.damage(SHARD_FOLDER, dataKeyOf(NAMES[7]), (value) => value.fill(0, 4));
    await under.apply({ key: NAMES[7]!, ms: 5, repair: true });
    await under.complete();
    await under.split();
    await expectReady(under);
  });

  it('are not built from an index that hides a record', async () => {
    const under = await filled(NAMES, { slotRecords: 1_000, spanRecords: 1_000 });
    under.spanLimits = LIMITS;
    await restart(under);
    under.disk.damage(SHARD_FOLDER, dataKeyOf(NAMES[7]), () => undefined);
    await spansOf(under);
    expect(under.failures.map(({ message }) => message).join()).toContain('hides records');
    expect(storedSpans(under)).toEqual([]);
  });
});

it.each([
  ['numbers', (i: number) => `${i}`],
  ['times', (i: number) => `2026-01-01T${String(i * 997).padStart(9, '0')}`],
  ['scattered', (i: number) => (Math.imul(i, 0x9e3779b1) >>> 0).toString(36)],
  ['a long prefix', (i: number) => `${'p'.repeat(1_500)}${i}`],
  ['paths', (i: number) => i.toString(3).replaceAll(/./g, '/dir$&')],
])('replicas share most cuts, whatever their history, for keys that are %s', async (_, nameOf) => {
  const names = Array.from({ length: 400 }, (__, i) => `{t}${nameOf(i)}`);
  const gone = Array.from({ length: 200 }, (__, i) => `{t}${nameOf(400 + i)}`);
  const mixed = names.map((__, i) => names[(i * 173) % names.length]!);
  const replicas = [
    await filled(names),
    await filled(names.toReversed()),
    await filled([...gone, ...mixed]),
  ];
  for (const key of gone) await replicas[2]!.swap('any', undefined, key);
  const [first = [], ...rest] = await Promise.all(replicas.map(spansOf));
  expect(differingRanges([first, ...rest], END)).toEqual([]);
  // Make every span of one replica differ, to see all ranges between shared cuts.
  const changed = first.map((span, i) => ({ ...span, hash: { hi: i + 1, lo: i * i } }));
  const held = replicas[0]!.disk.keys(SHARD_FOLDER, DATA_KEYS);
  const sizes = differingRanges([changed, ...rest], END).map(
    ({ gte, lt }) =>
      held.filter((key) => compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0).length,
  );
  expect(sizes.reduce((sum, size) => sum + size)).toBe(names.length);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(4 * LIMITS.spanRecords);
});
