import type { OnProgress } from '../core/backup/snapshot.js';
import { badUsage, type KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { versionTimeOf, windowsOfLog, type HistoryOptions } from './backup-history.js';
import type { BackupLogs, SegmentName } from './backup-log.js';
import type { TaskRunner } from './task-runner.js';
import { damagedWork } from './work-folder.js';

interface MomentOptions {
  /** The backups of one cluster, oldest first. */
  readonly series: readonly BackupLogs[];
  readonly backup: BackupLogs;
  readonly atMs: number;
  readonly runner: TaskRunner;
  readonly onProgress: OnProgress;
  /** Advice for a moment that is refused. */
  readonly hints: readonly string[];
  readonly timeText: (ms: number) => string;
}

type Span = readonly [fromMs: number, toMs: number];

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
): Promise<{ readonly backup: BackupLogs; readonly atMs: number }> {
  const { series, backup, atMs: wallMs, runner } = options;
  if (wallMs < sameRingSinceMs(series, backup) || wallMs > backup.upToMs)
    throw await refusal(options);
  const times = await runner.runAllTasks({
    name: 'moment',
    tasks: Math.min(DATING_LOGS, backup.logs.length),
    run: (source) => versionTimeOf(backup.logs[source]!, searchOf(options, source, wallMs)),
  });
  const atMs = Math.max(wallMs, ...times);
  const run = async (source: number): Promise<{ count: number; bytes: number } | null> => {
    const windows = await windowsOfLog(backup.logs[source]!, searchOf(options, source, atMs));
    const segments = windows.find(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs)?.segments;
    if (segments === undefined) return null;
    await runner.store(`segments-${source}`, segments);
    return { count: segments.length, bytes: segments.reduce((sum, one) => sum + one.bytes, 0) };
  };
  const sizes = await runner.runAllTasks({ name: 'history', tasks: backup.logs.length, run });
  if (sizes.includes(null)) throw await refusal(options);
  const logs = backup.logs.map((log, source) => ({
    ...log,
    ...sizes[source],
    segments: async (): Promise<readonly SegmentName[]> => {
      const segments = await runner.load(`segments-${source}`);
      if (segments === undefined) throw damagedWork();
      return segments as readonly SegmentName[];
    },
  }));
  return { backup: { ...backup, logs }, atMs };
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
    onSegment: () => onProgress('searching', tasks.indexOf(source), tasks.length),
  };
}

/** A plan moves only the newest versions, so history starts at the first backup after it. */
function sameRingSinceMs(series: readonly BackupLogs[], { metadata }: BackupLogs): number {
  if (metadata.plan !== undefined) return Infinity;
  const ended = metadata.ended?.at(-1);
  if (ended === undefined) return 0;
  const first = series.find((one) => one.metadata.epoch >= ended.epoch);
  return (first?.upToMs ?? Infinity) + LIMITS.hlcReserveMs;
}

/** Returns the moments that a backup covers together with the segments of the others. */
async function spansOf(options: MomentOptions, sinceMs: number): Promise<readonly Span[]> {
  const { series, backup, runner } = options;
  const { id, upToMs, logs } = backup;
  const run = async (source: number): Promise<readonly Span[]> =>
    (await windowsOfLog(logs[source]!, searchOf(options, source, sinceMs)))
      .map(({ fromMs, toMs }) => [fromMs, Math.min(toMs, upToMs)] as const)
      .filter(isSpan);
  let shared: readonly Span[] = [[sameRingSinceMs(series, backup), upToMs]];
  for (const own of await runner.runAllTasks({ name: `windows-${id}`, tasks: logs.length, run }))
    shared = shared
      .flatMap((a) => own.map((b) => [Math.max(a[0], b[0]), Math.min(a[1], b[1])] as const))
      .filter(isSpan);
  return [...shared, [upToMs, upToMs]];
}

function isSpan([fromMs, toMs]: Span): boolean {
  return fromMs <= toMs && Number.isFinite(fromMs);
}

async function refusal(options: MomentOptions): Promise<KvError> {
  const { series, backup, atMs, hints, timeText: text } = options;
  const index = series.indexOf(backup);
  const first = Math.max(0, index - NEARBY_BACKUPS);
  const spans: Span[] = [];
  for (const nearby of series.slice(first, index + NEARBY_BACKUPS))
    spans.push(...(await spansOf({ ...options, backup: nearby }, series[first - 1]?.upToMs ?? 0)));
  const windows: [fromMs: number, toMs: number][] = [];
  for (const [fromMs, toMs] of spans.sort((a, b) => a[0] - b[0])) {
    const last = windows.at(-1);
    if (last !== undefined && fromMs <= last[1]) last[1] = Math.max(last[1], toMs);
    else windows.push([fromMs, toMs]);
  }
  const listed = windows.map((window) => [...new Set(window)].map(text).join(' to ')).join(', ');
  const problem = atMs > backup.upToMs ? 'was taken before' : 'does not hold the full history of';
  return badUsage(
    `--at: backup ${backup.id} ${problem} ${text(atMs)}; the nearest backups cover ${listed}`,
    { hints },
  );
}
