import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { pause } from '../../../../src/env/pause.js';
import type { RangeRepairPlan } from '../../../../src/node/repair/range-repair.js';
import { ThreeReplicas } from '../../../support/repair/three-replicas.js';

/** The third replica gains the ring from the first two. */
const MOVE: Partial<RangeRepairPlan> = { isMoving: true, gainers: [2] };
const OLD = [0, 1];

let replicas: ThreeReplicas;

beforeEach(async () => {
  replicas = await ThreeReplicas.open();
});

function countOf(kind: string): number {
  return replicas.requests.filter((one) => one.endsWith(` ${kind}`)).length;
}

async function putMany(prefix: string, count: number, where: readonly number[]): Promise<void> {
  await Promise.all(
    Array.from({ length: count }, (_, i) => replicas.put(`${prefix}${i}`, { ms: 5 }, where)),
  );
}

function expectEqual(): void {
  const [first] = replicas.contents();
  expect(replicas.contents()).toEqual([first, first, first]);
}

describe('a replica that gains a range', () => {
  it('receives it by an ordered scan, without listing records', async () => {
    for (let i = 0; i < 200; i++) await replicas.put(`k${i}`, { ms: 5, value: 'xyz' }, OLD);
    const done = await replicas.repair(MOVE);
    expectEqual();
    expect(done).toMatchObject({ sent: 200, dropped: 0 });
    // The pace counts the records, and the totals their keys too.
    expect([replicas.paced, done.sentBytes]).toEqual([5_000, 7_490]);
    expect([countOf('list'), countOf('sums'), countOf('fetch')]).toEqual([0, 0, 0]);
    expect(countOf('scan')).toBeLessThanOrEqual(3);
  });

  it('receives it page by page', async () => {
    const value = 'x'.repeat(REPAIR_LIMITS.batchBytes / 4);
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5, value }, OLD);
    await replicas.repair(MOVE);
    expectEqual();
    expect(countOf('scan')).toBeGreaterThanOrEqual(6);
    expect(replicas.requests.filter((one) => one === '3 apply')).toHaveLength(countOf('scan'));
  });

  it('receives small pages when the rate limit is low', async () => {
    const value = 'x'.repeat(1000);
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5, value }, OLD);
    replicas.pageBytes = 5_000;
    await replicas.repair(MOVE);
    expectEqual();
    expect(countOf('scan')).toBe(5);
  });

  it('receives small records in smaller pages beside clients', async () => {
    await putMany('k', 300, OLD);
    replicas.pageBytes = 5_000;
    replicas.minRecordBytes = 500;
    await replicas.repair(MOVE);
    expectEqual();
    expect(countOf('scan')).toBeGreaterThan(15);
  });

  it('continues after a page in which the source skips every record', async () => {
    await Promise.all(
      Array.from({ length: REPAIR_LIMITS.listKeys + 5 }, (_, i) =>
        replicas.putTombstone(`{t}a${i}`, 6, OLD),
      ),
    );
    await replicas.put('{t}b', { ms: 5 }, OLD);
    await replicas.raiseWatermark(10, OLD);
    await replicas.repair(MOVE);
    expect(replicas.contents()[2]).toBe('{t}b=v5');
    expect(countOf('fetch')).toBe(0);
  });

  it('receives all of a range that wraps around the ring', async () => {
    const value = 'x'.repeat(REPAIR_LIMITS.batchBytes / 4);
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5, value }, OLD);
    const half = SLOT_COUNT / 2;
    const runs = [
      { from: half, to: SLOT_COUNT },
      { from: 0, to: half },
    ];
    await replicas.repair({ ...MOVE, runs });
    expectEqual();
    // The second comparison finds no difference.
    expect(countOf('hashes')).toBe(6);
  });

  it('receives the rest of slots with concurrent writes, and keeps the newer records', async () => {
    for (let i = 0; i < 50; i++) await replicas.put(`{t}${i}`, { ms: 5 }, OLD);
    await replicas.put('{t}7', { ms: 6 }, [0, 1, 2]);
    await replicas.put('{t}8', { ms: 6 }, [2]);
    await replicas.repair(MOVE);
    expectEqual();
    expect(replicas.contents()[2]).toContain('{t}7=v6 {t}8=v6');
    expect(countOf('fetch')).toBe(1);
  });

  it('receives it in one pass, although live writes have reached every piece', async () => {
    await putMany('k', 3000, OLD);
    await putMany('live', 3000, [0, 1, 2]);
    await replicas.repair(MOVE);
    expectEqual();
    // Three partners: a comparison, a sample, and the comparison after the copy.
    expect(countOf('hashes')).toBe(9);
  });

  it('gets the newest records even if the source is stale or incomplete', async () => {
    for (let i = 0; i < 20; i++) await replicas.put(`same${i}`, { ms: 5 }, OLD);
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.put('b', { ms: 5 }, [1]);
    await replicas.put('c', { ms: 5 }, OLD);
    await replicas.put('c', { ms: 6 }, [0]);
    await replicas.put('d', { ms: 6 }, OLD);
    await replicas.putTombstone('d', 7, [1]);
    await replicas.repair(MOVE);
    expectEqual();
    expect(replicas.contents()[2]).toContain('a=v5 b=v5 c=v6 d=x7');
  });

  it('waits for corrupt records on the source to be healed', async () => {
    for (let i = 0; i < 5; i++) await replicas.put(`{t}${i}`, { ms: 5 }, OLD);
    for (const replica of OLD) replicas.corrupt(`{t}${replica}`, replica);
    const { clock } = replicas.stores[0]!;
    replicas.heal = async (replica, dataKey) => {
      await pause(clock, REPAIR_LIMITS.healMs / 2);
      await replicas.healFrom(1 - replica, replica, dataKey);
    };
    await replicas.repair(MOVE);
    expectEqual();
    expect(replicas.contents()[2]).toBe('{t}0=v5 {t}1=v5 {t}2=v5 {t}3=v5 {t}4=v5');
  });

  it('does not complete the move if a record is unreadable on every replica', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    replicas.corrupt('a', 0);
    await expect(replicas.repair({ ...MOVE, isWhole: false })).rejects.toThrow('cannot be read');
  });

  it('does not receive tombstones that all other replicas may purge', async () => {
    await replicas.put('a', { ms: 5 }, OLD);
    await replicas.putTombstone('b', 6, OLD);
    await replicas.raiseWatermark(10, OLD);
    await replicas.repair(MOVE);
    expect(replicas.contents()[2]).toBe('a=v5');
  });

  it('receives it only once, although tombstones on the others make the slots differ', async () => {
    for (let i = 0; i < 20; i++) {
      await replicas.put(`{t${i}}a`, { ms: 5 }, OLD);
      await replicas.putTombstone(`{t${i}}b`, 6, OLD);
    }
    await replicas.raiseWatermark(10, OLD);
    expect(await replicas.repair(MOVE)).toMatchObject({ sent: 20 });
  });

  it('resumes where a cancelled move stopped', async () => {
    const value = 'x'.repeat(REPAIR_LIMITS.batchBytes / 4);
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5, value }, OLD);
    let checks = 0;
    replicas.checkpoint = () => {
      checks += 1;
      if (checks > 4) throw new KvError('KV_NOT_READY', 'cancelled');
    };
    await expect(replicas.repair(MOVE)).rejects.toThrow('cancelled');
    const before = replicas.contents()[2]!.split(' ').length;
    expect(before).toBeGreaterThan(1);
    replicas.checkpoint = () => undefined;
    const { sent } = await replicas.repair(MOVE);
    expectEqual();
    expect(sent).toBe(20 - before);
  });
});

