import type { StoredBackup } from '../../host/backup/read-backups.js';
import { formatDuration } from '../../stdx/duration.js';

/**
 * Says which moments of the history need a backup, if any do. A scheduled backup serves those from
 * the one before it to the one after it. The cluster's latest backup states the window.
 * @param all the backups of a directory, oldest first
 */
export function historyNeed(all: readonly StoredBackup[], id: string): string | undefined {
  const finished = all.flatMap(({ state, summary }) =>
    state === 'complete' || state === 'partial' ? (summary ?? []) : [],
  );
  const backup = finished.find((one) => one.id === id);
  if (backup?.isScheduled !== true) return undefined;
  const series = finished.filter((one) => one.metadata.clusterId === backup.metadata.clusterId);
  const latest = series.at(-1) ?? backup;
  const historyMs = latest.metadata.backup?.schedule.historyMs;
  if (historyMs === undefined) return undefined;
  const windowMs = latest.upToMs - historyMs;
  const scheduled = series.filter(({ isScheduled }) => isScheduled);
  const at = scheduled.indexOf(backup);
  const next = scheduled[at + 1];
  if (next !== undefined && next.upToMs <= windowMs) return undefined;
  const from = new Date(Math.max(windowMs, (scheduled[at - 1] ?? backup).upToMs)).toISOString();
  const to = next === undefined ? 'the next backup' : new Date(next.upToMs).toISOString();
  return `the history of ${formatDuration(historyMs)} needs backup ${id} to restore the moments from ${from} to ${to}`;
}
