import { Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { EXIT, Interrupted } from '../../cli/errors/exit-codes.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { Progress } from '../../cli/output/progress.js';
import { renderCampaign, renderProgress } from '../../cli/sim/render-campaign.js';
import {
  NO_CAMPAIGN,
  optionsOf,
  runSeeds,
  type Campaign,
  type CampaignPlan,
} from '../../cli/sim/run-seeds.js';
import {
  faultsOf,
  jobsOf,
  RANDOM_DCS,
  seedRange,
  SIM_SIZE_FLAGS,
  sizeOf,
  trafficOf,
} from '../../cli/sim/sim-flags.js';
import { withSimHost } from '../../cli/sim/sim-host.js';
import { inThisThread } from '../../cli/sim/sim-runner.js';
import { withSimWorkers } from '../../cli/sim/sim-workers.js';
import type { ScheduledFault } from '../../sim/faults/fault.js';
import {
  FAULT_FREE_START_MS,
  faultsEndMs,
  type Intensity,
} from '../../sim/faults/random-schedule.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import type { Violation } from '../../sim/workload/history.js';

const RANDOM_SEEDS = 1_000_000;

/**
 * Simulates whole clusters in one process with virtual time and seeded faults, then checks the
 * history.
 */
export default class SimRun extends BaseCommand {
  static override readonly summary = 'simulate a cluster under faults and check its guarantees';

  static override readonly description =
    paragraphs(`Runs the real node and client code in one process, in virtual time. The seed determines the network, disk, clock and process faults.
The same seed reproduces the same run event by event, with the same trace hash.

After the run, every rule is checked: no acknowledged write is lost, reads never go back in time, reads return only written values,
replicas converge, there is one metadata log, and no node is falsely marked down. Keys that should be linearizable are checked too.

Exits with 0 if all rules hold and 1 otherwise. With --seeds, -o ndjson prints one document per seed, in order. See docs/internals/scenarios.md
for the rules and the scenario file syntax.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --seed 42',
    '<%= config.bin %> <%= command.id %> --seeds 1..100 --minutes 2',
    '<%= config.bin %> <%= command.id %> --faults test/scenarios/rolling-restart.txt',
    '<%= config.bin %> <%= command.id %> --seed 42 --ring-changes',
    '<%= config.bin %> <%= command.id %> --seeds 1..20 --dcs random --mode siblings',
    '<%= config.bin %> <%= command.id %> --seeds 1..20 --routers 2 --hot-keys',
    '<%= config.bin %> <%= command.id %> --seed 42 --minimize --json',
  ];

  static override readonly flags = {
    seed: Flags.string({
      summary: 'random seed [default: chosen at random]',
      exclusive: ['seeds'],
    }),
    seeds: Flags.string({ summary: 'range of seeds, A..B; one run per seed' }),
    jobs: Flags.string({
      char: 'j',
      summary:
        'seeds to run in parallel [default: one per CPU, limited to one per GiB of free memory]',
    }),
    ...SIM_SIZE_FLAGS,
    faults: Flags.string({
      summary: 'none, light, heavy, aftermath, or a scenario file',
      helpValue: 'KIND|FILE',
      default: 'heavy',
    }),
    mode: Flags.option({
      summary:
        'namespace mode of the workload; redis uses the Redis protocol, and bank transactions across tags',
      options: ['lww', 'serial', 'siblings', 'redis', 'bank'] as const,
      default: 'lww',
    })(),
    'ring-changes': Flags.boolean({
      summary: 'add, remove and kill nodes and change replication during the run',
    }),
    compression: Flags.boolean({ summary: 'switch compression on and off, and compact nodes' }),
    feed: Flags.boolean({ summary: 'turn the change feed on, and check the copies built from it' }),
    churn: Flags.boolean({ summary: 'write ever new keys, and purge expired values early' }),
    'full-disks': Flags.boolean({
      summary: 'end the run by filling the disks with data, which must then be freed',
    }),
    heal: Flags.boolean({
      summary: 'turn healing on and let a machine die for good; needs 4 nodes in a data centre',
    }),
    routers: Flags.string({
      summary: 'number of routers, which most clients then use; routers have faults too',
    }),
    'hot-keys': Flags.boolean({
      summary: 'make keys hot in bursts, and let some reads accept a cached copy',
    }),
    minimize: Flags.boolean({
      summary: 'shrink the first failing run and print it as a scenario',
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(SimRun);
    const given = seedRange(flags.seed, flags.seeds);
    const random = Math.floor(Math.random() * RANDOM_SEEDS);
    const seeds = given ?? { from: random, to: random };
    const jobs = jobsOf(flags.jobs, seeds);
    const faults = await faultsOf(flags.faults);
    const scenario = typeof faults === 'string' ? undefined : faults;
    const file = flags.faults;
    const size = sizeOf(flags, scenario === undefined ? undefined : { file, scenario });
    const { heal, compression, feed, churn } = flags;
    const drills = { ringChanges: flags['ring-changes'], heal, compression, feed, churn };
    const schedule = typeof faults === 'string' ? faults : faults.faults;
    const mode = flags.mode === 'lww' ? undefined : flags.mode;
    const { graceMs, hosts, racks } = scenario ?? {};
    const traffic = trafficOf(flags, size);
    const options = {
      ...size,
      ...traffic,
      mode,
      faults: schedule,
      graceMs,
      hosts,
      racks,
      ...drills,
      fullDisks: flags['full-disks'],
    };
    if (isFaultFree(schedule, size.minutes))
      await this.note(
        scenario === undefined
          ? `no faults will be injected: a run of ${size.minutes} minutes ends before they start`
          : `${file} has no faults to inject`,
      );
    const hasRandomShape = flags.dcs === RANDOM_DCS;
    const plan = { seeds, options, hasRandomShape, minimize: flags.minimize, jobs };
    const campaign = await this.#runSeeds(plan);
    const shape = shapeOfAll(plan);
    const extras = extrasOf(options);
    const changes = extras.map((words) => ` --${words}`).join('');
    const replay = {
      of: `${describeShape(shape)}  ${size.clients} clients  ${size.minutes} virtual minutes  faults ${file}${extras.map((words) => `  ${words.replace('-', ' ')}`).join('')}${jobs > 1 ? `  ${jobs} parallel jobs` : ''}`,
      about: scenario?.description ?? '',
      command: (seed: number): string => {
        const sizes = sizeFlagsOf(optionsOf(plan, seed));
        return `kv sim run --seed ${seed} ${sizes} --faults ${shellWord(file)}${changes}`;
      },
      commandFor: (seed: number, scenarioFile: string): string =>
        `kv sim run --seed ${seed} --faults ${scenarioFile}${changes}`,
    };
    const { command } = replay;
    await this.print({
      result: resultOf(campaign, { ...size, ...shape, faults: file, jobs, command }),
      text: (renderOptions) => renderCampaign(campaign, replay, renderOptions),
      exit: campaign.totals.found > 0 ? EXIT.ruleBroken : undefined,
    });
  }

  /** Prints the document for the latest seed. The campaign summary follows at the end. */
  async #printLast({ lines }: Campaign): Promise<void> {
    await this.print({ result: { ...lines.at(-1) }, text: () => '' });
  }

  async #runSeeds(plan: CampaignPlan & { readonly jobs: number }): Promise<Campaign> {
    const nowMs = (): number => performance.now();
    const progress = new Progress(this, this.quiet);
    const { from, to } = plan.seeds;
    const count = to - from + 1;
    let ran = NO_CAMPAIGN;
    let found = 0;
    const watch = {
      nowMs,
      ran: async (campaign: Campaign): Promise<void> => {
        ran = campaign;
        if (count > 1 && this.format === 'ndjson') await this.#printLast(campaign);
        await progress.print(() => renderProgress(campaign, count));
      },
      working: (campaign: Campaign, more: number): Promise<void> =>
        progress.print(() => renderProgress(campaign, count, more)),
      broke: async (seed: number, { rule, message }: Violation): Promise<void> => {
        found += 1;
        if (count === 1 && !plan.minimize) return;
        await progress.end();
        await this.note(`seed ${seed} broke ${rule}: ${message}`);
      },
      minimizing: (seed: number, tried: number): Promise<void> =>
        progress.print(() => `seed ${seed}: shrinking, attempt ${tried}`),
    };
    try {
      return plan.jobs === 1
        ? await withSimHost((host) => runSeeds(plan, watch, inThisThread(host)))
        : await withSimWorkers(plan.jobs, (runner) => runSeeds(plan, watch, runner));
    } catch (error) {
      await progress.end();
      if (error instanceof Interrupted && count > 1) {
        const { seeds: done } = ran.totals;
        await this.note(
          `interrupted after ${done} of ${count} seeds, ${found} found; continue with --seeds ${from + done}..${to}`,
        );
      }
      throw error;
    } finally {
      await progress.end();
    }
  }
}

/** The flags that change the workload, without their dashes. */
function extrasOf(options: CampaignPlan['options']): readonly string[] {
  const { mode, ringChanges, routers, hotKeys } = options;
  return [
    ...(mode === undefined ? [] : [`mode ${mode}`]),
    ...(ringChanges === true ? ['ring-changes'] : []),
    ...(options.heal === true ? ['heal'] : []),
    ...(options.compression === true ? ['compression'] : []),
    ...(options.fullDisks === true ? ['full-disks'] : []),
    ...(options.feed === true ? ['feed'] : []),
    ...(routers === undefined ? [] : [`routers ${routers}`]),
    ...(options.churn === true ? ['churn'] : []),
    ...(hotKeys === true ? ['hot-keys'] : []),
  ];
}

/** Whether faults or a scenario were requested but no fault can occur. */
function isFaultFree(faults: Intensity | readonly ScheduledFault[], minutes: number): boolean {
  if (typeof faults !== 'string') return faults.length === 0;
  return faults !== 'none' && faultsEndMs(minutes * 60_000, faults) <= FAULT_FREE_START_MS;
}

/** The nodes and data centres of a campaign. There is no number of nodes if the seeds differ. */
interface CampaignShape {
  readonly nodes: number | undefined;
  readonly dcs: number | typeof RANDOM_DCS | undefined;
}

function shapeOfAll(plan: CampaignPlan): CampaignShape {
  const { from, to } = plan.seeds;
  if (plan.hasRandomShape === true && from < to) return { nodes: undefined, dcs: RANDOM_DCS };
  const { nodes, dcs } = optionsOf(plan, from);
  return { nodes, dcs };
}

function describeShape({ nodes, dcs = 1 }: CampaignShape): string {
  if (nodes === undefined) return '2 or 3 data centres';
  return dcs === 1 ? `${nodes} nodes` : `${nodes} nodes in ${dcs} data centres`;
}

function sizeFlagsOf({ nodes, dcs, clients, minutes }: SimOptions): string {
  const inDcs = dcs === undefined ? '' : ` --dcs ${dcs}`;
  return `--nodes ${nodes}${inDcs} --clients ${clients} --minutes ${minutes}`;
}

/** Quotes a word for the shell. */
function shellWord(word: string): string {
  return /^[\w./:@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

interface Setting extends CampaignShape {
  readonly clients: number;
  readonly minutes: number;
  readonly faults: string;
  readonly jobs: number;
  readonly command: (seed: number) => string;
}

function resultOf(
  { totals: { faults: struck, ...totals }, lines, found, realMs }: Campaign,
  { command, ...setting }: Setting,
): object {
  const [only] = lines;
  return {
    ...setting,
    ...(lines.length === 1 ? { seed: only?.seed, traceHash: only?.traceHash } : {}),
    ...totals,
    struck,
    realMs: Math.round(realMs),
    seedsPerSecond: (totals.seeds * 1000) / Math.max(realMs, 1),
    virtualToReal: totals.virtualMs / Math.max(realMs, 1),
    runs: lines,
    failures: found.map((one) => ({ ...one, replay: command(one.seed) })),
  };
}
