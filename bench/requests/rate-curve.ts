import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { medianOf } from '../../src/stdx/median.js';
import { clock } from '../support/closed-loop.js';

/** What a store did at one fixed rate. The latencies are those of the median round. */
interface RatePoint {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failed: number;
}

export async function roundAt(
  perSecond: number,
  durationMs: number,
  operate: (n: number) => Promise<unknown>,
): Promise<Tally> {
  const tally = new Tally();
  await openLoop({ clock, perSecond, durationMs, tally: () => tally }, operate);
  return tally;
}

export function pointOf(perSecond: number, rounds: readonly Tally[]): RatePoint {
  const msAt = (percent: number): number =>
    Number(medianOf(rounds.map((round) => round.all().percentile(percent))).toFixed(1));
  const failed = rounds.reduce((sum, round) => sum + round.failed + round.missed, 0);
  return { perSecond, p50Ms: msAt(50), p99Ms: msAt(99), failed };
}
