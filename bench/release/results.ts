import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { FigureName } from './plan.js';

export const RESULTS_PATH = 'bench/release/results.json';

export type Row = Readonly<Record<string, unknown>>;
/** One line that a benchmark prints with `--json`. */
export interface Report extends Row {
  readonly rows: readonly Row[];
}

export interface Conditions {
  readonly release: string;
  /** The last commit that changed what is built. */
  readonly commit: string;
  readonly nodeJs: string;
  readonly hardware: string;
}

/** One run of a benchmark, with all that it reported. */
export interface Run extends Conditions {
  readonly command: string;
  readonly versions: readonly string[];
  readonly seconds: number;
  /** A run that misses its target has finished too. */
  readonly isFinished: boolean;
  readonly reports: readonly Report[];
}

export type Results = Readonly<Partial<Record<FigureName, Run>>>;

/** The message is the name of a figure that has no result. */
export class NotMeasured extends Error {}

export function readResults(path: string): Results {
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Results) : {};
}

export function processorOf({ hardware }: Conditions): string {
  return (/\((.*)\)/.exec(hardware)?.[1] ?? hardware).replaceAll(/ (?:Processor|CPU|@)/g, '');
}

/**
 * Adds a run to the file. One that broke off never replaces one that finished, and one that lacks a
 * result never replaces a fuller run of its release.
 */
export function record(path: string, name: FigureName, run: Run): void {
  const results = readResults(path);
  const last = results[name];
  if (last?.isFinished && !run.isFinished) return;
  const isLess = last?.release === run.release && (isWhole(last) || usable(last) > usable(run));
  if (!isWhole(run) && isLess) return;
  const json = JSON.stringify({ ...results, [name]: run }, undefined, 2);
  // A row takes one line.
  const compact = json.replaceAll(/\n {12,}|\n {10}(?=\})/g, ' ');
  writeFileSync(`${path}.new`, `${compact}\n`);
  renameSync(`${path}.new`, path);
}

function usable({ reports }: Run): number {
  return reports.filter(({ noResult }) => noResult === undefined).length;
}

/** Whether every case of a run has a result. */
export function isWhole({ isFinished, reports }: Run): boolean {
  return isFinished && reports.every(({ noResult }) => noResult === undefined);
}

/** Whether the release must still measure a figure. */
export function isDue(results: Results, name: FigureName, now: Conditions): boolean {
  const run = results[name];
  return run === undefined || !isWhole(run) || run.release !== now.release;
}

/** Reads a benchmark's output, of which a kill may have cut the last line short. */
export function outcomeOf(
  stdout: string,
  exitCode: number | null,
): Pick<Run, 'reports' | 'isFinished'> {
  const lines = stdout.split('\n').slice(0, -1);
  const reports = lines.filter((line) => line.startsWith('{"')).map((l) => JSON.parse(l) as Report);
  // Benchmarks that end with a verdict also exit with 1 for a miss, which is a result.
  const verdict = reports
    .at(-1)
    ?.rows.find((row) => 'target' in row || 'verdict' in row || 'result' in row);
  const isFinished = verdict === undefined ? exitCode === 0 : verdict.target !== 'unfinished';
  return { reports, isFinished };
}

/** @throws NotMeasured */
export function finished(results: Results, name: FigureName): Run {
  const run = results[name];
  if (run?.isFinished !== true) throw new NotMeasured(name);
  return run;
}

/** The rows of all reports that have this field. */
export function rowsWith({ reports }: Run, field: string): readonly Row[] {
  return reports.flatMap(({ rows }) => rows).filter((row) => field in row);
}

/** The first row that has this field, and this value in it if one is given. */
export function rowWith(run: Run, field: string, value?: unknown): Row {
  const row = rowsWith(run, field).find((one) => value === undefined || one[field] === value);
  if (row === undefined) throw new Error(`"${run.command}" reported no such "${field}"`);
  return row;
}

/** The value of an option in the command of a run. */
export function optionOf({ command }: Pick<Run, 'command'>, option: string): string {
  const words = command.split(/[ =]/);
  if (!words.includes(option)) throw new Error(`"${command}" lacks ${option}`);
  return words[words.lastIndexOf(option) + 1] ?? '';
}
