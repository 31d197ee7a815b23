import { count, listOf, paragraphs, source, table, text } from './markdown.js';
import { finished, optionOf, rowsWith, rowWith, type Results, type Run } from './results.js';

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
  verdict: (run) => text(rowWith(run, 'verdict').verdict),
};

export function churn(results: Results): string {
  const run = finished(results, 'churn-serial');
  const rows = Object.entries(ROWS).map(([name, cell]) => [name, cell(run)]);
  return paragraphs(table('figure | result:', rows), source(run));
}
