import { randomInt } from 'node:crypto';
import { garbageShareOf, type LogFigures } from '../../../src/core/views/log-views.js';
import type { StorageView } from '../../../src/core/views/storage-views.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { defined } from '../../../test/support/defined.js';
import { printReport } from '../../support/report.js';
import { SPACE, trendOf, type Trend } from '../../support/trends.js';
import { rounded } from '../mission/results.js';
import { askAll, warmUp, type Stage } from '../mission/rounds.js';

/** The log is sampled this often while as many values as it holds are overwritten. */
const SAMPLES_PER_PASS = 50;
/** A log of a few segments rises and falls with each of them, and takes more passes to level out. */
const LIMIT = { passes: 5, bytes: 2 * 1024 ** 3 };
/** The garbage has settled once a warm-up lowers it by less than this share of the log. */
const SETTLED_FALL = 0.005;
export const BULK = { inFlight: 64, timeoutMs: 60_000 };

export async function storageOf(stage: Stage): Promise<StorageView> {
  return defined((await askAll(stage, (node, ms) => node.storage(ms)))[0]);
}

export async function logOf(stage: Stage): Promise<LogFigures> {
  return defined((await storageOf(stage)).shards[0]?.log);
}

export async function overwriteAny({ admin, data }: Stage): Promise<void> {
  const n = randomInt(data.keys);
  await admin.put(data.key(n), data.value(n), { timeoutMs: BULK.timeoutMs });
}

function garbageTrend(samples: readonly LogFigures[]): Trend {
  const points = samples.map((log, at) => ({ seconds: at + 1, value: 100 * garbageShareOf(log) }));
  return trendOf('garbage', SPACE, points);
}

/**
 * Whether the collector has freed as many bytes as are live, and the share of garbage is level. The
 * share alone is level too early, while the collector still takes the segments of the first fill.
 */
export function isSteady(samples: readonly LogFigures[]): boolean {
  const last = samples.at(-1);
  return last !== undefined && last.freedBytes >= last.neededBytes && garbageTrend(samples).isLevel;
}

/** Overwrites random keys until the log's collector is in its steady state, and prints the evidence. */
export async function reachSteadyState(stage: Stage): Promise<void> {
  const { keys, valueBytes } = stage.options;
  const length = Math.ceil(keys / SAMPLES_PER_PASS);
  const samples: LogFigures[] = [];
  const overwrittenBytes = (): number => samples.length * length * valueBytes;
  process.stderr.write('overwriting values until the collector is in its steady state\n');
  while (!isSteady(samples)) {
    if (overwrittenBytes() > LIMIT.passes * keys * valueBytes + LIMIT.bytes)
      throw new Error("the log's collector did not reach a steady state");
    await eachAtOnce(Array.from({ length }).keys(), BULK.inFlight, () => overwriteAny(stage));
    samples.push(await logOf(stage));
  }
  const { movedBytes, freedBytes } = defined(samples.at(-1));
  const { thirdQuarter, lastQuarter } = garbageTrend(samples);
  const row = rounded({
    dataMB: (keys * valueBytes) / 1e6,
    overwrittenMB: overwrittenBytes() / 1e6,
    movedMB: movedBytes / 1e6,
    freedMB: freedBytes / 1e6,
    thirdQuarterGarbagePercent: thirdQuarter,
    lastQuarterGarbagePercent: lastQuarter,
  });
  printReport("the collector's steady state", [row], stage.options);
}

/** Writes at full speed leave more garbage than the load does. This lets the collector catch up. */
export async function settleGarbage(stage: Stage): Promise<void> {
  for (let fall = Infinity; fall >= SETTLED_FALL;) {
    const before = garbageShareOf(await logOf(stage));
    await warmUp(stage);
    fall = before - garbageShareOf(await logOf(stage));
  }
}
