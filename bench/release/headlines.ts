import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import {
  commandOf,
  count,
  failures,
  number,
  paragraphs,
  rounded,
  source,
  table,
  text,
} from './markdown.js';
import { NAMES, type FigureName } from './plan.js';
import {
  finished,
  NotMeasured,
  optionOf,
  rowsWith,
  rowWith,
  type Report,
  type Results,
  type Row,
  type Run,
} from './results.js';

/** The passages of the main benchmarks: latency, availability and the soak. */
export const HEADLINES = {
  conditions,
  latency,
  work,
  core,
  availability,
  soak,
};

/** Names the build and the machine. If the runs differ in them, it says which had which. */
function conditions(results: Results): string {
  const groups = new Map<string, string[]>();
  for (const name of NAMES) {
    const run = results[name];
    if (run === undefined || !(run.isFinished || run.reports.some((one) => 'case' in one)))
      continue;
    const where = `kv ${run.release} (commit \`${run.commit}\`) and Node.js ${run.nodeJs}, on ${run.hardware}`;
    groups.set(where, [...(groups.get(where) ?? []), `\`${name}\``]);
  }
  if (groups.size === 0) throw new NotMeasured('steady');
  const isWhole = NAMES.every((name) => results[name]?.isFinished);
  const rest = groups.size === 1 ? 'All figures' : 'The others';
  return [...groups]
    .sort(([, a], [, b]) => a.length - b.length)
    .map(([where, names], at) => {
      const which = isWhole && at === groups.size - 1 ? rest : `The figures of ${names.join(', ')}`;
      return `${which} were measured with ${where}.`;
    })
    .join('\n');
}

/** The p99 of the writes and of the reads in some rounds of a case. */
export function p99sOf({ rows }: Report, rounds: 'counted' | 'all' | 'floor'): readonly number[] {
  return ['write', 'read'].map((operation) =>
    number(rows.find((row) => row.rounds === rounds && row.operation === operation)?.p99Ms),
  );
}

/** A case of `mission`. It has no `report` if the run broke off before it, or the machine was too slow. */
interface Case {
  readonly name: string;
  readonly run: Run;
  readonly report: Report | undefined;
  /** Of the writes and of the reads, in the median round. */
  readonly p99s: readonly number[];
}

/** @throws NotMeasured */
export function casesOf(results: Results, ...figures: readonly FigureName[]): readonly Case[] {
  return figures.flatMap((figure) => {
    const run = results[figure];
    if (run === undefined) throw new NotMeasured(figure);
    const names = run.command.includes('--case') ? optionOf(run, '--case').split(',') : ['steady'];
    return names.map((name) => caseOf(run, name));
  });
}

function caseOf(run: Run, name: string): Case {
  const report = run.reports.find((one) => one.case === name && one.noResult === undefined);
  if (report === undefined) return { name, run, report, p99s: [] };
  // A report without medians has the p99 of all its rounds.
  const medians = [report.medianWriteP99Ms, report.medianReadP99Ms];
  const p99s = medians.includes(undefined) ? p99sOf(report, 'counted') : medians.map(number);
  return { name, run, report, p99s };
}

/** The run of `work` begins with the load alone, so a release measures that case twice. */
export function steadyBeforeWork(results: Results): Case | undefined {
  const steady = results.work && caseOf(results.work, 'steady');
  return steady?.report && steady;
}

/** A table of the cases that have a result, and the names of the others. */
function casesTable(
  cases: readonly Case[],
  headings: string,
  cells: (report: Report) => readonly string[],
): string {
  const rows = cases.flatMap(({ name, report, p99s }) =>
    report === undefined ? [] : [[`\`${name}\``, ...p99s.map(rounded), ...cells(report)]],
  );
  const missing = cases.filter(({ report }) => !report).map(({ name }) => `\`${name}\``);
  const totals = cases.flatMap<Row>(
    ({ report }) => report?.rows.find((row) => row.rounds === 'all') ?? [],
  );
  const commands = [...new Set(cases.map(({ run }) => `- ${commandOf(run)}`))];
  return paragraphs(
    table(`\`--case\` | write p99 ms: | read p99 ms: | ${headings}`, rows),
    missing.length > 0 && `There is no result for ${missing.join(', ')}.`,
    `${failures(totals.map(({ failed }) => failed))} These figures are from:`,
    commands.join('\n'),
  );
}

function latency(results: Results): string {
  const cases = casesOf(results, 'steady', ...(results.variants ? (['variants'] as const) : []));
  return casesTable(cases, 'rounds below 10 ms: | floor p99 ms: | floor CPU µs:', (report) => [
    report.roundsBelowGoal === undefined
      ? ''
      : `${count(report.roundsBelowGoal)} of ${count(report.counted)}`,
    rounded(Math.max(...p99sOf(report, 'floor'))),
    count(report.floorUs),
  ]);
}

