import type { ViolationEntry } from '../../sim/run/violation-timeline.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount, formatRate } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Campaign, FoundSeed } from './run-seeds.js';

/** Describes a campaign and how to replay it. */
export interface Replay {
  /** A summary of its size and faults. */
  readonly of: string;
  /** The scenario's description, or empty. */
  readonly about: string;
  readonly command: (seed: number) => string;
  /** Returns the replay command for a scenario file. */
  readonly commandFor: (seed: number, file: string) => string;
}

/** Renders a campaign's counters, then each violation with its timeline and replay command. */
export function renderCampaign(campaign: Campaign, replay: Replay, options: RenderOptions): string {
  const { totals, lines, found } = campaign;
  const single = lines.length === 1 ? lines[0] : undefined;
  const verdict =
    totals.found === 0
      ? options.paint(
          'ok',
          totals.seeds === 1 ? 'no rule broken' : `no rule broken in ${totals.seeds} seeds`,
        )
      : options.paint('bad', brokenText(campaign));
  return document([
    single === undefined ? verdict : `seed ${single.seed}  ${verdict}  trace ${single.traceHash}`,
    replay.of,
    ...(replay.about === '' ? [] : [cleanText(replay.about)]),
    ...countLines(campaign, options),
    ...found.flatMap((one) => foundLines(one, replay, options)),
    ...(totals.found > found.length
      ? ['', `${totals.found - found.length} more: ${seedsWithout(campaign)}`]
      : []),
  ]);
}

/** Summarises the failures: the violated rules for one seed, or the number of failing seeds. */
function brokenText({ totals: { seeds, found: broke }, found }: Campaign): string {
  if (seeds > 1) return `rules broken by ${broke} of ${seeds} seeds, ${seeds - broke} clean`;
  const rules = new Set(found.flatMap(({ violations }) => violations.map(({ rule }) => rule)));
  return `broken: ${[...rules].join(', ')}`;
}

/**
 * `8 of 50 seeds  17.2%  0 found  63 a minute  x64  40s left`. `more` is the progress, in seeds, of
 * runs not yet reported.
 */
export function renderProgress(campaign: Campaign, count: number, more = 0): string {
  const { totals, realMs } = campaign;
  const percent = ((totals.seeds + more) * 100) / count;
  const done = `${totals.seeds} of ${count} ${count === 1 ? 'seed' : 'seeds'}  ${percent.toFixed(1)}%  ${totals.found} found`;
  if (totals.seeds === 0) return done;
  const rate = formatRate((totals.seeds * 60_000) / Math.max(realMs, 1));
  const ratio = formatCount(Math.round(totals.virtualMs / Math.max(realMs, 1)));
  const leftMs = (realMs / totals.seeds) * (count - totals.seeds);
  return `${done}  ${rate} a minute  x${ratio}  ${formatDuration(leftMs)} left`;
}

/** Formats the simulation speed, in seeds per minute and relative to real time. */
function renderPace({ totals, realMs }: Campaign): string {
  const minutes = Math.max(realMs, 1) / 60_000;
  const ratio = totals.virtualMs / Math.max(realMs, 1);
  const pace = `${formatRate(totals.seeds / minutes)} seeds a minute, ${formatCount(Math.round(ratio))} times as fast as real time`;
  return `${formatDuration(totals.virtualMs)} of virtual time in ${formatDuration(realMs)}: ${pace}`;
}

