import { measuredOf, type MeasuredCase } from './cases.js';
import { count, paragraphs, rounded, source, table, text } from './markdown.js';
import { NotMeasured, type Results, type Row } from './results.js';
import { costOfModes } from './serial.js';

/** The share that one node held. @throws NotMeasured */
export function heldOf(results: Results): MeasuredCase {
  const held = measuredOf(results, 'core');
  if (held === undefined) throw new NotMeasured('core');
  return held;
}

export function loadOf({ writes, reads }: Row): string {
  return `${count(writes)} writes and ${count(reads)} reads a second`;
}

export function core(results: Results): string {
  const { run, report, p99s } = heldOf(results);
  const row = [text(report.share), count(report.writes), count(report.reads), ...p99s.map(rounded)];
  return paragraphs(
    table('share: | writes/s: | reads/s: | write p99, ms: | read p99, ms:', [row]),
    source(run),
    costOfModes(results),
  );
}