function work(results: Results): string {
  const headings = 'work, MB/s: | floor CPU µs: | p99 ms of a node with its own cores:';
  const cases = [steadyBeforeWork(results) ?? [], casesOf(results, 'work', 'plans')].flat();
  return casesTable(cases, headings, (report) =>
    [report.workMBPerSecond, report.floorUs, report.ownCoreP99Ms].map((one) =>
      one === undefined ? '' : rounded(one),
    ),
  );
}

function core(results: Results): string {
  const load = rowWith(finished(results, 'core'), 'writes');
  const headings = 'rounds below 10 ms: | CPU for an operation, µs: | of the floor:';
  return paragraphs(
    `The load was ${count(load.writes)} writes and ${count(load.reads)} reads a second.`,
    casesTable(casesOf(results, 'core'), headings, (report) => [
      `${count(report.roundsBelowGoal)} of ${count(report.counted)}`,
      ...[report.nodeUs, report.floorUs].map(count),
    ]),
  );
}

export function availabilityOf(results: Results) {
  const run = finished(results, 'availability');
  const total = rowWith(run, 'allowed');
  const isMet = number(total.failed) <= number(total.allowed);
  return {
    run,
    total,
    isMet,
    tally: `${count(total.failed)} of ${count(total.calls)} calls failed`,
  };
}

function availability(results: Results): string {
  const { run, total, isMet, tally } = availabilityOf(results);
  const columns = 'calls: | failed: | over one second: | slowest ms:';
  const cells = (row: Row) => [row.calls, row.failed, row.overOneSecond, row.slowestMs].map(count);
  const events = rowsWith(run, 'planned');
  const apart = rowsWith(run, 'group').map((row) => [text(row.group), ...cells(row)]);
  const copies = rowsWith(run, 'changes');
  const sum = (field: string) => count(copies.reduce((all, row) => all + number(row[field]), 0));
  const notRun = ['upgrade', 'downgrade', 'freeze'].filter(
    (name) => !events.some(({ event }) => event === name),
  );
  return paragraphs(
    `**${tally}**, which ${isMet ? 'meets' : 'misses'} the target. ${source(run)}`,
    number(total.failedInPlanned) > 0 &&
      `**Planned work, in which no call should fail, had ${count(total.failedInPlanned)} of these failures.**`,
    table(
      `event | times: | ${columns}`,
      events.map((row) => [`\`${text(row.event)}\``, count(row.count), ...cells(row)]),
    ),
    ...notRun.map((name) => `**The run had no \`${name}\`.**`),
    apart.length > 0 && table(`calls that do not count | ${columns}`, apart),
    `Of ${count(total.keys)} keys, ${count(total.wrongKeys)} broke a [consistency rule](internals/scenarios.md#rules), and ${count(total.undecidedKeys)} had too many concurrent calls to be checked.
The consumers received ${sum('changes')} changes. At the end, their copies differed from the cluster in ${sum('wrongKeys')} keys.
The run kept ${text(total.busyCores)} cores busy.`,
  );
}

function soak(results: Results): string {
  const run = finished(results, 'soak');
  const total = rowWith(run, 'verdict');
  const p99s = [total.lastHalfWriteP99Ms, total.lastHalfReadP99Ms].map(number);
  const rising = rowsWith(run, 'level')
    .filter(({ level }) => level !== 'yes')
    .map((row) => [
      text(row.series),
      ...[row.thirdQuarter, row.lastQuarter, row.limit].map(rounded),
    ]);
  const modes = rowsWith(run, 'mode').map((row) => [
    `\`${text(row.mode)}\``,
    ...[row.writeP99Ms, row.readP99Ms].map(rounded),
  ]);
  // The manual's tests take a command at the start of a line for an example.
  const explanation = text(rowWith(run, 'explanation').explanation).replaceAll(/^(?=kv )/gm, '  ');
  return paragraphs(
    `**The run ${text(total.verdict)}.** ${rising.length === 0 ? 'Every series was level' : 'Some series still rose'}. Of ${count(total.calls)} calls, ${count(total.failedCalls)} failed and ${count(total.wrongReads)} read a wrong value.
It had ${count(total.backups)} backups and ${count(total.repairs)} repairs in ${count(total.periods)} periods, and passes only with one of each in every period. At the end, ${count(total.unreadKeys)} of ${count(total.keys)} keys could not be read.
${source(run)}`,
    rising.length > 0 &&
      table('series that rose | third quarter: | last quarter: | limit:', rising),
    `**This load ${Math.max(...p99s) < GOAL_P99_MS ? 'meets' : 'misses'} the latency target.** Over the second half, the p99 was ${rounded(p99s[0])} ms for writes and ${rounded(p99s[1])} ms for reads.`,
    modes.length > 0 && table('mode | write p99 ms: | read p99 ms:', modes),
    `For that half, [\`kv latency\`](operating/monitoring.md#latency) gave this explanation, from the nodes' own measurements:`,
    `\`\`\`text\n${explanation.replaceAll(/ +$/gm, '').trimEnd()}\n\`\`\``,
  );
}
