import { describe, expect, it } from 'vitest';
import {
  checkKey,
  type Call,
  type Mode,
  type Seen,
} from '../../../bench/faults/availability/history.js';
import { groupOf, Tally } from '../../../bench/faults/availability/tally.js';
import { Workload } from '../../../bench/faults/availability/workload.js';

function get(startMs: number, ...seen: readonly Seen[]): Call {
  const times = { startMs, endMs: startMs + 0.5 };
  return {
    path: 'library',
    kind: 'get',
    value: undefined,
    basis: undefined,
    outcome: 'ok',
    seen,
    ...times,
  };
}

function put(ms: number, basis?: Call): Call {
  const version = { ms, logical: 0, writerHi: 0, writerLo: 1 };
  return { ...get(ms, { text: `v${ms}`, version }), kind: 'put', value: `v${ms}`, basis };
}

function isWrong(mode: Mode, ...calls: Call[]): boolean {
  const violations = checkKey({ name: 'k', mode, calls });
  expect(violations).not.toBe('undecided');
  return violations.length > 0;
}

describe.each(['lww', 'serial', 'siblings'] as const)('the history of a key in %s mode', (mode) => {
  const first = put(1);
  const read = get(2, ...first.seen);
  const second = put(3, read);
  const [stale, fresh] = [get(4, ...first.seen), get(4, ...second.seen)];

  it('is right if each read returns the latest write', () => {
    expect(isWrong(mode, first, read, second, fresh)).toBe(false);
  });

  it('is wrong after a lost write', () => {
    expect(isWrong(mode, first, get(2, { text: undefined }))).toBe(true);
  });

  it('is wrong after a stale read', () => {
    expect(isWrong(mode, first, read, second, stale)).toBe(true);
  });

  it('may show a pending write, but not one that was refused', () => {
    const pending: Call = { ...second, outcome: 'unknown', endMs: Infinity, seen: [] };
    expect(isWrong(mode, first, read, pending, stale)).toBe(false);
    expect(isWrong(mode, first, read, pending, fresh)).toBe(false);
    expect(isWrong(mode, first, read, { ...second, outcome: 'not_applied', seen: [] }, fresh)).toBe(
      true,
    );
  });
});

it('finds an addition that was lost or counted twice', () => {
  const add = (ms: number, text: string): Call => ({ ...get(ms, { text }), kind: 'add' });
  expect(['1', '2', '3'].map((sum) => isWrong('serial', add(1, '1'), add(2, sum)))).toEqual([
    true,
    false,
    true,
  ]);
});

it('bounds the history of each key, and shares some keys between all paths', () => {
  const workload = new Workload();
  for (let i = 0; i < 20_000; i++) workload.next(40)[1].endMs = i;
  const keys = workload.keys();
  expect(keys.flatMap(({ calls }) => calls)).toHaveLength(20_000);
  expect(Math.max(...keys.map(({ calls }) => calls.length))).toBe(64);
  expect(keys.some(({ calls }) => new Set(calls.map(({ path }) => path)).size === 3)).toBe(true);
});

describe('the target', () => {
  const key = { name: 'k', mode: 'lww' as const, calls: [] };
  const success = { key, call: get(1), tookMs: 1, failure: undefined, group: undefined };
  const failed = { ...success, failure: { code: 'KV_UNAVAILABLE', message: 'too few replicas' } };

  it.each([
    [true, 1, undefined, 'met'],
    [true, 2, undefined, 'missed'],
    [false, 1, undefined, 'missed'],
    [false, 2, 'served by 0.3.0', 'met'],
  ])('with fault %s and %i of 100,000 calls failed in group %s is %s', (...row) => {
    const [isFault, failures, group, target] = row;
    const tally = new Tally(() => undefined);
    tally.begin({ name: 'event', isFault });
    for (let i = 0; i < 100_000; i++) tally.count(i < failures ? { ...failed, group } : success);
    expect(tally.totals().target).toBe(target);
  });

  it('leaves out only the Redis calls that start before the outage of their listener ends', () => {
    const server = { isOld: false, outage: { cause: 'killed', endMs: 5 } } as const;
    expect(groupOf({ ...get(4), path: 'redis' }, server)).toBe('Redis listener killed');
    expect(groupOf({ ...get(6), path: 'redis' }, server)).toBeUndefined();
    expect(groupOf(get(4), server)).toBeUndefined();
  });

  it('prints the first failures of a sort, and counts the rest', () => {
    const lines: string[] = [];
    const tally = new Tally((line) => lines.push(line));
    for (let i = 0; i < 100; i++) tally.count(failed);
    tally.step('next');
    expect(lines).toHaveLength(5);
    expect(lines[3]).toContain('97 more');
  });
});
