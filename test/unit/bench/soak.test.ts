import { describe, expect, it } from 'vitest';
import { isRight, type Write } from '../../../bench/faults/soak/expected.js';
import {
  problemsOf,
  trendsOf,
  type Counts,
  type Sample,
} from '../../../bench/faults/soak/verdict.js';

type Field =
  | 'memoryMiB'
  | 'descriptors'
  | 'diskMiB'
  | 'tombstones'
  | 'backupsMiB'
  | 'writeP99Ms'
  | 'readP99Ms';
type Curves = Partial<Record<Field, (minute: number) => number>>;

const COUNTS: Counts = {
  ...{ calls: 1_000_000, failedCalls: 10, wrongReads: 0, unreadKeys: 0 },
  ...{ periods: 24, backups: 25, repairs: 24 },
};

/** Two hours in which only the second node follows the curves. Everything else stays at 100. */
function samplesOf(curves: Curves): readonly Sample[] {
  return Array.from({ length: 720 }, (_, at) => {
    const of = (field: Field): number => curves[field]?.((at + 1) / 6) ?? 100;
    const [memoryMiB, descriptors, diskMiB] = [of('memoryMiB'), of('descriptors'), of('diskMiB')];
    return {
      seconds: 10 * (at + 1),
      nodes: [
        { name: 'n1', memoryMiB: 100, descriptors: 100, diskMiB: 100, tombstones: 100 },
        { name: 'n2', memoryMiB, descriptors, diskMiB, tombstones: of('tombstones') },
      ],
      backupsMiB: of('backupsMiB'),
      writeP99Ms: of('writeP99Ms'),
      readP99Ms: of('readP99Ms'),
    };
  });
}

const verdictOf = (curves: Curves): readonly string[] =>
  problemsOf(trendsOf(samplesOf(curves)), COUNTS);

describe('the verdict of the soak benchmark', () => {
  it('accepts growth in the first half, cycles, a fall and single slow samples', () => {
    expect(
      verdictOf({
        memoryMiB: (minute) => 5 * Math.min(minute, 60),
        diskMiB: (minute) => 300 + 40 * (minute % 7),
        backupsMiB: (minute) => 1000 - minute,
        writeP99Ms: (minute) => (minute > 115 ? 900 : 5),
      }),
    ).toEqual([]);
  });

  it.each([
    ['n2 memoryMiB', { memoryMiB: (minute) => 200 + minute }],
    ['n2 descriptors', { descriptors: (minute) => 60 + Math.floor(minute / 5) }],
    ['n2 diskMiB', { diskMiB: (minute) => 300 + 40 * (minute % 7) + 3 * minute }],
    ['n2 tombstones', { tombstones: (minute) => 3000 + 600 * minute }],
    ['backupsMiB', { backupsMiB: (minute) => 50 * minute }],
    ['writeP99Ms', { writeP99Ms: (minute) => (minute > 95 ? 9 : 5) }],
    ['readP99Ms', { readP99Ms: (minute) => 2 ** (minute / 30) }],
  ] as [string, Curves][])('refuses a rise of %s', (series, curves) => {
    expect(verdictOf(curves)).toEqual([`${series} is not level`]);
  });

  it('finds nothing level without samples in both quarters', () => {
    const trends = trendsOf(samplesOf({}).slice(-1));
    expect(trends.map(({ isLevel }) => isLevel)).toEqual(Array(11).fill(false));
  });

  it.each([
    { wrongReads: 1 },
    { unreadKeys: 1 },
    { failedCalls: 11 },
    { backups: 23 },
    { repairs: 23 },
  ])('refuses a run with %o', (change) => {
    expect(problemsOf([], { ...COUNTS, ...change })).toHaveLength(1);
  });
});

describe('a read of the soak benchmark', () => {
  const [a, b] = [Uint8Array.of(1), Uint8Array.of(2)];
  const put: Write = { value: a, ttlMs: undefined, startMs: 0, endMs: 10 };
  const expiring = { ...put, ttlMs: 30_000 };
  const deleted = { ...put, value: undefined };
  const unknown = { ...put, value: b, endMs: Infinity };

  it.each([
    ['the last value', true, [put], [a], 60],
    ['another value', false, [put], [b], 60],
    ['nothing after a put', false, [put], [], 60],
    ['a second sibling', false, [put], [a, a], 60],
    ['nothing after a delete', true, [deleted], [], 60],
    ['a value after a delete', false, [deleted], [a], 60],
    ['nothing before the expiry', false, [expiring], [], 20],
    ['nothing after the expiry', true, [expiring], [], 40],
    ['a value after its expiry', false, [expiring], [a], 40],
    ['a write with an unknown outcome', true, [put, unknown], [b], 60],
  ] as const)('that returns %s is right: %s', (...[, expected, writes, values, seconds]) => {
    const [last, ...doubtful] = writes;
    const read = { startMs: 1000 * seconds, endMs: 1000 * seconds + 5 };
    expect(isRight({ last, doubtful }, values, read)).toBe(expected);
  });
});