function countLines(campaign: Campaign, options: RenderOptions): readonly string[] {
  const { totals } = campaign;
  const { operations, linearized, forgotten, available } = totals;
  const changes = Object.entries(totals.ringChanges).map(([kind, count]) => `${kind} ${count}`);
  const { status, dashboard } = totals.viewBytes;
  const sizes = [`status ${formatSize(status)}`, `dashboard ${formatSize(dashboard)}`];
  const availability = [
    `had to succeed ${formatCount(available.operations)}`,
    available.duringCuts === 0
      ? ''
      : `of those during a cut between data centres ${formatCount(available.duringCuts)}`,
  ];
  const { routerFaults, mergedWrites, cacheHits } = totals.trafficCounts;
  const traffic = [
    `router faults ${formatCount(routerFaults)}`,
    `merged writes ${formatCount(mergedWrites)}`,
    `cache hits ${formatCount(cacheHits)}`,
  ];
  const branches = Object.values(totals.buggified).reduce((sum, count) => sum + count, 0);
  return [
    renderPace(campaign),
    ...flow(
      [
        `operations ${formatCount(operations.total)}`,
        `acknowledged ${formatCount(operations.acknowledged)}`,
        `refused ${formatCount(operations.failed)}`,
        `unknown ${formatCount(operations.unknown)}`,
      ],
      options.width,
    ),
    ...flow(
      [
        `messages ${formatCount(totals.messages)}`,
        `restarts ${formatCount(totals.restarts)}`,
        `buggify branches ${formatCount(branches)}`,
        `linearized ${formatCount(linearized.operations)} on ${formatCount(linearized.keys)} keys`,
        `tombstones purged ${formatCount(forgotten.purged)}`,
        linearized.undecided === 0
          ? ''
          : options.paint('warn', `undecided ${linearized.undecided}`),
      ],
      options.width,
    ),
    ...(available.operations === 0 ? [] : flow(availability, options.width)),
    ...(routerFaults + mergedWrites + cacheHits === 0 ? [] : flow(traffic, options.width)),
    ...(totals.feed === undefined
      ? []
      : flow(
          [`changes delivered ${formatCount(totals.feed.changes)}`, `gaps ${totals.feed.gaps}`],
          options.width,
        )),
    ...(status === 0 ? [] : flow(sizes, options.width)),
    ...(changes.length === 0 ? [] : flow(['ring changes', ...changes], options.width)),
    ...flow(['excused', ...countsByName(totals.excused)], options.width),
    ...flow(['faults', ...countsByName(totals.faults)], options.width),
  ];
}

function countsByName(counts: Readonly<Record<string, number>>): readonly string[] {
  const sorted = Object.entries(counts).sort(([a], [b]) => (a < b ? -1 : 1));
  return sorted.length === 0 ? ['none'] : sorted.map(([name, count]) => `${name} ${count}`);
}

function foundLines(
  found: FoundSeed,
  { command, commandFor }: Replay,
  options: RenderOptions,
): readonly string[] {
  const { paint } = options;
  return [
    '',
    paint('bad', `seed ${found.seed}`),
    ...found.violations.flatMap(({ rule, atMs, message }) => [
      `  ${paint('bad', rule)} at ${clock(atMs).trim()}: ${cleanText(message)}`,
    ]),
    '',
    found.timeline.length === 0
      ? 'no timeline: no events were recorded around that time'
      : `timeline${found.violations.length > 1 ? ' of the first violation' : ''}${keyOf(found)}`,
    ...found.timeline.map(timelineLine),
    ...(found.minimized === undefined
      ? []
      : ['', 'smallest scenario found', ...indented(found.minimized)]),
    '',
    `replay: ${command(found.seed)}`,
    ...(found.minimized === undefined
      ? []
      : [`smaller: save the scenario as FILE, then run ${commandFor(found.seed, 'FILE')}`]),
  ];
}

function keyOf({ violations }: FoundSeed): string {
  const key = violations[0]?.key;
  return key === undefined ? '' : ` for key ${cleanText(key)}`;
}

function timelineLine({ atMs, who, what }: ViolationEntry): string {
  return `  ${clock(atMs)}  ${cleanText(who).padEnd(8)} ${cleanText(what)}`;
}

/** Formats virtual time in seconds, aligned up to 999 s. */
function clock(ms: number): string {
  return `${(ms / 1000).toFixed(3).padStart(7)}s`;
}

function indented(text: string): readonly string[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => `  ${line}`);
}

function seedsWithout({ lines, found }: Campaign): string {
  const shown = new Set(found.map(({ seed }) => seed));
  return lines
    .filter(({ seed, violations }) => violations > 0 && !shown.has(seed))
    .slice(0, 20)
    .map(({ seed }) => seed)
    .join(' ');
}
