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
} from './results.js';

/** The passages about the goals: latency, availability and the soak. */
export const HEADLINES = {
  conditions,
  latency,
  availability,
  soak,
  'steady-goal': steadyGoal,
  'work-goal': workGoal,
  'soak-goal': soakGoal,
  'availability-goal': availabilityGoal,
  'safety-goal': safetyGoal,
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
  const isUniform = groups.size === 1 && NAMES.every((name) => results[name]?.isFinished);
  return [...groups]
    .map(([where, names]) => {
      const which = isUniform ? 'All figures' : `The figures of ${names.join(', ')}`;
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

/** The cases of `mission`. If a run broke off, the cases that it had finished still count. */
function casesOf(results: Results, ...figures: readonly FigureName[]) {
  return figures.flatMap((figure) => {
    const run = results[figure];
    if (run === undefined) throw new NotMeasured(figure);
    const asked = figure === 'steady' ? [figure] : optionOf(run, '--case').split(',');
    // `restart` also runs `steady`, which shows how fast the machine was during that run.
    const names = new Set([
      ...run.reports.flatMap((one) => (one.case === 'steady' ? ['steady'] : [])),
      ...asked,
    ]);
    return [...names].map((name) => {
      const report = run.reports.find((one) => one.case === name);
      if (report === undefined) return { name, run, p99s: [], verdict: 'did not finish' };
      if (report.noResult !== undefined)
        return { name, run, report, p99s: p99sOf(report, 'all'), verdict: 'no result' };
      const p99s = p99sOf(report, 'counted');
      const verdict = Math.max(...p99s) < GOAL_P99_MS ? 'met' : '**missed**';
      return { name, run, report, p99s, verdict };
    });
  });
}

function latency(results: Results): string {
  const cases = casesOf(results, 'steady', 'work', 'plans');
  const rows = cases.map(({ name, report, p99s, verdict }) =>
    report === undefined
      ? [`\`${name}\``, '', '', '', '', '', verdict]
      : [
          `\`${name}\``,
          `${count(report.counted)} of ${count(report.rounds)}`,
          ...p99s.map((ms) => (verdict === 'no result' ? `(${rounded(ms)})` : rounded(ms))),
          rounded(Math.max(...p99sOf(report, 'floor'))),
          report.workMBPerSecond === undefined ? '' : rounded(report.workMBPerSecond),
          report.noResult === undefined ? verdict : `${verdict}: ${text(report.noResult)}`,
        ],
  );
  const totals = cases.flatMap<Row>(
    ({ report }) => report?.rows.find((row) => row.rounds === 'all') ?? [],
  );
  return paragraphs(
    table(
      '`--case` | [rounds that counted](#which-rounds-count): | write p99 ms: | read p99 ms: | floor p99 ms: | work, MB/s: | p99 below 10 ms',
      rows,
    ),
    `${failures(totals.map(({ failed }) => failed))} These figures are from:`,
    [...new Set(cases.map(({ run }) => `- ${commandOf(run)}`))].join('\n'),
  );
}

function steadyGoal(results: Results): string {
  finished(results, 'steady');
  const { p99s, verdict, report } = casesOf(results, 'steady')[0]!;
  const slow =
    report !== undefined && verdict !== 'no result' && report.counted !== report.rounds
      ? ` With the rounds in which the machine itself was slow, it was ${rounded(Math.max(...p99sOf(report, 'all')))} ms.`
      : '';
  const lead =
    verdict === 'no result' ? 'not shown, because the machine itself was too slow' : verdict;
  return `${lead}. With values of 10 KB, it was ${rounded(p99s[0])} ms for writes and ${rounded(p99s[1])} ms for reads.${slow}`;
}

const WORK: Readonly<Record<string, string>> = {
  collection: 'during garbage collection',
  restart: 'after a restart',
  tls: 'with TLS',
  disk: 'with nothing cached',
  idle: 'after an idle time',
};

function workGoal(results: Results): string {
  const cases = casesOf(results, 'work', 'plans')
    .filter(({ name }) => name !== 'steady')
    .map((one) =>
      one.verdict === 'no result' && Math.max(...one.p99s) >= GOAL_P99_MS
        ? { ...one, verdict: 'too high' }
        : one,
    );
  const list = new Intl.ListFormat('en-GB');
  const leads = {
    '**missed**': '**missed**',
    'too high': '**too high**, in runs with too few valid rounds for a verdict,',
    met: 'met',
    'no result': 'not shown',
    'did not finish': 'not measured',
  };
  const parts = Object.entries(leads).flatMap(([verdict, lead]) => {
    const items = cases
      .filter((one) => one.verdict === verdict)
      .map(({ name, p99s }) => {
        const figure = p99s.length > 0 ? ` (${rounded(Math.max(...p99s))} ms)` : '';
        return `${WORK[name] ?? `during a ${name}`}${figure}`;
      });
    return items.length === 0 ? [] : `${lead} ${list.format(items)}`;
  });
  return `${parts.join('. It was ')}.`;
}

function availabilityOf(results: Results) {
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

function availabilityGoal(results: Results): string {
  const { isMet, tally } = availabilityOf(results);
  return `${isMet ? 'met' : '**missed**'}. ${tally} during upgrades, restarts, joins, decommissions and faults. Calls that the previous release served are not counted.`;
}

function safetyGoal(results: Results): string {
  const { wrongKeys } = availabilityOf(results).total;
  return number(wrongKeys) === 0
    ? 'met in that run.'
    : `**missed** in that run, where ${count(wrongKeys)} of the keys broke a consistency rule.`;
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
  // The manual's tests take a command at the start of a line for an example.
  const explanation = text(rowWith(run, 'explanation').explanation).replaceAll(/^(?=kv )/gm, '  ');
  return paragraphs(
    `**The run ${text(total.verdict)}.** ${rising.length === 0 ? 'Every series was level' : 'Some series still rose'}. Of ${count(total.calls)} calls, ${count(total.failedCalls)} failed and ${count(total.wrongReads)} read a wrong value.
It had ${count(total.backups)} backups and ${count(total.repairs)} repairs in ${count(total.periods)} periods, and passes only with one of each in every period. At the end, ${count(total.unreadKeys)} of ${count(total.keys)} keys could not be read.
${source(run)}`,
    rising.length > 0 &&
      table('series that rose | third quarter: | last quarter: | limit:', rising),
    `**This load ${Math.max(...p99s) < GOAL_P99_MS ? 'meets' : 'misses'} the latency target.** Over the second half, the p99 was ${rounded(p99s[0])} ms for writes and ${rounded(p99s[1])} ms for reads.
For that half, [\`kv latency\`](operating/monitoring.md#latency) gave this explanation, from the nodes' own measurements:`,
    `\`\`\`text\n${explanation.replaceAll(/ +$/gm, '').trimEnd()}\n\`\`\``,
  );
}

function soakGoal(results: Results): string {
  const run = finished(results, 'soak');
  const total = rowWith(run, 'verdict');
  const p99Ms = Math.max(number(total.lastHalfWriteP99Ms), number(total.lastHalfReadP99Ms));
  return `A run of ${optionOf(run, '--minutes')} minutes with all modes, backups and repairs ${p99Ms < GOAL_P99_MS ? 'met' : '**missed**'} it, with ${rounded(p99Ms)} ms.`;
}
