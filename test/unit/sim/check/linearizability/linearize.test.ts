import { describe, expect, it } from 'vitest';
import { linearize } from '../../../../../src/sim/check/linearizability/linearize.js';
import type {
  TimedOperation,
  ConcurrentHistory,
  Model,
  PossibleEffect,
} from '../../../../../src/sim/check/linearizability/model.js';

type Operation =
  | { readonly kind: 'read'; readonly value: number }
  | { readonly kind: 'write'; readonly value: number }
  | { readonly kind: 'swap'; readonly from: number; readonly to: number };

/** A compare-and-set register with initial value 0. */
const register: Model<number, Operation> = {
  initial: 0,
  isRead: ({ kind }) => kind === 'read',
  step: (state, operation) => {
    if (operation.kind === 'write') return operation.value;
    if (operation.kind === 'read') return operation.value === state ? state : undefined;
    return operation.from === state ? operation.to : undefined;
  },
};

type Span = readonly [startAt: number, endAt: number];

const at = (operation: Operation, [startAt, endAt]: Span): TimedOperation<Operation> => ({
  operation,
  startAt,
  endAt,
});
const read = (value: number, ...span: Span): TimedOperation<Operation> =>
  at({ kind: 'read', value }, span);
const write = (value: number, ...span: Span): TimedOperation<Operation> =>
  at({ kind: 'write', value }, span);
const swap = (from: number, to: number, span: Span): TimedOperation<Operation> =>
  at({ kind: 'swap', from, to }, span);

const effect = (
  operation: Operation,
  startsAt: readonly number[],
  endAt = Infinity,
): PossibleEffect<Operation> => ({ operation, startsAt, endAt });

/** Sorts the calls and returns the verdict. */
function verdict(
  calls: readonly TimedOperation<Operation>[],
  effects: readonly PossibleEffect<Operation>[] = [],
): string {
  const sorted = [...calls].sort((a, b) => a.startAt - b.startAt);
  return linearize(register, { calls: sorted, effects }, 10_000).kind;
}

describe('a history is linearizable when', () => {
  it.each<[string, readonly TimedOperation<Operation>[]]>([
    ['it is empty', []],
    ['a read finds the initial value', [read(0, 1, 2)]],
    ['a read finds the write before it', [write(1, 0, 1), read(1, 2, 3)]],
    ['a read overlaps a write and finds the old value', [write(1, 0, 9), read(0, 2, 3)]],
    ['a read overlaps a write and finds the new value', [write(1, 0, 9), read(1, 2, 3)]],
    [
      'two reads during a write find the old, then the new',
      [write(1, 0, 9), read(0, 1, 2), read(1, 3, 4)],
    ],
    [
      'two writes overlap, and the first to start wins',
      [write(1, 0, 9), write(2, 1, 2), read(1, 10, 11)],
    ],
    [
      'two writes overlap, and the last to start wins',
      [write(1, 0, 9), write(2, 1, 2), read(2, 10, 11)],
    ],
    [
      'a read starts exactly when a write ends, which counts as overlap',
      [write(1, 0, 5), read(0, 5, 6)],
    ],
    [
      'two swaps apply in the reverse of their start order',
      [swap(1, 2, [0, 9]), swap(0, 1, [1, 9])],
    ],
    [
      'a long read applies last although it started first',
      [read(3, 0, 99), write(1, 1, 2), read(1, 3, 4), write(3, 5, 6)],
    ],
  ])('%s', (_, calls) => {
    expect(verdict(calls)).toBe('linearizable');
  });
});

describe('a history is not linearizable when', () => {
  it.each<[string, readonly TimedOperation<Operation>[]]>([
    ['a read finds a value that was never written', [read(7, 0, 1)]],
    ['a read misses the write before it', [write(1, 0, 1), read(0, 2, 3)]],
    ['a read finds a write that starts after it', [read(1, 0, 1), write(1, 2, 3)]],
    [
      'two reads during a write find the new, then the old',
      [write(1, 0, 9), read(1, 1, 2), read(0, 3, 4)],
    ],
    [
      'an overwritten value is found again',
      [write(1, 0, 1), write(2, 2, 3), read(2, 4, 5), read(1, 6, 7)],
    ],
    [
      'two readers find two overlapping writes in different orders',
      [write(1, 0, 9), write(2, 0, 9), read(1, 10, 11), read(2, 12, 13)],
    ],
    ['two swaps both succeed from one value', [swap(0, 1, [0, 9]), swap(0, 2, [0, 9])]],
  ])('%s', (_, calls) => {
    expect(verdict(calls)).toBe('not-linearizable');
  });
});

