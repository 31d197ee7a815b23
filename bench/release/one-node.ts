import { caseOf, casesOf, casesTable, isMeasured, type Case, type MeasuredCase } from './cases.js';
import {
  buildOf,
  builds,
  count,
  NOT_MEASURED,
  number,
  paragraphs,
  rounded,
  table,
  text,
} from './markdown.js';
import { processorOf, rowWith, runsOf, type Results, type Run } from './results.js';
import { costOfModes } from './serial.js';

/** The passages of `node-share`. */
export const ONE_NODE = { core, 'core-work': coreWork };

const WORK = ['backup', 'compact', 'drop', 'churn'];

const hasSearch = ({ reports }: Run): boolean => reports.some((one) => one.case === 'search');

/** The share that one node held on each processor, the highest first. Capacity uses the first. */
export function heldShares(results: Results): readonly MeasuredCase[] {
  return runsOf(results, 'core')
    .map((run) => caseOf(run, 'search'))
    .filter(isMeasured)
    .sort((a, b) => number(b.report.share) - number(a.report.share));
}

export function loadOf({ writes, reads }: Readonly<Record<string, unknown>>): string {
  return `${count(writes)} writes and ${count(reads)} reads a second`;
}

/** The cases of background work, on the processor that capacity uses. */
export function nodeWork(results: Results): readonly Case[] {
  const run = heldShares(results)[0]?.run ?? runsOf(results, 'core').find(hasSearch);
  return WORK.map((name) => caseOf(run, name));
}

/**
 * Compares each other processor with that of `held`. Without a search there, it compares the floor of
 * `steady`, because that is the same program under the same load in every release. A shared machine's
 * speed changes, so the floor of `held` must be from the release of its search.
 */
export function factors(results: Results, held: MeasuredCase): readonly string[] {
  const [shares, floors] = [heldShares(results), casesOf(results, 'steady').filter(isMeasured)];
  const on = (cases: readonly MeasuredCase[], processor: string) =>
    cases.find(({ run }) => processorOf(run) === processor)?.report;
  const own = processorOf(held.run);
  const ownFloor = on(
    casesOf(results, 'steady', 'default-heap')
      .filter(isMeasured)
      .filter(({ run }) => run.release === held.run.release),
    own,
  );
  const others = new Set([...shares, ...floors].map(({ run }) => processorOf(run)));
  others.delete(own);
  return [...others].map((other) => {
    const [searched, floor] = [on(shares, other), on(floors, other)];
    if (searched)
      return `On ${other}, it held ${count((100 * number(searched.share)) / number(held.report.share))} % of that.`;
    if (!floor || !ownFloor) return `${other} has not been compared with it yet.`;
    const factor = rounded(number(floor.floorUs) / number(ownFloor.floorUs));
    return `That rate was not searched on ${other}, where a minimal server takes ${factor} times the CPU time.`;
  });
}

function core(results: Results): string {
  const held = heldShares(results);
  const rows = held.map(({ run, report, p99s }) => [
    processorOf(run),
    text(report.share),
    ...[report.writes, report.reads].map(count),
    ...p99s.map(rounded),
  ]);
  const others = runsOf(results, 'core')
    .filter((run) => !held.some((one) => one.run === run))
    .map(withoutShare);
  const headings = 'processor | share: | writes/s: | reads/s: | write p99, ms: | read p99, ms:';
  const found = held.length > 0 && [table(headings, rows), builds(held.map(({ run }) => run))];
  return paragraphs(...(found || [`${NOT_MEASURED}.`]), ...others, costOfModes(results));
}

/** Describes a run whose search failed, or that had a fixed share. */
function withoutShare(run: Run): string {
  const fixed = caseOf(run, 'steady');
  if (hasSearch(run) || !isMeasured(fixed)) return `The search with ${buildOf(run)} has no result.`;
  return `Without a search, ${buildOf(run)} had a p99 of ${rounded(Math.max(...fixed.p99s))} ms at ${loadOf(rowWith(run, 'writes'))}, from memory.`;
}

function coreWork(results: Results): string {
  return casesTable(nodeWork(results), 'work, MB/s:', ({ report }) => [
    rounded(report.workMBPerSecond),
  ]);
}
