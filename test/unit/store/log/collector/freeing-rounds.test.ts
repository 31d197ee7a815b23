import { expect, it } from 'vitest';
import { FreeingRounds } from '../../../../../src/store/log/collector/freeing-rounds.js';

const MIB = 1024 * 1024;
const RESERVE_BYTES = 512 * MIB;

/** The rounds of a large store, and a function that writes upkeep until it must wait. */
function roundsWith(room: { freeMib: number; indexMib?: number; isPinned?: boolean }) {
  const { freeMib, indexMib = 0, isPinned = false } = room;
  let writtenBytes = 0;
  const rounds = new FreeingRounds({
    table: { totals: { bytes: 2 ** 40, liveBytes: 2 ** 40, removalBytes: 0 } },
    writtenBytes: () => writtenBytes,
    indexBytes: () => indexMib * MIB,
    reserveBytes: RESERVE_BYTES,
  });
  rounds.measured({ freeBytes: freeMib * MIB, isPinned });
  const spendMib = (): number => {
    const before = writtenBytes;
    for (; !rounds.isSpent; writtenBytes += MIB) rounds.take(MIB / 2);
    return (writtenBytes - before) / MIB;
  };
  return { rounds, spendMib };
}

it('upkeep on a roomy disk stops above the reserve', () => {
  const { rounds, spendMib } = roundsWith({ freeMib: 10_000 });
  spendMib();
  expect(rounds.freeBytes / RESERVE_BYTES).toBeCloseTo(1.5);
});

it('a round on a full disk takes at most a quarter of the free space, and goes on as it is repaid', () => {
  const { rounds, spendMib } = roundsWith({ freeMib: 500 });
  expect(spendMib()).toBe(101);
  rounds.repay(11 * MIB);
  expect(spendMib()).toBe(8);
});

it.each([
  { leftMib: 32, room: {} },
  { leftMib: 80, room: { indexMib: 48 } },
  { leftMib: 256, room: { isPinned: true } },
])('an idle collector lets upkeep go on, until $leftMib MiB are left', ({ leftMib, room }) => {
  const { rounds, spendMib } = roundsWith({ freeMib: 500, ...room });
  while (spendMib() > 0) rounds.begin();
  expect([rounds.isExhausted, rounds.freeBytes / MIB]).toEqual([true, leftMib - 1]);
});

it('the collector may still discard where a backup has stopped the rounds', () => {
  const { rounds } = roundsWith({ freeMib: 100, isPinned: true });
  expect([rounds.isExhausted, rounds.mayDiscard]).toEqual([true, true]);
});

it('what upkeep took on a roomy disk does not count against its first round', () => {
  const { rounds } = roundsWith({ freeMib: 10_000 });
  rounds.take(5_000 * MIB);
  for (const freeMib of [800, 700]) rounds.measured({ freeBytes: freeMib * MIB, isPinned: false });
  expect(rounds.isSpent).toBe(false);
});
