import { formatVersion } from '../../core/version/version.js';
import { describeOperation } from '../check/describe-operation.js';
import type { HistoryOperation, Violation } from '../workload/history.js';
import type { SimReport } from './report.js';
import type { TimelineEntry } from './timeline.js';

/** One line of a violation's timeline. */
export type ViolationEntry = Pick<TimelineEntry, 'atMs' | 'who' | 'what'>;

/** How long before the first relevant operation the timeline starts. */
const BEFORE_MS = 1_000;
/** Length of the timeline for a violation that involves no operation. */
const WITHOUT_KEY_MS = 60_000;
const LINES_MAX = 80;

/**
 * Builds a violation's timeline from the operations on its key, node events and faults. It runs
 * from the first relevant operation until detection. The middle of a long timeline is omitted.
 */
export function violationTimeline(
  report: SimReport,
  violation: Violation,
): readonly ViolationEntry[] {
  const concerned = violation.operations.flatMap((id) => report.history[id] ?? []);
  const beginMs =
    concerned.length === 0
      ? violation.atMs - WITHOUT_KEY_MS
      : Math.min(...concerned.map(({ startMs }) => startMs)) - BEFORE_MS;
  const endMs = Math.max(violation.atMs, ...concerned.map(({ end }) => end?.ms ?? 0));
  // Include events that started earlier and are still active.
  const within = ({ atMs, untilMs }: TimelineEntry): boolean =>
    (untilMs ?? atMs) >= beginMs && atMs <= endMs;
  const operations =
    violation.key === undefined
      ? []
      : report.history.filter(({ key }) => key === violation.key).flatMap(linesOf);
  const lines = [...operations, ...report.timeline].filter(within);
  // The sort is stable, so at equal times operations precede the events that they cause.
  return shortened(lines.sort((a, b) => a.atMs - b.atMs));
}

function linesOf(operation: HistoryOperation): readonly ViolationEntry[] {
  const { client: who, startMs, level, stamped, end, ttlMs } = operation;
  const stamp = stamped === undefined ? '' : `, version ${formatVersion(stamped)}`;
  const ttl = ttlMs === undefined ? '' : `, ttl ${ttlMs} ms`;
  const what = describeOperation(operation).replace(` by ${who}`, '');
  const begin = { atMs: startMs, who, what: `starts ${what} at ${level}${ttl}${stamp}` };
  if (end === undefined) return [begin];
  return [begin, { atMs: end.ms, who, what: `finishes #${operation.id}: ${endText(end.result)}` }];
}

function endText(result: NonNullable<HistoryOperation['end']>['result']): string {
  switch (result.kind) {
    case 'written':
      return `acknowledged at ${formatVersion(result.version)}`;
    case 'failed':
      return `${result.code}, ${result.outcome === 'unknown' ? 'outcome unknown' : 'not applied'}`;
    case 'read': {
      const what = result.found ? (result.value ?? 'found') : 'nothing';
      return result.version === undefined ? what : `${what} at ${formatVersion(result.version)}`;
    }
  }
}

function shortened(lines: readonly ViolationEntry[]): readonly ViolationEntry[] {
  if (lines.length <= LINES_MAX) return lines;
  const half = LINES_MAX / 2;
  const left = lines.length - LINES_MAX;
  const gap = { atMs: lines[half]!.atMs, who: '...', what: `${left} lines omitted` };
  return [...lines.slice(0, half), gap, ...lines.slice(-half)];
}
