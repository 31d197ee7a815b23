import { casesOf, casesTable, measuredOf } from './cases.js';
import { churn } from './churn.js';
import { count, listOf, number, paragraphs, rounded, source, table, text } from './markdown.js';
import { finished, rowsWith, rowWith, type Results } from './results.js';

/** The passages of the main benchmarks: latency, availability and the long run. */
export const HEADLINES = { conditions, latency, work, availability, uncounted, churn };

/** What the line under each table leaves out. */
function conditions(results: Results): string {
  const runs = Object.values(results);
  const machines = runs.map(({ hardware }) => hardware.replace(/ \(.*\)/, ''));
  return `The runs used Node.js ${listOf(runs.map(({ nodeJs }) => nodeJs))}, on ${listOf(machines)}.`;
}

function latency(results: Results): string {
  const cases = casesOf(results, 'steady');
  const serial = measuredOf(results, 'steady-serial');
  const all = serial ? [...cases, { ...serial, name: 'steady --mode serial' }] : cases;
  return casesTable(all, 'floor, µs:', ({ report }) => [count(report.floorUs)]);
}

function work(results: Results): string {
  const headings = 'work, MB/s: | probe p99, ms:';
  return casesTable(casesOf(results, 'work'), headings, ({ report }) =>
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
