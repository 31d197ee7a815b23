import type { OnProgress } from '../core/backup/snapshot.js';
import { badUsage, type KvError } from '../core/errors.js';
import type { Namespace } from '../core/metadata/cluster-metadata.js';
import { shellQuote } from '../stdx/shell-words.js';
import { namesText } from '../stdx/wording.js';
import {
  versionTimeOf,
  windowsOfLog,
  type HistoryOptions,
  type HistoryWindow,
} from './backup-history.js';
import type { BackupLogs, SegmentName } from './backup-log.js';
import { BackupOwners } from './backup-owners.js';
import { joinedSpans, type Span } from './restorable-periods.js';
import {
  isWaiting,
  mayBeginLate,
  neededNodes,
  ownersSinceMs,
  ringChangeText,
  sameRingSinceMs,
  type RingSpan,
} from './ring-history.js';
import type { ReadParts } from './sort-logs.js';
import type { TaskRunner } from './task-runner.js';
import { damagedWork } from './work-folder.js';

interface MomentOptions {
  /** The backups of one cluster, oldest first. */
  readonly series: readonly BackupLogs[];
  readonly backup: BackupLogs;
  readonly namespaces: readonly Namespace[];
  readonly atMs: number;
  readonly runner: TaskRunner;
  readonly onProgress: OnProgress;
  /** The directory of the backups, for advice. */
  readonly dir: string;
  readonly timeText: (ms: number) => string;
}

/** How many backups on each side of a refused moment are searched for covered windows. */
const NEARBY_BACKUPS = 2;
/** How many logs are searched for the version time of a moment. A node may have been down then. */
const DATING_LOGS = 3;

/**
 * Returns the logs that hold an earlier moment, and its version time. Each node's history is one task.
 * @throws KvError KV_USAGE, naming the covered windows; KV_BACKUP_DAMAGED
 */
export async function logsAt(
  options: MomentOptions,
): Promise<Pick<ReadParts, 'backup' | 'atMs' | 'crossesPlan'>> {
  const { series, backup, atMs: wallMs, runner } = options;
  const crossesPlan = wallMs < sameRingSinceMs(series, backup);
  if (wallMs > backup.upToMs) throw tooLate(options);
  if (crossesPlan && neededNodes(spanOf(options, wallMs)).length > 0) throw await refusal(options);
  const times = await runner.runAllTasks({
    name: 'moment',
    tasks: Math.min(DATING_LOGS, backup.logs.length),
    run: (source) => versionTimeOf(backup.logs[source]!, searchOf(options, source, wallMs)),
  });
  const atMs = Math.max(wallMs, ...times);
  const run = async (source: number): Promise<{ count: number; bytes: number } | null> => {
    const windows = await windowsOf(options, source, atMs);
    const segments = windows.find(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs)?.segments;
    if (segments === undefined) return null;
    await runner.store(`segments-${source}`, segments);
    return { count: segments.length, bytes: segments.reduce((sum, one) => sum + one.bytes, 0) };
  };
  const sizes = await runner.runAllTasks({ name: 'history', tasks: backup.logs.length, run });
  const lacking = backup.logs.filter((_, source) => sizes[source] === null);
  if (lacking.length > 0) throw await refusal(options, wayOn(options, lacking));
  const logs = backup.logs.map((log, source) => ({
    ...log,
    ...sizes[source],
    segments: async (): Promise<readonly SegmentName[]> => {
      const segments = await runner.load(`segments-${source}`);
      if (segments === undefined) throw damagedWork();
      return segments as readonly SegmentName[];
    },
  }));
  return { backup: { ...backup, logs }, atMs, crossesPlan };
}

async function windowsOf(
  options: MomentOptions,
  source: number,
  sinceMs: number,
): Promise<readonly HistoryWindow[]> {
  const log = options.backup.logs[source]!;
  if (isWaiting(options.backup, log.nodeId))
    return [{ fromMs: 0, toMs: Infinity, segments: await log.segments() }];
  return await windowsOfLog(log, searchOf(options, source, sinceMs));
}

/** Advises to leave out the logs that lack a moment, if the others have every quorum write. */
function wayOn({ backup, namespaces }: MomentOptions, lacking: BackupLogs['logs']): string {
  const logs = backup.logs.filter((log) => !lacking.includes(log));
  const owners = new BackupOwners({ ...backup, logs });
  if (namespaces.some((one) => owners.uncoveredShare(one) > 0)) return '';
  return `; to restore it from the other replicas, add --without ${lacking.map(({ name }) => name).join()}`;
}

