import { describe, expect, it } from 'vitest';
import { highestOf } from '../../../../src/core/version/hlc.js';
import { CommitOrder } from '../../../../src/sim/bank/commit-order.js';
import { Reading, type Entry } from '../../../../src/sim/bank/reading.js';
import type { Test, Transfer, Write } from '../../../../src/sim/bank/transfer.js';

type Commit = Partial<Transfer> & Pick<Transfer, 'writes'>;
/** For each key, its value and the number of the commit that wrote it. */
type State = Record<string, readonly [value: string, commit: number] | undefined>;

const add = (key: string, amount: number): Write => ({ kind: 'add', key, amount });
const put = (key: string, value = 'held'): Write => ({ kind: 'put', key, value });
const IS_OPEN: Test = { kind: 'value', key: 'flag', value: 'open' };

const entriesOf = (state: State): [string, Entry | undefined][] =>
  Object.entries(state).map(([key, one]) => [
    key,
    one && { value: one[0], version: highestOf(one[1]) },
  ]);

/** Commit `n` has the marker `tn` and the version `n`, counted from 1. By default they all overlap. */
function orderOf(commits: readonly Commit[], final: State = {}): CommitOrder {
  const defaults = { tests: [], startMs: 0, lowestWallMs: 0, outcome: 'applied' } as const;
  const transfers = commits.map((one, at) => ({ marker: `t${at + 1}`, ...defaults, ...one }));
  const markers = Object.fromEntries(
    transfers.map(({ marker }, at) => [marker, ['1', at + 1] as const]),
  );
  return new CommitOrder(transfers, new Map(entriesOf({ ...markers, ...final })));
}

/** Whether a moment from 10 to 20 ms explains a state. It includes a scan of `h:`. */
function isMoment(commits: readonly Commit[], state: State, highestWallMs = 0): boolean {
  const reading = new Reading();
  for (const [key, entry] of entriesOf(state)) reading.entries.set(key, entry);
  reading.ranges.push((key) => key.startsWith('h:'));
  const timed = { kind: 'audit', reading, startMs: 10, endMs: 20, highestWallMs };
  return orderOf(commits).problemOf(timed) === undefined;
}

describe('the replay', () => {
  const expiring = { writes: [{ kind: 'put', key: 'h:1', value: 'held', ttlMs: 50 }] } as const;
  const brief = { writes: [{ ...expiring.writes[0], ttlMs: 2 }] };
  const second = { tests: [{ kind: 'fewer', key: 'h:', than: 1 }], writes: [put('h:2')] } as const;
  const append = { writes: [{ kind: 'append', key: 'o:', value: '' }] } as const;

  it.each<[string, readonly Commit[], State?]>([
    [
      'a sum',
      [{ writes: [add('a', 2)] }, { writes: [add('a', 3)], results: new Map([['a', '5']]) }],
    ],
    ['a hold after another has expired', [expiring, { ...second, highestWallMs: 50 }]],
    ['a hold that applied after its call had ended', [brief, { ...second, outcome: 'unknown' }]],
  ])('accepts %s', (_, commits, final) => {
    expect(orderOf(commits, final).problems).toEqual([]);
  });

  it.each<[string, readonly Commit[], State, string]>([
    [
      'a wrong sum',
      [{ writes: [add('a', 2)] }, { writes: [add('a', 3)], results: new Map([['a', '3']]) }],
      {},
      'has returned 3',
    ],
    [
      'a payment after the flag was closed',
      [{ writes: [put('flag', 'closed')] }, { tests: [IS_OPEN], writes: [] }],
      {},
      'fails on',
    ],
    ['a phantom', [expiring, { ...second, highestWallMs: 49 }], {}, 'fails on'],
    [
      'a phantom with an unknown outcome',
      [expiring, { ...second, outcome: 'unknown' }],
      {},
      'fails on',
    ],
    ['a phantom in an acknowledged call', [brief, second], {}, 'fails on'],
    [
      'versions against real time',
      [
        { writes: [add('a', 1)], startMs: 9 },
        { writes: [add('a', 1)], appliedMs: 5 },
      ],
      {},
      'began after it',
    ],
    ['a lost append', [append], {}, 'has appended 0 keys'],
    ['a repeated append', [append], { 'o:1': ['t1', 1], 'o:2': ['t1', 1] }, 'has appended 2 keys'],
    [
      'appends out of order',
      [append, append],
      { 'o:2': ['t1', 1], 'o:1': ['t2', 2] },
      'out of order',
    ],
    [
      'an append under another key',
      [{ ...append, results: new Map([['o:', 'o:2']]) }],
      { 'o:1': ['t1', 1] },
      'has returned o:2',
    ],
  ])('finds %s', (_, ...[commits, final, problem]) => {
    expect(orderOf(commits, final).problems).toEqual([expect.stringContaining(problem)]);
  });
});

