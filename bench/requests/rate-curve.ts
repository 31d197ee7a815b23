import { openLoop } from '../../src/cli/bench/loops.js';
import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { medianOf } from '../../src/stdx/median.js';
import { clock } from '../support/closed-loop.js';

/** What a store did at one fixed rate. The latencies are those of the median round. */
export interface RatePoint {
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

/** The rates take turns, so that a slow moment of the machine spoils one round of each at most. */
export async function curveInTurns(
  rates: readonly number[],
  rounds: number,
  run: (perSecond: number) => Promise<Tally>,
): Promise<readonly RatePoint[]> {
  const steps = rates.map((perSecond) => ({ perSecond, tallies: [] as Tally[] }));
  for (let round = 0; round < rounds; round++)
    for (const { perSecond, tallies } of steps) tallies.push(await run(perSecond));
  return steps.map(({ perSecond, tallies }) => pointOf(perSecond, tallies));
}

/** The last point of a rising curve before one misses the goal. It is the first, if that misses. */
export function lastQuickOf(curve: readonly RatePoint[]): RatePoint | undefined {
  const missed = curve.findIndex(({ p99Ms, failed }) => p99Ms >= GOAL_P99_MS || failed > 0);
  return missed < 0 ? curve.at(-1) : curve[Math.max(0, missed - 1)];
}