function searchOf(
  { series, backup, runner, onProgress }: MomentOptions,
  source: number,
  sinceMs: number,
): HistoryOptions {
  const log = backup.logs[source]!;
  const tasks = runner.tasksOfWorker(backup.logs.length);
  return {
    // A segment never returns to a log, so later backups add nothing, and retention may delete them.
    parts: series
      .slice(0, series.indexOf(backup) + 1)
      .flatMap(({ logs }) => logs.filter(({ nodeId }) => nodeId === log.nodeId)),
    // Versions come from clients' clocks, and the times in a log from the node's.
    skewMs: backup.metadata.settings.clockSkewMaxMs,
    sinceMs,
    mayBeginLate: mayBeginLate(series, backup, log.nodeId),
    onSegment: () => onProgress('searching', tasks.indexOf(source), tasks.length),
  };
}

function spanOf({ series, backup, namespaces }: MomentOptions, atMs: number): RingSpan {
  const earlier = series.slice(0, series.indexOf(backup)).findLast(({ upToMs }) => upToMs <= atMs);
  return { backup, earlier, namespaces };
}

/** Returns the moments that a backup covers together with the segments of the others. */
async function spansOf(options: MomentOptions, sinceMs: number): Promise<readonly Span[]> {
  const { series, backup, namespaces, runner } = options;
  const { id, upToMs, logs } = backup;
  const run = async (source: number): Promise<readonly Span[]> =>
    (await windowsOf(options, source, sinceMs))
      .map(({ fromMs, toMs }) => [fromMs, Math.min(toMs, upToMs)] as const)
      .filter(isSpan);
  let shared: readonly Span[] = [[ownersSinceMs(series, backup, namespaces), upToMs]];
  for (const own of await runner.runAllTasks({ name: `windows-${id}`, tasks: logs.length, run }))
    shared = shared
      .flatMap((a) => own.map((b) => [Math.max(a[0], b[0]), Math.min(a[1], b[1])] as const))
      .filter(isSpan);
  return [...shared, [upToMs, upToMs]];
}

function isSpan([fromMs, toMs]: Span): boolean {
  return fromMs <= toMs && Number.isFinite(fromMs);
}

/** Refuses a moment after the backup. */
function tooLate({ series, backup, atMs, dir, timeText }: MomentOptions): KvError {
  const problem = `--at: backup ${backup.id} was taken before ${timeText(atMs)}, at ${timeText(backup.upToMs)}`;
  const list = `kv backup list ${shellQuote(dir)}`;
  if (series.some(({ upToMs }) => upToMs >= atMs))
    return badUsage(`${problem}: leave out --backup, or choose a later one`, { hints: [list] });
  return badUsage(
    `${problem}: if that moment has passed, make a backup now, and repeat this command`,
    {
      hints: [`kv backup create ${shellQuote(dir)}`, list],
    },
  );
}

async function refusal(options: MomentOptions, advice = ''): Promise<KvError> {
  const { series, backup, atMs, dir, timeText: text } = options;
  const index = series.indexOf(backup);
  const first = Math.max(0, index - NEARBY_BACKUPS);
  const spans: Span[] = [];
  for (const nearby of series.slice(first, index + NEARBY_BACKUPS))
    spans.push(...(await spansOf({ ...options, backup: nearby }, series[first - 1]?.upToMs ?? 0)));
  const windows = joinedSpans(spans);
  const listed = windows.map((window) => [...new Set(window)].map(text).join(' to ')).join(', ');
  return badUsage(
    `--at: backup ${backup.id} does not hold the full history of ${text(atMs)}${ringCause(options)}; the nearest backups cover ${listed}${advice}`,
    { hints: [`kv backup list ${shellQuote(dir)}`] },
  );
}

/** Names the ring change between a refused moment and its backup, if there was one. */
function ringCause(options: MomentOptions): string {
  const span = spanOf(options, options.atMs);
  const change = ringChangeText(span);
  if (change === undefined) return '';
  const needed = neededNodes(span);
  const lack = needed.length === 0 ? '' : `, and the backup lacks the log of ${namesText(needed)}`;
  return `: the ring changed (${change})${lack}`;
}
