import { BACKUP_LIMITS, type BackupSpec } from '../../core/backup/backup-spec.js';
import {
  BACKUP_STATES,
  type BackupResult,
  type BackupCall,
  type BackupJobView,
  type ScheduleView,
} from '../../core/backup/backup-views.js';
import { badUsage } from '../../core/errors.js';
import type {
  BackupJob,
  BackupRequest,
  BackupResponse,
  ScheduledBackups,
} from '../../generated/kv/v1/backup.js';
import { required } from './required.js';

/** @throws KvError KV_USAGE */
export function backupCallFromMessage({ action, order, id, schedule }: BackupRequest): BackupCall {
  if (action === 'status' || action === 'cancel') return { action, id };
  if (action === 'unschedule') return { action };
  if (action === 'create' && order !== undefined) return { action, order: withRate(order) };
  if (action === 'schedule' && schedule?.order !== undefined)
    return { action, schedule: { ...schedule, order: withRate(schedule.order) } };
  throw badUsage(
    'a backup request needs one of these actions: create with an order, schedule with a schedule, status, cancel, unschedule',
  );
}

/** A caller does not choose the key. */
function withRate({ keyId: _, ...spec }: BackupSpec): BackupSpec {
  return { ...spec, bytesPerSecond: spec.bytesPerSecond || BACKUP_LIMITS.bytesPerSecond.default };
}

/** @throws BadFrame */
export function backupResultFromMessage({ job, running, scheduled }: BackupResponse): BackupResult {
  return {
    job: job && jobFromMessage(job),
    running,
    scheduled: scheduled && scheduleFromMessage(scheduled),
  };
}

function jobFromMessage(job: BackupJob): BackupJobView {
  const state = required(BACKUP_STATES.find((word) => word === job.state));
  return { ...job, state, order: required(job.order) };
}

/** @throws BadFrame */
export function scheduleFromMessage(message: ScheduledBackups): ScheduleView {
  const schedule = required(message.schedule);
  return { ...message, schedule: { ...schedule, order: required(schedule.order) } };
}
