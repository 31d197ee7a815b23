import { formatScenario } from '../../sim/faults/format-scenario.js';
import type { Scenario } from '../../sim/faults/scenario.js';
import { minimize } from '../../sim/faults/shrink-schedule.js';
import type { SimReport } from '../../sim/run/report.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import { storyOf, type StoryLine } from '../../sim/run/story.js';
import { NO_TOTALS, withRun, type Totals } from '../../sim/run/totals.js';
import type { Violation } from '../../sim/workload/history.js';
import type { SeedRange } from './sim-flags.js';
import type { SimRunner } from './sim-runner.js';

/** One seed, as it is told. */
interface SeedLine {
  readonly seed: number;
  readonly traceHash: string;
  readonly violations: number;
}

/** A seed that broke a rule. */
export interface FoundSeed {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** What happened around the first violation. */
  readonly story: readonly StoryLine[];
  /** The smallest scenario that still breaks the rule, as a file; undefined when it was not asked for. */
  readonly minimized: string | undefined;
}

export interface Campaign {
  readonly totals: Totals;
  readonly lines: readonly SeedLine[];
  /** The first ones that were found. */
  readonly found: readonly FoundSeed[];
  /** Real time of the runs, without what followed up on those that broke a rule. */
  readonly realMs: number;
}

export const NO_CAMPAIGN: Campaign = { totals: NO_TOTALS, lines: [], found: [], realMs: 0 };

export interface CampaignPlan {
  readonly seeds: SeedRange;
  readonly options: Omit<SimOptions, 'seed'>;
  readonly minimize: boolean;
}

export interface CampaignWatch {
  readonly nowMs: () => number;
  readonly ran: (campaign: Campaign) => Promise<void>;
  /** Told at once: the campaign may last for hours. */
  readonly broke: (seed: number, violation: Violation) => Promise<void>;
  readonly minimizing: (seed: number, tried: number) => Promise<void>;
  /** Within seeds: how many more have passed, by the shares of their virtual time. */
  readonly working: (campaign: Campaign, more: number) => Promise<void>;
}

/** Stories told in one campaign: more of them say the same. */
const STORIES = 3;
/** Runs that minimizing one seed may take. */
const MINIMIZE_RUNS = 80;

/** Runs seed after seed, as many at once as the runner does, and follows up on the first that break a rule. */
export async function runSeeds(
  plan: CampaignPlan,
  watch: CampaignWatch,
  runner: SimRunner,
): Promise<Campaign> {
  let campaign = NO_CAMPAIGN;
  const lines: SeedLine[] = [];
  const shares = new Map<number, number>();
  const start = (seed: number): Promise<SimReport> =>
    runner.run({ ...plan.options, seed }, (passedMs, ofMs) => {
      shares.set(seed, passedMs / ofMs);
      const more = [...shares.values()].reduce((sum, share) => sum + share, 0);
      return watch.working(campaign, more);
    });
  let startMs = watch.nowMs();
  for await (const report of inOrder(plan.seeds, runner.ahead, start)) {
    const realMs = campaign.realMs + watch.nowMs() - startMs;
    const { seed, traceHash, violations } = report;
    if (violations[0] !== undefined) await watch.broke(seed, violations[0]);
    const follows = violations.length > 0 && campaign.found.length < STORIES;
    // One small scenario is enough to begin with, and each takes as long as a hundred seeds.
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

/** Starts some of the runs ahead, and gives what each ends with in the order of the seeds. */
async function* inOrder(
  { from, to }: SeedRange,
  ahead: number,
  start: (seed: number) => Promise<SimReport>,
): AsyncGenerator<SimReport> {
  const started: Promise<SimReport>[] = [];
  for (let next = from; ;) {
    while (next <= to && started.length < ahead) {
      const run = start(next++);
      // It may fail before its turn; then it is told.
      run.catch(() => undefined);
      started.push(run);
    }
    const first = started.shift();
    if (first === undefined) return;
    yield await first;
  }
}

/** Runs a seed again with its key followed, for the story, and makes it smaller if that is wanted. */
async function followUp(
  plan: CampaignPlan,
  report: SimReport,
  tools: { readonly watch: CampaignWatch; readonly runner: SimRunner },
): Promise<FoundSeed> {
  const { seed, violations } = report;
  const [first] = violations;
  const key = first?.key;
  const followed =
    key === undefined ? report : await tools.runner.run({ ...plan.options, seed, follow: key });
  const story = first === undefined ? [] : storyOf(followed, first);
  const minimized = plan.minimize
    ? formatScenario(await smallest(report, { ...tools, ringChanges: plan.options.ringChanges }))
    : undefined;
  return { seed, violations, story, minimized };
}

interface FollowUp {
  readonly watch: CampaignWatch;
  readonly runner: SimRunner;
  /** As in the run that is made smaller: what is ordered about the ring follows from the seed alone. */
  readonly ringChanges: boolean | undefined;
}

async function smallest(
  { seed, nodes, clients, minutes, graceMs, schedule, violations }: SimReport,
  { watch, runner, ringChanges }: FollowUp,
): Promise<Scenario> {
  // The story is that of the first one: a smaller run that breaks another rule would not be of it.
  const broken = violations[0]?.rule;
  const start: Scenario = {
    name: `seed-${seed}`,
    description: `Breaks ${broken} with seed ${seed}.`,
    ...{ nodes, clients, minutes, graceMs },
    faults: schedule,
  };
  let tried = 0;
  const { scenario } = await minimize(
    start,
    async (candidate) => {
      tried += 1;
      await watch.minimizing(seed, tried);
      const smaller = await runner.run({ ...candidate, seed, ringChanges });
      return smaller.violations.some(({ rule }) => rule === broken);
    },
    MINIMIZE_RUNS,
  );
  return scenario;
}
