import { BACKUP_LIMITS, refuseOtherData, type BackupSpec } from '../../core/backup/backup-spec.js';
import {
  BACKUP_STATES,
  type BackupResult,
  type BackupCall,
  type BackupJobView,
  type ScheduleView,
} from '../../core/backup/backup-views.js';
import type { BackupSchedule } from '../../core/backup/schedule.js';
import { badUsage } from '../../core/errors.js';
import type {
  BackupJob,
  BackupRequest,
  BackupResponse,
  BackupSchedule as ScheduleMessage,
  ScheduledBackups,
} from '../../generated/kv/v1/backup.js';
import { required } from './required.js';

/** @throws KvError KV_USAGE */
export function backupCallFromMessage(request: BackupRequest): BackupCall {
  const { action, order, id, schedule, withOtherData } = request;
  if (action === 'status' || action === 'cancel') return { action, id };
  if (action === 'unschedule') return { action };
  if (action === 'create' && order !== undefined)
    return { action, order: specOf(order, withOtherData) };
  if (action === 'schedule' && schedule?.order !== undefined)
    return { action, schedule: { ...schedule, order: specOf(schedule.order, withOtherData) } };
  throw badUsage(
    'a backup request needs one of these actions: create with an order, schedule with a schedule, status, cancel, unschedule',
  );
}

/** A caller does not choose the key. */
function specOf({ keyId: _, ...spec }: BackupSpec, withOtherData: boolean | undefined): BackupSpec {
  refuseOtherData(spec, withOtherData);
  return { ...spec, bytesPerSecond: spec.bytesPerSecond || BACKUP_LIMITS.bytesPerSecond.default };
}

/** @throws BadFrame */
export function backupResultFromMessage({
  job,
  running,
  scheduled,
  latest,
}: BackupResponse): BackupResult {
  return {
    job: job && jobFromMessage(job),
    running,
    latest: latest && { schedule: latest.schedule && withOrder(latest.schedule) },
    scheduled: scheduled && scheduleFromMessage(scheduled),
  };
}

function jobFromMessage(job: BackupJob): BackupJobView {
  const state = required(BACKUP_STATES.find((word) => word === job.state));
  return { ...job, state, order: required(job.order) };
}

/** @throws BadFrame */
export function scheduleFromMessage(message: ScheduledBackups): ScheduleView {
  return { ...message, schedule: withOrder(required(message.schedule)) };
}

function withOrder(schedule: ScheduleMessage): BackupSchedule {
  return { ...schedule, order: required(schedule.order) };
}
