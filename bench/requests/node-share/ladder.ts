import { GOAL_P99_MS } from '../../../src/cli/bench/rate-search.js';

/** One miss can be a bad moment of the machine. */
const MISSES_IN_A_ROW = 2;

export interface Attempt {
  readonly failed: number;
  readonly medianWriteP99Ms: number;
  readonly medianReadP99Ms: number;
}

export function holds({ failed, medianWriteP99Ms, medianReadP99Ms }: Attempt): boolean {
  return failed === 0 && Math.max(medianWriteP99Ms, medianReadP99Ms) < GOAL_P99_MS;
}

/**
 * Climbs rising shares in short runs until two in a row miss. The highest that held must then hold
 * a long run, or else the next lower one must. The last run is a long one, even if no share holds.
 */
export async function highestHeld(
  shares: readonly number[],
  isHeld: (share: number, run: 'short' | 'long') => Promise<boolean>,
): Promise<number | undefined> {
  let highest = 0;
  let misses = 0;
  for (const [at, share] of shares.entries()) {
    if (await isHeld(share, 'short')) [highest, misses] = [at, 0];
    else if (++misses === MISSES_IN_A_ROW) break;
  }
  for (const share of shares.slice(0, highest + 1).reverse())
    if (await isHeld(share, 'long')) return share;
  return undefined;
}
