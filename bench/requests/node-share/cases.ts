import { setTimeout as sleep } from 'node:timers/promises';
import { garbageShareOf } from '../../../src/core/views/log-views.js';
import { defined } from '../../../test/support/defined.js';
import { printReport } from '../../support/report.js';
import { backup } from '../mission/background.js';
import { idle, type Case } from '../mission/cases.js';
import { counts, hasResult } from '../mission/counting.js';
import { ratesOf } from '../mission/options.js';
import { meanOf, repeating, rounded, type Result } from '../mission/results.js';
import {
  LEAD_IN_MS,
  leadIn,
  measure,
  roundsOf,
  warmUp,
  type Measured,
  type Stage,
} from '../mission/rounds.js';
import { highestHeld, holds, type Attempt } from './ladder.js';
import { logOf } from './steady-state.js';
import { churn, compact, drop } from './work.js';

const SHORT_ROUNDS = 3;

/**
 * The cases of one node. After a search, its work runs at half of the share that it held. A drop
 * and a compaction take garbage from the log, so they run last.
 */
export function nodeCases(): Readonly<Record<string, Case>> {
  let searched: number | undefined;
  const work =
    (run: Case): Case =>
    async (stage) => {
      const { share, workRounds: rounds } = stage.options;
      const own = atShare(stage, searched === undefined ? share : searched / 2);
      return labelled(own, await run({ ...own, options: { ...own.options, rounds } }));
    };
  return {
    async search(stage) {
      const result = await search(stage);
      searched = result.facts?.['share'];
      return result;
    },
    steady: (stage) => steady(atShare(stage, stage.options.share)),
    idle: async (stage) => labelled(stage, await idle(stage)),
    backup: work(backup),
    churn: work(churn),
    drop: work(drop),
    compact: work(compact),
  };
}

/** The node pauses for the floor, whose core its collector would otherwise use to catch up. */
function atShare(stage: Stage, share: number): Stage {
  const { options } = stage;
  const load = { ...options.load, rate: (options.load.rate * share) / options.share };
  return { ...stage, pausesNodes: true, movesData: true, options: { ...options, share, load } };
}

function labelled({ options: { share, load } }: Stage, result: Result): Result {
  return { ...result, load, facts: { share, ...ratesOf(load), ...result.facts } };
}

/** Measures rounds of the load alone, and reports what the collector and the disk did in them. */
async function steady(stage: Stage): Promise<Result> {
  const { rounds: count, roundMs, load, valueBytes } = stage.options;
  const garbage: number[] = [];
  let movedBytes = 0;
  const rounds = await roundsOf(stage, count, async (run) => {
    leadIn(stage);
    await sleep(LEAD_IN_MS);
    const before = await logOf(stage);
    const round = await run(roundMs);
    const after = await logOf(stage);
    movedBytes += after.movedBytes - before.movedBytes;
    garbage.push(100 * garbageShareOf(after));
    return round;
  });
  const facts = {
    movedMB: movedBytes / 1e6,
    leastGarbagePercent: Math.min(...garbage),
    mostGarbagePercent: Math.max(...garbage),
    diskBytesPerGetWithWrites: Math.round(meanOf(rounds, 'diskBytes') / ratesOf(load).reads),
  };
  let flaw: string | undefined;
  if (facts.diskBytesPerGetWithWrites < valueBytes) flaw = 'the values did not come from a disk';
  if (movedBytes === 0) flaw = 'the collector moved nothing';
  return labelled(stage, { rounds, facts, flaw });
}

/** Prints every run of the search, and returns the last, which is the long run at the held share. */
async function search(stage: Stage): Promise<Result> {
  const rows: object[] = [];
  let last: Result | undefined;
  const held = await highestHeld(stage.options.shares, async (share, run) => {
    const own = atShare(stage, share);
    const { isHeld, figures, result } = await (run === 'short' ? shortRun(own) : longRun(own));
    last = result;
    const row = rounded({ share, ...ratesOf(own.options.load), ...figures });
    rows.push({ run, ...row, held: isHeld ? 'yes' : 'no' });
    process.stderr.write(`  ${JSON.stringify(rows.at(-1))}\n`);
    return isHeld;
  });
  printReport('every share that was tried', rows, stage.options);
  return { ...defined(last), ...(held === undefined && { flaw: 'no share held' }) };
}

interface Run {
  readonly isHeld: boolean;
  readonly figures: Readonly<Record<string, number>>;
  readonly result?: Result;
}

async function shortRun({ kv, options }: Stage): Promise<Run> {
  const rounds: Measured[] = [];
  while (rounds.length < SHORT_ROUNDS)
    rounds.push(await measure(kv, { durationMs: options.searchMs, ...options.load }));
  const attempt = attemptOf(rounds, rounds);
  return { isHeld: holds(attempt), figures: { rounds: rounds.length, ...attempt } };
}

/** The warm-up lets the collector settle at this share, after the higher ones before it. */
async function longRun(stage: Stage): Promise<Run> {
  await warmUp(stage);
  const result = await steady(stage);
  const { rounds } = result;
  const counted = rounds.filter(counts);
  const attempt = attemptOf(rounds, hasResult(rounds) ? counted : rounds);
  const figures = { rounds: rounds.length, counted: counted.length, ...attempt };
  return { isHeld: hasResult(rounds) && holds(attempt), figures, result };
}

/** A failure counts in any round. */
function attemptOf(all: readonly Measured[], counted: readonly Measured[]): Attempt {
  const { medianWriteP99Ms, medianReadP99Ms } = repeating(counted);
  const failed = all.reduce((sum, { tally }) => sum + tally.failed + tally.missed, 0);
  return { medianWriteP99Ms, medianReadP99Ms, failed };
}
