import type { HintReport } from '../../../src/core/views/hint-views.js';

const DOWN_MS = 192_000;
const COUNTS: Readonly<Record<string, number>> = { n1: 212_000, n2: 186_000 };

/** The hints that `holder` stores for n4 in the example cluster, just over 2 KiB each. */
export function keptForN4(holder: string): readonly HintReport[] {
  const count = COUNTS[holder];
  if (count === undefined) return [];
  const kept: HintReport = {
    target: '00000000000000n4',
    count,
    bytes: count * 2400,
    oldestAgeMs: DOWN_MS,
    windowLeftMs: 3 * 3_600_000 - DOWN_MS,
    bytesPerSecond: 0,
    state: 'waiting',
  };
  return [kept];
}
