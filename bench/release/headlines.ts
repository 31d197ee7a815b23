import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { casesOf, casesTable, measuredOf } from './cases.js';
import { churn } from './churn.js';
import { count, listOf, number, paragraphs, rounded, source, table, text } from './markdown.js';
import { finished, processorOf, rowsWith, rowWith, type Results } from './results.js';

/** The passages of the main benchmarks: latency, availability and the long runs. */
export const HEADLINES = { conditions, latency, work, availability, uncounted, soak, churn };

/** What the line under each table leaves out. */
function conditions(results: Results): string {
  const runs = Object.values(results).flatMap((run) => run ?? []);
  const machines = runs.map(({ hardware }) => hardware.replace(/ \(.*\)/, ''));
  return `The runs used Node.js ${listOf(runs.map(({ nodeJs }) => nodeJs))}, on ${listOf(machines)}.`;
}

function latency(results: Results): string {
  const cases = casesOf(results, 'steady', 'variants', 'default-heap');
  const serial = measuredOf(results, 'steady-serial');
  const all = serial ? [...cases, { ...serial, name: 'steady --mode serial' }] : cases;
  return casesTable(all, 'floor, µs: | processor', ({ run, report }) => [
    count(report.floorUs),
    processorOf(run),
  ]);
}

function work(results: Results): string {
  const headings = 'work, MB/s: | probe p99, ms:';
  return casesTable(casesOf(results, 'work', 'plans'), headings, ({ report }) =>
    [report.workMBPerSecond, report.ownCoreP99Ms].map((one) =>
      one === undefined ? '' : rounded(one),
    ),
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
  const happened = rowsWith(run, 'planned');
  const slowestMs = Math.max(...happened.map((row) => number(row.slowestMs)));
  const differing = rowsWith(run, 'changes').reduce((sum, row) => sum + number(row.wrongKeys), 0);
  const notRun = ['upgrade', 'downgrade', 'freeze'].filter(
    (name) => !happened.some(({ event }) => event === name),
  );
  return paragraphs(
    `**${tally}**, which ${isMet ? 'meets' : 'misses'} the target. The slowest took ${count(slowestMs)} ms.
Of ${count(total.keys)} keys, ${count(total.wrongKeys)} broke a [guarantee](coding/consistency.md#guarantees), and ${count(total.undecidedKeys)} could not be checked. Copies made from the [change feed](coding/changes.md) differed in ${count(differing)} keys.`,
    number(total.failedInPlanned) > 0 &&
      `**Planned work, in which no call should fail, had ${count(total.failedInPlanned)} of these failures.**`,
    ...notRun.map((name) => `**The run had no \`${name}\`.**`),
    source(run),
  );
}

/** The calls of `availability` that do not count. */
function uncounted(results: Results): string {
  const run = finished(results, 'availability');
  const rows = rowsWith(run, 'group').map((row) => [
    text(row.group),
    ...[row.calls, row.failed, row.slowestMs].map(count),
  ]);
  return paragraphs(table('not counted | calls: | failed: | slowest, ms:', rows), source(run));
}

export function soakOf(results: Results) {
  const run = finished(results, 'soak');
  const total = rowWith(run, 'verdict');
  const p99s = [total.lastHalfWriteP99Ms, total.lastHalfReadP99Ms].map(number);
  return { run, total, p99s };
}

function soak(results: Results): string {
  const { run, total, p99s } = soakOf(results);
  const rising = rowsWith(run, 'level')
    .filter(({ level }) => level !== 'yes')
    .map(({ series }) => `\`${text(series)}\``);
  return paragraphs(
    `**The run ${text(total.verdict)}.** ${rising.length === 0 ? 'Every series was level' : `These series still rose: ${listOf(rising)}`}. Of ${count(total.calls)} calls, ${count(total.failedCalls)} failed and ${count(total.wrongReads)} read a wrong value. At the end, ${count(total.unreadKeys)} keys could not be read.`,
    `**This load ${Math.max(...p99s) < GOAL_P99_MS ? 'meets' : 'misses'} the latency target.** Over the second half, the p99 was ${rounded(p99s[0])} ms for writes and ${rounded(p99s[1])} ms for reads.`,
    source(run),
  );
}