describe('a reading from 10 to 20 ms', () => {
  it.each([
    [0, 5, ['new']],
    [0, 15, ['old', 'new']],
    [15, 30, ['old', 'new']],
    [25, 30, ['old']],
  ])('after a transfer from %d to %d ms may be %j', (startMs, appliedMs, right) => {
    const commits = [{ writes: [add('a', 5)], startMs, appliedMs }];
    const states: Record<string, State> = {
      old: { a: undefined },
      new: { a: ['5', 1] },
      wrong: { a: ['6', 1] },
    };
    expect(Object.keys(states).filter((name) => isMoment(commits, states[name]!))).toEqual(right);
  });

  it('has no half of a transfer', () => {
    const commits = [{ writes: [add('a', -5), add('b', 5)] }];
    expect(isMoment(commits, { a: ['-5', 1], b: ['5', 1] })).toBe(true);
    expect(isMoment(commits, { a: ['-5', 1], b: undefined })).toBe(false);
  });

  it('may have the later of two unrelated transfers alone', () => {
    const commits = [{ writes: [add('a', 1)] }, { writes: [add('b', 1)] }];
    expect(isMoment(commits, { a: undefined, b: ['1', 2] })).toBe(true);
  });

  it('has every payment that found the flag open, if it has the closed flag', () => {
    const commits = [
      { writes: [put('flag', 'open')] },
      { tests: [IS_OPEN], writes: [add('a', 1)] },
      { writes: [put('flag', 'closed')] },
    ];
    expect(isMoment(commits, { flag: ['closed', 3], a: ['1', 2] })).toBe(true);
    expect(isMoment(commits, { flag: ['closed', 3], a: undefined })).toBe(false);
  });

  it('lacks a key only if its moment may have the deletion, and all that came with it', () => {
    const hold = { writes: [put('h:1')], appliedMs: 5 };
    const release = { writes: [{ kind: 'delete', key: 'h:1' }, add('a', 1)] } as const;
    expect(isMoment([hold], {})).toBe(false);
    expect(isMoment([hold, release], { a: ['1', 2] })).toBe(true);
    expect(isMoment([hold, release], { a: undefined })).toBe(false);
    expect(isMoment([hold, { ...release, startMs: 25 }], {})).toBe(false);
  });

  it('lacks an expiring key only once a clock has reached its time', () => {
    const hold = {
      writes: [{ kind: 'put', key: 'h:1', value: 'held', ttlMs: 50 }],
      appliedMs: 5,
    } as const;
    expect([49, 50].map((wallMs) => isMoment([hold], {}, wallMs))).toEqual([false, true]);
  });
});

describe('a snapshot whose cut is below an acknowledged write', () => {
  const problemOf = (state: State): string | undefined => {
    const reading = new Reading();
    for (const [key, entry] of entriesOf(state)) reading.entries.set(key, entry);
    const order = orderOf([{ writes: [add('a', 1)] }, { writes: [add('b', 1)], appliedMs: 5 }]);
    const times = { startMs: 10, endMs: 20, cutMs: 1, highestWallMs: 0 };
    return order.problemOf({ kind: 'snapshot', reading, ...times });
  };

  it('is right while it cannot read that key', () => {
    expect(problemOf({ a: ['1', 1] })).toBeUndefined();
  });

  it('is wrong once it answers for that key, in either way', () => {
    expect(problemOf({ a: ['1', 1], b: undefined })).toContain('has b as missing');
    expect(problemOf({ a: ['1', 1], b: ['1', 2] })).toContain('after its moment');
  });
});
