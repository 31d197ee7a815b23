import type { LatestSchedule, ScheduleView } from '../../core/backup/backup-views.js';
import { isOverdue, nextAttemptMs, type ScheduleState } from '../../core/backup/schedule.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import type { NodeEnv } from '../../env/env.js';
import { formatElapsed } from '../../stdx/figures.js';

/** Returns undefined if no backups are scheduled. */
export function scheduleView(
  { backup, members }: ClusterMetadata,
  nowMs: number,
): ScheduleView | undefined {
  if (backup === undefined) return undefined;
  return {
    schedule: backup.schedule,
    nextAtMs: nextAttemptMs(backup),
    overdue: isOverdue(backup, nowMs),
    runningOn: members.find(({ nodeId }) => nodeId === backup.running?.nodeId)?.name,
    last: backup.last,
    problem: backup.failure?.problem,
  };
}

/** Finds the schedule that was set last. Returns undefined if the log may have lost it. */
export function latestSchedule({ base, entries }: MetadataLog): LatestSchedule | undefined {
  let schedule = base?.backup?.schedule;
  for (const { change } of entries)
    if (change.kind === 'schedule-backups') schedule = change.schedule ?? schedule;
  return schedule === undefined && base !== undefined ? undefined : { schedule };
}

/** Alerts on a scheduled backup that is overdue or has failed. */
export function backupAlerts({ backup }: ClusterMetadata, nowMs: number): readonly AlertView[] {
  if (backup === undefined) return [];
  const alert = { severity: 'warn', node: undefined, hints: ['kv backup status'] } as const;
  const why = backup.failure === undefined ? '' : `: ${backup.failure.problem}`;
  if (isOverdue(backup, nowMs)) {
    const now =
      backup.running === undefined ? '' : ` and is running${why && ' again after a failure'}`;
    const message = `the scheduled backup is ${formatElapsed(nowMs - backup.dueMs)} overdue${now}${why}`;
    return [{ code: 'KV_BACKUP_OVERDUE', message, ...alert }];
  }
  if (backup.failure === undefined) return [];
  return [{ code: 'KV_BACKUP_FAILED', message: `the scheduled backup failed${why}`, ...alert }];
}

/** Alerts on the moments of the guaranteed history that a node may lack. */
export function historyAlerts({ name, historyGap }: NodeReport): readonly AlertView[] {
  if (historyGap === undefined) return [];
  const [from, to] = [historyGap.fromMs, historyGap.toMs].map((ms) =>
    Temporal.Instant.fromEpochMilliseconds(Math.floor(ms)).toString({
      smallestUnit: 'millisecond',
    }),
  );
  const message = `the backups may lack its history from ${from} to ${to}: it gave up log segments, for lack of disk space or because of damage`;
  const hints = [`kv storage show --node ${name}`, 'kv backup status'];
  return [{ severity: 'warn', code: 'KV_BACKUP_HISTORY_GAP', node: name, message, hints }];
}

/** Registers the schedule's gauges, which are 0 without a schedule. */
export function registerScheduleMetrics(
  { metrics, clock }: Pick<NodeEnv, 'metrics' | 'clock'>,
  current: () => ScheduleState | undefined,
): void {
  const gauge = (name: string, help: string, read: (state: ScheduleState) => number): void => {
    metrics.gaugeFrom({ name, help }, () => {
      const state = current();
      return state === undefined ? 0 : read(state);
    });
  };
  gauge(
    'kv_backup_interval_seconds',
    'Time between scheduled backups.',
    ({ schedule }) => schedule.everyMs / 1000,
  );
  gauge(
    'kv_backup_history_seconds',
    'Time before the last scheduled backup in which every moment can be restored.',
    ({ schedule }) => (schedule.historyMs ?? 0) / 1000,
  );
  gauge(
    'kv_backup_last_success_timestamp_seconds',
    'Unix time up to which the last scheduled backup is complete.',
    ({ last }) => (last?.upToMs ?? 0) / 1000,
  );
  gauge(
    'kv_backup_last_size_bytes',
    'Size of the last scheduled backup.',
    ({ last }) => last?.bytes ?? 0,
  );
  gauge(
    'kv_backup_failures',
    'Failed scheduled backups since the last success.',
    ({ failure }) => failure?.count ?? 0,
  );
  gauge('kv_backup_overdue', '1 while the scheduled backup is overdue.', (state) =>
    Number(isOverdue(state, clock.wallMs())),
  );
}
