import {
  count,
  listOf,
  NOT_MEASURED,
  paragraphs,
  rounded,
  source,
  table,
  text,
} from './markdown.js';
import { NotMeasured, optionOf, rowsWith, rowWith, type Results, type Run } from './results.js';

const MODES = ['lww', 'serial'] as const;

/** The finished runs of `churn`, one for each mode. */
export function churnRuns(results: Results): readonly Run[] {
  return MODES.flatMap((mode) => results[`churn-${mode}`] ?? []).filter((run) => run.isFinished);
}

const modeOf = (run: Run): string => optionOf(run, '--mode');

const ROWS: Readonly<Record<string, (run: Run) => string>> = {
  'length, minutes': (run) => optionOf(run, '--minutes'),
  'puts a second': (run) => count(rowWith(run, 'verdict').perSecond),
  'tombstones, disk and memory': (run) => {
    const rising = rowsWith(run, 'level').filter(({ level }) => level !== 'yes');
    const names = rising.map(({ series }) => text(series).replaceAll(/^n\d+ |MiB$/g, ''));
    return names.length === 0 ? 'level' : `**${listOf(names)} rose**`;
  },
  'longest time from expiry to purge, s': (run) => {
    const { purgedKeys, longestSeconds, limitSeconds } = rowWith(run, 'purgedKeys');
    if (purgedKeys === 0) return '**no purge**';
    return `${count(longestSeconds)} (target ${count(limitSeconds)})`;
  },
  'failed calls': (run) => count(rowWith(run, 'verdict').failedCalls),
  'samples with slowed writers': (run) => count(rowWith(run, 'verdict').slowedSamples),
  'p99, ms': (run) => {
    const { churn: own, control } = rowWith(run, 'figure', 'p99Ms');
    return control === undefined ? rounded(own) : `${rounded(own)} (control ${rounded(control)})`;
  },
  verdict: (run) => text(rowWith(run, 'verdict').verdict),
};

export function churn(results: Results): string {
  const runs = churnRuns(results);
  if (runs.length === 0) throw new NotMeasured('churn-lww');
  const missing = MODES.find((mode) => !runs.some((run) => modeOf(run) === mode));
  return paragraphs(
    table(
      ['mode', ...runs.map((run) => `\`${modeOf(run)}\`:`)].join(' | '),
      Object.entries(ROWS).map(([name, cell]) => [name, ...runs.map(cell)]),
    ),
    missing !== undefined && `${NOT_MEASURED} in \`${missing}\` mode.`,
    runs.some(({ command }) => command.includes('--control-minutes')) &&
      '**The control was shorter than the run.** If it ends before any receipt expires, the verdict on the p99 of `serial` means little.',
    source(...runs),
  );
}
