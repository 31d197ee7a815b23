import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { eachTurn } from '../../host/turn.js';
import { FullExchange } from '../../sim/gossip/full-exchange.js';
import {
  figuresBetween,
  type LivenessFigures,
  type LivenessRun,
  type LivenessScenario,
} from '../../sim/gossip/liveness-run.js';
import { ModelRun } from '../../sim/gossip/model/model-run.js';
import { roundsToReachAll } from '../../sim/gossip/spread.js';
import { WholeRun } from '../../sim/gossip/whole/whole-run.js';
import { Scheduler } from '../../sim/scheduler.js';
import { medianOf } from '../../stdx/median.js';
import type { ReportProgress } from './report-progress.js';

export type GossipEngine = 'whole' | 'model';

export interface GossipPlan {
  readonly nodes: number;
  /** Message loss probabilities, in [0, 1). */
  readonly losses: readonly number[];
  readonly seed: number;
  readonly engine: GossipEngine;
  /** Virtual time over which suspicions and deaths are counted. */
  readonly lengthMs: number;
}

/** Gossip and failure detection results at one loss rate. */
export interface GossipRow {
  readonly lossPercent: number;
  /** Rounds for an update to reach all nodes, one entry per seed, ascending. */
  readonly rounds: readonly number[];
  readonly bytesPerNodeSecond: number;
  /** Bytes sent by all nodes over the median number of rounds. */
  readonly bytesToReachAll: number;
  readonly cpuMsToReachAll: number;
  readonly largestMessageBytes: number;
  readonly suspicions: number;
  readonly deaths: number;
}

export interface GossipReport extends GossipPlan {
  readonly cpuMsPerExchange: number;
  readonly rows: readonly GossipRow[];
}

/** Number of seeds used to measure propagation. */
const PROPAGATION_SEEDS = 5;
/** Warm-up time before counting, to let gossip reach a steady state. */
const SETTLE_MS: Readonly<Record<GossipEngine, number>> = { whole: 10_000, model: 20_000 };
const STEPS = 200;

/** Measures gossip's propagation time, cost and false positives at each loss rate. */
export async function measureGossip(
  plan: GossipPlan,
  reportProgress: ReportProgress,
): Promise<GossipReport> {
  await reportProgress(() => `timing an exchange with ${plan.nodes} nodes`);
  const cpuMsPerExchange = exchangeCpuMs(plan.nodes);
  const rows: GossipRow[] = [];
  for (const loss of plan.losses) {
    const rounds = await measurePropagation(plan, loss, reportProgress);
    const figures = await liveness(plan, loss, reportProgress);
    rows.push(rowOf(plan, { loss, rounds, figures, cpuMsPerExchange }));
  }
  return { ...plan, cpuMsPerExchange, rows };
}

interface MeasuredRun {
  readonly loss: number;
  readonly rounds: readonly number[];
  readonly figures: LivenessFigures;
  readonly cpuMsPerExchange: number;
}

function rowOf(
  plan: GossipPlan,
  { loss, rounds, figures, cpuMsPerExchange }: MeasuredRun,
): GossipRow {
  const { nodes, lengthMs } = plan;
  const bytesPerNodeSecond = (figures.sentBytes * 1000) / (nodes * lengthMs);
  const median = medianOf(rounds);
  const exchanges = nodes * GOSSIP_LIMITS.fanout * median;
  return {
    lossPercent: loss * 100,
    rounds,
    bytesPerNodeSecond,
    bytesToReachAll: (bytesPerNodeSecond * nodes * median * GOSSIP_LIMITS.intervalMs) / 1000,
    cpuMsToReachAll: cpuMsPerExchange * exchanges,
    largestMessageBytes: figures.largestMessageBytes,
    suspicions: figures.suspicions,
    deaths: figures.deaths,
  };
}

/**
 * Returns the median CPU time for both sides of one exchange with full tables, after JIT warm-up.
 */
function exchangeCpuMs(nodes: number): number {
  const exchange = new FullExchange(nodes);
  const count = Math.min(300, Math.max(7, Math.ceil(60_000 / nodes)));
  const costsMs = Array.from({ length: count }, (_, i) => {
    exchange.pass();
    const before = process.cpuUsage();
    exchange.exchange(i * 7919);
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1000;
  });
  return medianOf(costsMs.slice(count >> 1));
}

async function measurePropagation(
  { nodes, seed }: GossipPlan,
  loss: number,
  reportProgress: ReportProgress,
): Promise<readonly number[]> {
  const rounds: number[] = [];
  for (let i = 0; i < PROPAGATION_SEEDS; i++) {
    await reportProgress(
      () => `${percent(loss)} loss: propagating update ${i + 1} of ${PROPAGATION_SEEDS}`,
    );
    rounds.push(roundsToReachAll({ nodes, loss, seed: seed + i }));
  }
  return rounds.sort((a, b) => a - b);
}

async function liveness(
  plan: GossipPlan,
  loss: number,
  reportProgress: ReportProgress,
): Promise<LivenessFigures> {
  const { nodes, seed, engine, lengthMs } = plan;
  await reportProgress(() => `${percent(loss)} loss: starting ${nodes} nodes`);
  const run = await runOf(engine, { nodes, loss, seed });
  await pass(run, SETTLE_MS[engine], () =>
    reportProgress(() => `${percent(loss)} loss: waiting for gossip to settle`),
  );
  const before = run.figures();
  let passedMs = 0;
  await pass(run, lengthMs, (stepMs) => {
    passedMs += stepMs;
    return reportProgress(() => {
      const { suspicions, deaths } = figuresBetween(before, run.figures());
      const part = ((100 * passedMs) / lengthMs).toFixed(0);
      return `${percent(loss)} loss: ${part} %, ${suspicions} suspicions, ${deaths} deaths, all false`;
    });
  });
  return figuresBetween(before, run.figures());
}

async function runOf(engine: GossipEngine, scenario: LivenessScenario): Promise<LivenessRun> {
  return engine === 'whole'
    ? WholeRun.of(scenario, new Scheduler(eachTurn))
    : new ModelRun(scenario);
}

/** Advances time in steps so that progress can be reported. */
async function pass(
  run: LivenessRun,
  durationMs: number,
  stepped: (stepMs: number) => Promise<void>,
): Promise<void> {
  for (let step = 0; step < STEPS; step++) {
    await run.advance(durationMs / STEPS);
    await stepped(durationMs / STEPS);
  }
}

function percent(loss: number): string {
  return `${Number((loss * 100).toFixed(2))} %`;
}