describe('a possible effect', () => {
  const late = effect({ kind: 'write', value: 5 }, [0]);

  it('may never happen', () => {
    expect(verdict([write(1, 1, 2), read(1, 3, 4)], [late])).toBe('linearizable');
  });

  it('may happen long after its start', () => {
    expect(verdict([write(1, 1, 2), read(1, 3, 4), read(5, 5, 6)], [late])).toBe('linearizable');
  });

  it('cannot happen before its start', () => {
    const later = effect({ kind: 'write', value: 5 }, [9]);
    expect(verdict([read(5, 5, 6), read(5, 10, 11)], [later])).toBe('not-linearizable');
  });

  const twiceSeen = [write(1, 1, 2), read(5, 3, 4), write(2, 5, 6), read(5, 7, 8)];

  it('cannot happen twice with one start', () => {
    expect(verdict(twiceSeen, [late])).toBe('not-linearizable');
  });

  it('may happen twice with two starts', () => {
    const twice = effect({ kind: 'write', value: 5 }, [0, 0]);
    expect(verdict(twiceSeen, [twice])).toBe('linearizable');
  });

  it('cannot happen a second time before its second start', () => {
    const twice = effect({ kind: 'write', value: 5 }, [0, 9]);
    expect(verdict(twiceSeen, [twice])).toBe('not-linearizable');
  });

  it('cannot happen after its end', () => {
    const brief = effect({ kind: 'write', value: 5 }, [0], 2);
    expect(verdict([write(1, 3, 4), read(5, 5, 6)], [brief])).toBe('not-linearizable');
  });

  it('can explain a long read that outlasts it and overlaps other calls', () => {
    const brief = effect({ kind: 'write', value: 5 }, [0], 1);
    const calls = [read(5, 0, 10), write(0, 0, 10), read(0, 2, 3)];
    expect(verdict(calls, [brief])).toBe('linearizable');
  });

  it('is tried when an equivalent effect is needed later', () => {
    const always = effect({ kind: 'write', value: 5 }, [0]);
    const brief = effect({ kind: 'write', value: 5 }, [0], 2);
    const calls = [read(5, 1, 2), write(1, 3, 4), read(5, 5, 6)];
    expect(verdict(calls, [always, brief])).toBe('linearizable');
    expect(verdict(calls, [always])).toBe('not-linearizable');
  });

  it('may enable another effect', () => {
    const effects = [
      effect({ kind: 'swap', from: 5, to: 6 }, [0]),
      effect({ kind: 'write', value: 5 }, [0]),
    ];
    expect(verdict([read(6, 1, 2)], effects)).toBe('linearizable');
  });
});

describe('linearize', () => {
  it('reports the call that blocked the longest order', () => {
    const calls = [write(1, 0, 1), read(1, 2, 3), write(2, 4, 5), read(1, 6, 7), read(9, 8, 9)];
    expect(linearize(register, { calls, effects: [] }, 100)).toEqual({
      kind: 'not-linearizable',
      stuck: 3,
      before: [0, 1, 2],
    });
  });

  it('gives up at its step limit', () => {
    const writes = Array.from({ length: 12 }, (_, i) => write(i + 1, 0, 100));
    const history: ConcurrentHistory<Operation> = {
      calls: [...writes, read(99, 0, 100)],
      effects: [],
    };
    expect(linearize(register, history, 1_000)).toEqual({ kind: 'undecided' });
  });

  it('does not revisit dead ends', () => {
    // 9 writes have 362,880 orders, but only 9 * 2^8 combinations of applied set and last write.
    const writes = Array.from({ length: 9 }, (_, i) => write(i + 1, 0, 100));
    const history: ConcurrentHistory<Operation> = {
      calls: [...writes, read(99, 0, 100)],
      effects: [],
    };
    expect(linearize(register, history, 100_000).kind).toBe('not-linearizable');
  });

  it('does not chain unobserved effects', () => {
    const effects = Array.from({ length: 30 }, (_, i) =>
      effect({ kind: 'write', value: i + 1 }, [0]),
    );
    const history: ConcurrentHistory<Operation> = { calls: [read(99, 0, 100)], effects };
    expect(linearize(register, history, 10_000).kind).toBe('not-linearizable');
  });

  it('needs few steps per operation in a long history', () => {
    const calls = Array.from({ length: 3_000 }, (_, i): readonly TimedOperation<Operation>[] => [
      write(i + 1, 10 * i, 10 * i + 4),
      ...Array.from({ length: 6 }, (__, reader) => read(i + (reader % 2), 10 * i + 1, 10 * i + 3)),
    ]).flat();
    expect(linearize(register, { calls, effects: [] }, 4 * calls.length).kind).toBe('linearizable');
  });
});
