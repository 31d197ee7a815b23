import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { ThreeReplicas } from '../../../support/repair/three-replicas.js';

const ALL = [0, 1, 2];
const LIMITS = { slotRecords: 64, spanRecords: 16 };
const RECORDS = 600;

let replicas: ThreeReplicas;

function readSoFar(): readonly number[] {
  return replicas.stores.map(({ hashTree }) => hashTree.readLimit.total.entries);
}

function expectEqual(): readonly string[] {
  const [first = ''] = replicas.contents();
  expect(replicas.contents()).toEqual([first, first, first]);
  return first.split(' ');
}

describe.each([
  ['many tokens', (i: number) => `@${(i * 2_477) % 4_096}:${i}`],
  ['one hash tag', (i: number) => `{tag}${i}`],
])('a large slot with %s', (_, keyAt) => {
  async function fill(holdersOf: (i: number) => readonly number[] = () => ALL): Promise<void> {
    for (let i = 0; i < RECORDS; i++) await replicas.put(keyAt(i), { ms: 5 }, holdersOf(i));
    for (const store of replicas.stores) await store.split();
  }

  beforeEach(async () => {
    replicas = await ThreeReplicas.openWithSpans(LIMITS);
  });

  it('is read only where a write, a new key and a delete were missed', async () => {
    await fill();
    await replicas.put(keyAt(3), { ms: 6 }, [0, 1]);
    await replicas.put(keyAt(RECORDS), { ms: 6 }, [2]);
    await replicas.putTombstone(keyAt(420), 6, [1]);
    const before = readSoFar();
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: 5 });
    expectEqual();
    for (const [i, read] of readSoFar().entries())
      expect(read - before[i]!).toBeLessThan(4 * LIMITS.spanRecords);
  });

  it('drops a record whose tombstone was purged, and no other', async () => {
    await fill((i) => (i === 77 ? [2] : ALL));
    await replicas.raiseWatermark(10, [0, 1]);
    expect(await replicas.repair()).toMatchObject({ sent: 0, dropped: 1 });
    expect(expectEqual()).toHaveLength(RECORDS - 1);
  });

  it('is sent in full to a replica that has little of it', async () => {
    await fill((i) => (i < 10 ? ALL : [0, 1]));
    expect(await replicas.repair()).toMatchObject({ sent: RECORDS - 10 });
    expectEqual();
  });

  it('is not copied again to a replica that lost a few of its records', async () => {
    await fill((i) => (i % 200 === 0 ? [0, 1] : ALL));
    replicas.lost = [2];
    expect(await replicas.repair()).toMatchObject({ sent: 3 });
    expectEqual();
  });

  it('is copied in bulk to a gainer that has only the latest writes', async () => {
    await fill((i) => (i < 100 ? ALL : [0, 1]));
    await replicas.repair({ gainers: [2], isMoving: true });
    expectEqual();
    expect(replicas.listed).toBe(0);
  });

  it('does not take a record that the index hides for a deleted one', async () => {
    await fill();
    await replicas.raiseWatermark(10, [1]);
    await replicas.put(keyAt(3), { ms: 6 }, [0]);
    replicas.hide(keyAt(3), 1);
    await expect(replicas.repair()).rejects.toThrow('the index hides records');
    expect(replicas.contents()[0]?.split(' ')).toHaveLength(RECORDS);
  });

  it('heals an unreadable record, even if it kept the slot from being split', async () => {
    for (let i = 0; i < RECORDS; i++) await replicas.put(keyAt(i), { ms: 5 }, ALL);
    replicas.heal = (replica, dataKey) => replicas.healFrom(0, replica, dataKey);
    replicas.corrupt(keyAt(3), 1);
    await replicas.put(keyAt(420), { ms: 6 }, [0]);
    await replicas.repair();
    expect(expectEqual()).toContain(`${keyAt(3)}=v5`);
  });
});

it('the spans of a very large slot are compared in pages', async () => {
  replicas = await ThreeReplicas.openWithSpans({ slotRecords: 64, spanRecords: 1 });
  const keys = Array.from({ length: REPAIR_LIMITS.spans + 50 }, (_, i) => `{tag}${i}`);
  await Promise.all(keys.map((key) => replicas.put(key, { ms: 5 }, ALL)));
  await replicas.put('{tag}999', { ms: 6 }, [1]);
  for (const store of replicas.stores) await store.split();
  expect(await replicas.repair()).toMatchObject({ sent: 2 });
  expect(replicas.requests.filter((one) => one === '1 spans')).toHaveLength(2);
  expect(replicas.listed).toBe(3);
});

it('a repair waits for hints that never end only up to its limit', async () => {
  replicas = await ThreeReplicas.open();
  await replicas.put('a', { ms: 5 }, [0]);
  replicas.hasHints = (replica) => replica === 2;
  const { clock } = replicas.stores[0]!;
  const startMs = clock.monotonicMs();
  expect(await replicas.repair()).toMatchObject({ sent: 2 });
  expect(clock.monotonicMs() - startMs).toBeGreaterThan(REPAIR_LIMITS.hintWaitMs);
});