describe('a replica that lost a range', () => {
  beforeEach(() => {
    replicas.lost = [2];
  });

  it('receives it by an ordered scan, without listing records', async () => {
    for (let i = 0; i < 200; i++) await replicas.put(`k${i}`, { ms: 5, value: 'xyz' }, OLD);
    expect(await replicas.repair()).toMatchObject({ sent: 200, dropped: 0 });
    expectEqual();
    expect([countOf('list'), countOf('sums'), countOf('fetch')]).toEqual([0, 0, 0]);
    // The driver scans its own store.
    expect(replicas.requests).toContain('1 scan');
    expect(replicas.requests).not.toContain('2 scan');
  });

  it('receives only the differing slots if it still has most records', async () => {
    await putMany('kept', 6000, [0, 1, 2]);
    await putMany('lost', 300, OLD);
    const { sent } = await replicas.repair();
    expectEqual();
    expect(sent).toBeLessThan(320);
  });

  it('does not keep a deleted record, although the source still has it', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.put('b', { ms: 5 }, OLD);
    await replicas.raiseWatermark(10, [1]);
    expect(await replicas.repair()).toMatchObject({ dropped: 2 });
    expect(replicas.contents()).toEqual(['b=v5', 'b=v5', 'b=v5']);
  });
});

describe('a bulk copy', () => {
  beforeEach(async () => {
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5 }, OLD);
  });

  it('reads from the local data centre if a replica there has the range', async () => {
    replicas.distances = ['far', 'near', 'here'];
    await replicas.repair(MOVE);
    expect(replicas.requests).toContain('2 scan');
    expect(replicas.requests).not.toContain('1 scan');
    expect(replicas.requests).not.toContain('3 scan');
  });

  it('is not used in a repair that moves no range', async () => {
    await replicas.repair();
    expectEqual();
    expect(countOf('scan')).toBe(0);
  });
});
