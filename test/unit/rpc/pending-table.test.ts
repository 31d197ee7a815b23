import { beforeEach, describe, expect, it } from 'vitest';
import { eachTurn } from '../../../src/host/turn.js';
import { PendingTable, type Awaited } from '../../../src/rpc/pending-table.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

describe('the pending request table', () => {
  let scheduler: Scheduler;
  let table: PendingTable<Awaited>;
  let expired: { name: string; atMs: number }[];

  beforeEach(() => {
    scheduler = new Scheduler(eachTurn);
    table = new PendingTable(new SimProcess('p', scheduler));
    expired = [];
  });

  const entry = (name: string, deadlineMs: number): Awaited => ({
    deadlineMs,
    expire: () => {
      expired.push({ name, atMs: scheduler.nowMs() });
    },
  });
  const add = (name: string, deadlineMs: number): number => {
    const id = table.add(entry(name, deadlineMs));
    expect(id).toBeDefined();
    return id ?? -1;
  };

  it('returns each entry once, by id', () => {
    const kept = entry('a', 100);
    const id = table.add(kept);
    const other = add('b', 100);
    expect(other).not.toBe(id);
    expect(table.take(id ?? -1)).toBe(kept);
    expect(table.take(id ?? -1)).toBeUndefined();
    expect(table.size).toBe(1);
    expect(table.take(12_345)).toBeUndefined();
  });

  it('keeps old entries while the table grows and ids wrap around it', () => {
    const kept = new Map<number, Awaited>();
    for (let i = 0; i < 2_000; i++) {
      const one = entry(`${i}`, 100);
      const id = table.add(one) ?? -1;
      if (i % 7 === 0) kept.set(id, one);
      else table.take(id);
    }
    for (let id = 0; id < 5_000; id++) expect(table.take(id)).toBe(kept.get(id));
    expect(table.size).toBe(0);
  });

  it('never reuses an id, although it reuses slots', () => {
    const ids = new Set<number>();
    for (let i = 0; i < 1000; i++) {
      const id = add(`${i}`, 100);
      ids.add(id);
      expect(table.take(id)).toBeDefined();
    }
    expect(ids.size).toBe(1000);
  });

  it('expires each entry at its deadline, never earlier, in any insertion order', async () => {
    for (const deadlineMs of [300, 100, 200, 1000, 150]) add(`${deadlineMs}`, deadlineMs);
    await scheduler.advance(2000);
    expect(expired.map(({ name }) => name)).toEqual(['100', '150', '200', '300', '1000']);
    for (const { name, atMs } of expired) {
      expect(atMs).toBeGreaterThanOrEqual(Number(name));
      expect(atMs).toBeLessThanOrEqual(Number(name) + 10);
    }
    expect(table.size).toBe(0);
  });

  it('does not expire taken or drained entries', async () => {
    expect(table.take(add('taken', 100))).toBeDefined();
    add('drained', 100);
    expect(table.drain()).toHaveLength(1);
    await scheduler.advance(1000);
    expect(expired).toEqual([]);
    add('later', 1200);
    await scheduler.advance(1000);
    expect(expired).toMatchObject([{ name: 'later' }]);
  });

  it('uses one timer for all entries and none when empty', async () => {
    for (let i = 0; i < 1000; i++) add(`${i}`, 500);
    const before = scheduler.executed();
    await scheduler.advance(10_000);
    expect(expired).toHaveLength(1000);
    expect(scheduler.executed() - before).toBe(1);
  });

  it('lets replies that arrived during a process pause be read before it expires entries', () => {
    let nowMs = 0;
    const timers: (() => void)[] = [];
    const stalling = new PendingTable<Awaited>({
      wallMs: () => nowMs,
      monotonicMs: () => nowMs,
      after: (_, run) => {
        timers.push(run);
        return { cancel: () => undefined };
      },
    });
    const responded = stalling.add(entry('answered', 100)) ?? -1;
    stalling.add(entry('silent', 100));
    nowMs = 5_000;
    timers.shift()?.();
    expect(expired).toEqual([]);
    expect(stalling.take(responded)).toBeDefined();
    timers.shift()?.();
    expect(expired.map(({ name }) => name)).toEqual(['silent']);
  });
});
