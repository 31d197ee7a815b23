import { expect, it } from 'vitest';
import {
  checkPartition,
  type Cell,
  type SerialIntent,
  type SerialOutcome,
} from '../../../../src/sim/serial/check-serial.js';

type Call = readonly [startMs: number, endMs: number, intent: SerialIntent, outcome: SerialOutcome];

const applied = (...sums: number[]): SerialOutcome => ({ kind: 'applied', sums, version: '' });
const saw = (cell: Cell, value: string): SerialOutcome => ({
  kind: 'saw',
  cell,
  value,
  version: '',
});
const UNKNOWN: SerialOutcome = { kind: 'unknown', code: '' };
const TRANSFER: SerialIntent = {
  changes: [
    { cell: 'a', add: -5 },
    { cell: 'b', add: 5 },
  ],
};

function get(atMs: number, cell: Cell, value: string): Call {
  return [atMs, atMs + 1, { get: cell }, saw(cell, value)];
}

function snapshot(atMs: number, cells: Partial<Record<Cell, string>>): Call {
  return [atMs, atMs + 1, { isScan: true }, { kind: 'scanned', version: '', ...cells }];
}

function addIf(tested: Cell, is: string, cell: Cell): SerialIntent {
  return { tests: [{ cell: tested, is }], changes: [{ cell, add: 1 }] };
}

const LOCK: Call = [0, 1, { changes: [{ cell: 'note', set: 'x', ttlMs: 5 }] }, applied()];

/** Each row has a right history, and a wrong one that differs in its last call. */
const HISTORIES: readonly (readonly [
  fault: string,
  start: readonly Call[],
  right: Call,
  wrong: Call,
])[] = [
  [
    'write skew',
    [[0, 9, addIf('a', '', 'b'), applied(1)]],
    [1, 9, addIf('b', '', 'a'), saw('b', '1')],
    [1, 9, addIf('b', '', 'a'), applied(1)],
  ],
  [
    'a stale get after the answer',
    [[0, 1, TRANSFER, applied(-5, 5)]],
    get(2, 'b', '5'),
    get(2, 'b', ''),
  ],
  [
    'two gets that see half a transfer',
    [[0, 9, TRANSFER, applied(-5, 5)], get(1, 'a', '-5')],
    get(3, 'b', '5'),
    get(3, 'b', ''),
  ],
  [
    'half of a transfer with an unknown outcome',
    [[0, 1, TRANSFER, UNKNOWN]],
    snapshot(2, { a: '-5', b: '5' }),
    snapshot(2, { a: '-5', b: '' }),
  ],
  [
    'a snapshot without the register of the same write',
    [
      [
        0,
        9,
        {
          changes: [
            { cell: 'note', set: 'x' },
            { cell: 'a', add: 1 },
          ],
        },
        applied(1),
      ],
    ],
    snapshot(1, { note: 'x', a: '1' }),
    snapshot(1, { note: '', a: '1' }),
  ],
  [
    'a guarded write after its lock was seen gone',
    [LOCK, [2, 20, addIf('note', 'x', 'a'), applied(1)], get(10, 'note', '')],
    get(12, 'a', '1'),
    get(12, 'a', ''),
  ],
];

it.each(HISTORIES)('the checker rejects %s', (...[, start, right, wrong]) => {
  const verdictOf = (last: Call): unknown =>
    checkPartition(
      'group',
      [...start, last].map(([startMs, endMs, intent, outcome]) => ({
        client: 'c1',
        startMs,
        endMs,
        outcome,
        ...intent,
      })),
    );
  expect(verdictOf(right)).toBeUndefined();
  expect(verdictOf(wrong)).toMatchObject({ rule: 'not-linearizable' });
});
