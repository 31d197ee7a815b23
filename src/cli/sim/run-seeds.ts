import { shapeOf } from '../../sim/data-centres/layout.js';
import { formatScenario } from '../../sim/faults/format-scenario.js';
import type { Scenario } from '../../sim/faults/scenario.js';
import { minimize } from '../../sim/faults/shrink-schedule.js';
import type { SimReport } from '../../sim/run/report.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import { NO_TOTALS, withRun, type Totals } from '../../sim/run/totals.js';
import { violationTimeline, type ViolationEntry } from '../../sim/run/violation-timeline.js';
import type { Violation } from '../../sim/workload/history.js';
import type { SeedRange } from './sim-flags.js';
import type { SimRunner } from './sim-runner.js';

/** The summary of one seed. */
interface SeedLine {
  readonly seed: number;
  readonly traceHash: string;
  readonly violations: number;
}

/** A seed that violated a rule. */
export interface FoundSeed {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** The timeline around the first violation. */
  readonly timeline: readonly ViolationEntry[];
  /** The smallest failing scenario, in scenario-file syntax. Undefined if it was not minimised. */
  readonly minimized: string | undefined;
}

export interface Campaign {
  readonly totals: Totals;
  readonly lines: readonly SeedLine[];
  /** The first few failing seeds. */
  readonly found: readonly FoundSeed[];
  /** Real time spent on runs, excluding replays and minimisation. */
  readonly realMs: number;
}

export const NO_CAMPAIGN: Campaign = { totals: NO_TOTALS, lines: [], found: [], realMs: 0 };

export interface CampaignPlan {
  readonly seeds: SeedRange;
  readonly options: Omit<SimOptions, 'seed'>;
  /** Each seed chooses its own data centres and nodes. */
  readonly hasRandomShape?: boolean | undefined;
  readonly minimize: boolean;
}

/** The options of one seed in a campaign. */
export function optionsOf({ options, hasRandomShape }: CampaignPlan, seed: number): SimOptions {
  return { ...options, ...(hasRandomShape === true ? shapeOf(seed) : {}), seed };
}

export interface CampaignWatch {
  readonly nowMs: () => number;
  readonly ran: (campaign: Campaign) => Promise<void>;
  /** Called immediately, because a campaign may run for hours. */
  readonly broke: (seed: number, violation: Violation) => Promise<void>;
  readonly minimizing: (seed: number, tried: number) => Promise<void>;
  /** Reports progress within runs. `more` sums their elapsed fractions of virtual time. */
  readonly working: (campaign: Campaign, more: number) => Promise<void>;
}

/** Maximum timelines per campaign. More would be repetitive. */
const MAX_TIMELINES = 3;
/** Maximum runs spent minimising one seed. */
const MINIMIZE_RUNS = 80;

/** Runs the seeds at the runner's concurrency and investigates the first few failures. */
export async function runSeeds(
  plan: CampaignPlan,
  watch: CampaignWatch,
  runner: SimRunner,
): Promise<Campaign> {
  let campaign = NO_CAMPAIGN;
  const lines: SeedLine[] = [];
  const shares = new Map<number, number>();
  const start = (seed: number): Promise<SimReport> =>
    runner.run(optionsOf(plan, seed), (passedMs, ofMs) => {
      shares.set(seed, passedMs / ofMs);
      const more = shares.values().reduce((sum, share) => sum + share, 0);
      return watch.working(campaign, more);
    });
  let startMs = watch.nowMs();
  for await (const report of inOrder(plan.seeds, runner.ahead, start)) {
    const realMs = campaign.realMs + watch.nowMs() - startMs;
    const { seed, traceHash, violations } = report;
    if (violations[0] !== undefined) await watch.broke(seed, violations[0]);
    const follows = violations.length > 0 && campaign.found.length < MAX_TIMELINES;
    // Minimise only the first failure, because it costs as much as a hundred seeds.
    const follow = { ...plan, minimize: plan.minimize && campaign.found.length === 0 };
    const found = follows ? [await followUp(follow, report, { watch, runner })] : [];
    lines.push({ seed, traceHash, violations: violations.length });
    shares.delete(seed);
    campaign = {
      totals: withRun(campaign.totals, report),
      lines,
      found: [...campaign.found, ...found],
      realMs,
    };
    await watch.ran(campaign);
    startMs = watch.nowMs();
  }
  return campaign;
}

/** Keeps up to `ahead` runs in flight and yields their reports in seed order. */
async function* inOrder(
  { from, to }: SeedRange,
  ahead: number,
  start: (seed: number) => Promise<SimReport>,
): AsyncGenerator<SimReport> {
  const started: Promise<SimReport>[] = [];
  for (let next = from; ;) {
    while (next <= to && started.length < ahead) {
      const run = start(next++);
      // A run may fail before it is awaited. The error surfaces when it is.
      run.catch(() => undefined);
      started.push(run);
    }
    const first = started.shift();
    if (first === undefined) return;
    yield await first;
  }
}

/** Replays a seed with its key traced to build the timeline, and minimises it on request. */
async function followUp(
  plan: CampaignPlan,
  report: SimReport,
  tools: { readonly watch: CampaignWatch; readonly runner: SimRunner },
): Promise<FoundSeed> {
  const { seed, violations } = report;
  const [first] = violations;
  const key = first?.key;
  const followed =
    key === undefined ? report : await tools.runner.run({ ...optionsOf(plan, seed), follow: key });
  const timeline = first === undefined ? [] : violationTimeline(followed, first);
  const minimized = plan.minimize
    ? formatScenario(
        await smallest(report, {
          ...tools,
          options: plan.options,
        }),
      )
    : undefined;
  return { seed, violations, timeline, minimized };
}

interface FollowUp {
  readonly watch: CampaignWatch;
  readonly runner: SimRunner;
  /** The options of the original run. Ring changes and router faults depend only on the seed. */
  readonly options: CampaignPlan['options'];
}

async function smallest(
  { seed, nodes, hosts, racks, dcs, clients, minutes, graceMs, schedule, violations }: SimReport,
  { watch, runner, options }: FollowUp,
): Promise<Scenario> {
  // The timeline covers the first violation, so the smaller run must violate the same rule.
  const broken = violations[0]?.rule;
  const start: Scenario = {
    name: `seed-${seed}`,
    description: `Breaks ${broken} with seed ${seed}.`,
    nodes,
    hosts,
    racks,
    dcs,
    clients,
    minutes,
    graceMs,
    faults: schedule,
  };
  let tried = 0;
  const { scenario } = await minimize(
    start,
    async (candidate) => {
      tried += 1;
      await watch.minimizing(seed, tried);
      const smaller = await runner.run({ ...options, ...candidate, seed });
      return smaller.violations.some(({ rule }) => rule === broken);
    },
    MINIMIZE_RUNS,
  );
  return scenario;
}
