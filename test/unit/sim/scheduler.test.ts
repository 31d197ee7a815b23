import { beforeEach, describe, expect, it } from 'vitest';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';

let scheduler: Scheduler;
let seen: string[];

beforeEach(() => {
  scheduler = new Scheduler(eachTurn);
  seen = [];
});

function note(name: string): () => void {
  return () => {
    seen.push(`${name} ${scheduler.nowMs()}`);
  };
}

describe('the scheduler', () => {
  it('runs events by time, then in scheduling order', async () => {
    scheduler.after(20, note('late'));
    scheduler.after(10, note('first'));
    scheduler.after(10, note('second'));
    await scheduler.advance(15);
    expect(seen).toEqual(['first 10', 'second 10']);
    expect(scheduler.nowMs()).toBe(15);
    await scheduler.advance(5);
    expect(seen).toEqual(['first 10', 'second 10', 'late 20']);
    expect(scheduler.executed()).toBe(3);
  });

  it('drains all microtasks of an event before the next one', async () => {
    scheduler.after(10, () => {
      void (async () => {
        for (let i = 0; i < 50; i++) await Promise.resolve();
        note('microtask')();
      })();
    });
    scheduler.after(10, note('event'));
    await scheduler.advance(10);
    expect(seen).toEqual(['microtask 10', 'event 10']);
  });

  it('skips cancelled events', async () => {
    scheduler.after(10, note('cancelled')).cancel();
    scheduler.after(20, note('kept'));
    await scheduler.advance(30);
    expect(seen).toEqual(['kept 20']);
  });

  it('stops when a condition holds and reports if it never does', async () => {
    scheduler.after(10, note('a'));
    scheduler.after(20, note('b'));
    expect(await scheduler.reached(() => seen.length === 1, 100)).toBe(true);
    expect(scheduler.nowMs()).toBe(10);
    expect(await scheduler.reached(() => false, 100)).toBe(false);
    expect(seen).toHaveLength(2);
    await expect(scheduler.until(() => false, 100)).rejects.toThrow(/did not come true/);
  });

  it('advances time even for a delay that would round to zero', async () => {
    // At 2^19, adjacent floats are further apart than this delay.
    await scheduler.advance(2 ** 19);
    scheduler.after(2 ** -35, note('rest'));
    await scheduler.advance(1);
    expect(seen).toHaveLength(1);
    expect(Number(seen[0]?.split(' ')[1])).toBeGreaterThan(2 ** 19);
  });

  it('propagates errors thrown by events', async () => {
    scheduler.after(10, () => {
      throw new Error('a defect');
    });
    await expect(scheduler.advance(20)).rejects.toThrow('a defect');
  });

  it('has a different trace hash if one event time changes', async () => {
    const hashes = await Promise.all(
      [10, 10, 11].map(async (atMs) => {
        const own = new Scheduler(eachTurn);
        own.after(atMs, () => undefined);
        own.after(20, () => undefined);
        await own.advance(30);
        return own.trace.hash();
      }),
    );
    expect(hashes[1]).toBe(hashes[0]);
    expect(hashes[2]).not.toBe(hashes[0]);
  });
});
