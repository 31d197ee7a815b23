import { failures, listOf, number, paragraphs, rounded, source, table } from './markdown.js';
import { FIGURES, type FigureName } from './plan.js';
import { NotMeasured, optionOf, type Report, type Results, type Row, type Run } from './results.js';

/**
 * A case of `mission` or `node-share`. It has no `report` if it was not run, if the run broke off
 * before it, or if the machine was too slow.
 */
export interface Case {
  readonly name: string;
  readonly run: Run | undefined;
  readonly report: Report | undefined;
  /** Of the writes and of the reads, in the median round. */
  readonly p99s: readonly number[];
}

export interface MeasuredCase extends Case {
  readonly run: Run;
  readonly report: Report;
}

function isMeasured(one: Case): one is MeasuredCase {
  return one.report !== undefined;
}

/** The p99 of the writes and of the reads in some rounds of a case. */
export function p99sOf({ rows }: Report, rounds: 'counted' | 'floor'): readonly number[] {
  return ['write', 'read'].map((operation) =>
    number(rows.find((row) => row.rounds === rounds && row.operation === operation)?.p99Ms),
  );
}

function caseOf(run: Run | undefined, name: string): Case {
  const report = run?.reports.find((one) => one.case === name && one.noResult === undefined);
  const p99s = report ? [report.medianWriteP99Ms, report.medianReadP99Ms].map(number) : [];
  return { name, run, report, p99s };
}

/** The cases that the plan names for these figures. */
export function casesOf(results: Results, ...figures: readonly FigureName[]): readonly Case[] {
  return figures.flatMap((name) => {
    const figure = FIGURES[name];
    const names = figure.command.includes('--case') ? optionOf(figure, '--case') : 'steady';
    return names.split(',').map((one) => caseOf(results[name], one));
  });
}

/** The only case of a figure, if it has a result. */
export function measuredOf(results: Results, figure: FigureName): MeasuredCase | undefined {
  return casesOf(results, figure).find(isMeasured);
}

/** The highest p99 of some cases, if any of them has a result. */
export function highestOf(cases: readonly Pick<Case, 'p99s'>[]): number | undefined {
  const all = cases.flatMap(({ p99s }) => p99s);
  return all.length === 0 ? undefined : Math.max(...all);
}

/** A table of the cases that have a result, and the names of the others. @throws NotMeasured */
export function casesTable(
  cases: readonly Case[],
  headings: string,
  cells: (one: MeasuredCase) => readonly string[],
): string {
  const measured = cases.filter(isMeasured);
  if (cases.every(({ run }) => run === undefined)) throw new NotMeasured(cases[0]?.name);
  const rows = measured.map((one) => [`\`${one.name}\``, ...one.p99s.map(rounded), ...cells(one)]);
  const missing = cases.filter((one) => !isMeasured(one)).map(({ name }) => `\`${name}\``);
  const totals = measured.flatMap<Row>(
    ({ report }) => report.rows.find((row) => row.rounds === 'all') ?? [],
  );
  return paragraphs(
    table(`case | write p99, ms: | read p99, ms: | ${headings}`, rows),
    missing.length > 0 && `There is no result for ${listOf(missing)} yet.`,
    `${failures(totals.map(({ failed }) => failed))} ${source(...cases.flatMap(({ run }) => run ?? []))}`,
  );
}
