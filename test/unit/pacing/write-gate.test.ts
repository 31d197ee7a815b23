import { expect, it } from 'vitest';
import { BUDGET, type FedBacklog } from '../../../src/core/pace-limits.js';
import { WriteGate } from '../../../src/pacing/write-gate.js';

const { from, maxGapMs } = BUDGET.slowWrites;
const BEHIND = { urgency: 1, sinceMs: -60_000, untilMs: 1_000 };

function start() {
  const time = { ms: 0 };
  const gate = new WriteGate({ monotonicMs: () => time.ms, wallMs: () => time.ms });
  const waits = (...backlogs: FedBacklog[]) =>
    [1, 2, 3, 4].map(() => gate.admit(backlogs, 2 * maxGapMs));
  return { time, gate, waits };
}

it('a value belongs to a backlog if it expires within the time that the work has been behind', () => {
  const { gate } = start();
  gate.setPressure('expiry', BEHIND);
  gate.setPressure('purge', { ...BEHIND, sinceMs: -5_000 });
  const of = (expiresAtMs?: number) => gate.backlogsOf({ tombstone: false, expiresAtMs });
  expect([of(5_000), of(60_000), of(60_001), of()]).toEqual([
    ['expiry', 'purge'],
    ['expiry'],
    [],
    [],
  ]);
  expect(gate.backlogsOf({ tombstone: true, expiresAtMs: 1 })).toEqual(['purge']);
});

it('nothing belongs to a backlog below the threshold, or once its pressure has lapsed', () => {
  const { time, gate } = start();
  gate.setPressure('purge', { ...BEHIND, urgency: from });
  expect(gate.isSlowing).toBe(false);
  gate.setPressure('purge', BEHIND);
  time.ms = BEHIND.untilMs;
  expect(gate.backlogsOf({ tombstone: true })).toEqual([]);
});

it('spaces the writes of each backlog on their own, and notes which backlog slowed one', () => {
  const { gate, waits } = start();
  gate.setPressure('expiry', BEHIND);
  gate.setPressure('purge', BEHIND);
  expect(waits('expiry')).toEqual([0, maxGapMs, 2 * maxGapMs, undefined]);
  expect(waits()).toEqual([0, 0, 0, 0]);
  expect([gate.slowedAtMs('expiry'), gate.slowedAtMs('purge')]).toEqual([0, -Infinity]);
  expect(waits('purge')).toEqual([0, maxGapMs, 2 * maxGapMs, undefined]);
});
