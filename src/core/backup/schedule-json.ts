import {
  count,
  kindsOf,
  listOf,
  objectOf,
  optional,
  orUndefined,
  text,
  type Read,
} from '../metadata/json-reader.js';
import { readBackupSpec } from './backup-spec.js';
import type { BackupSchedule, LastBackup, ScheduleState } from './schedule.js';

const readSchedule: Read<BackupSchedule> = objectOf({
  order: readBackupSpec,
  everyMs: count,
  offsetMs: count,
  keep: count,
  historyMs: optional(count),
});

const readLast: Read<LastBackup> = objectOf({ id: text, upToMs: count, bytes: count });

export const readScheduleState: Read<ScheduleState> = objectOf({
  schedule: readSchedule,
  dueMs: count,
  running: orUndefined(objectOf({ id: text, nodeId: text })),
  last: orUndefined(readLast),
  failure: orUndefined(objectOf({ atMs: count, count, problem: text })),
  kept: listOf(text),
});

/** The fields of each entry kind for scheduled backups. */
export const BACKUP_CHANGES = {
  'schedule-backups': { schedule: orUndefined(readSchedule), dueMs: count },
  'begin-backup': { id: text, nodeId: text },
  'finish-backup': { last: readLast, dueMs: count },
  'fail-backup': { id: text, atMs: count, problem: text },
};

export const BACKUP_KINDS = kindsOf(BACKUP_CHANGES);
