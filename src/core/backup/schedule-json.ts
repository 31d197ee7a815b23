import type { JsonReader } from '../metadata/json-reader.js';
import { readOrder } from './backup-order.js';
import type { BackupChange, BackupSchedule, LastBackup, ScheduleState } from './schedule.js';

export const BACKUP_KINDS = [
  'schedule-backups',
  'begin-backup',
  'finish-backup',
  'fail-backup',
] as const;

export function isBackupKind(kind: string): kind is BackupChange['kind'] {
  return BACKUP_KINDS.some((one) => one === kind);
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readBackupChange(kind: BackupChange['kind'], reader: JsonReader): BackupChange {
  switch (kind) {
    case 'schedule-backups': {
      const { schedule, dueMs } = reader.object(['kind', 'schedule', 'dueMs']);
      return { kind, schedule: schedule.optional(readSchedule), dueMs: dueMs.count() };
    }
    case 'begin-backup': {
      const { id, nodeId } = reader.object(['kind', 'id', 'nodeId']);
      return { kind, id: id.text(), nodeId: nodeId.text() };
    }
    case 'finish-backup': {
      const { last, dueMs } = reader.object(['kind', 'last', 'dueMs']);
      return { kind, last: readLast(last), dueMs: dueMs.count() };
    }
    case 'fail-backup': {
      const { id, atMs, problem } = reader.object(['kind', 'id', 'atMs', 'problem']);
      return { kind, id: id.text(), atMs: atMs.count(), problem: problem.text() };
    }
  }
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readScheduleState(reader: JsonReader): ScheduleState {
  const fields = reader.object(['schedule', 'dueMs', 'running', 'last', 'failure', 'kept']);
  return {
    schedule: readSchedule(fields.schedule),
    dueMs: fields.dueMs.count(),
    running: fields.running.optional((item) => {
      const { id, nodeId } = item.object(['id', 'nodeId']);
      return { id: id.text(), nodeId: nodeId.text() };
    }),
    last: fields.last.optional(readLast),
    failure: fields.failure.optional((item) => {
      const { atMs, count, problem } = item.object(['atMs', 'count', 'problem']);
      return { atMs: atMs.count(), count: count.count(), problem: problem.text() };
    }),
    kept: fields.kept.list((item) => item.text()),
  };
}

function readSchedule(reader: JsonReader): BackupSchedule {
  const { order, everyMs, offsetMs, keep } = reader.object([
    'order',
    'everyMs',
    'offsetMs',
    'keep',
  ]);
  return {
    order: readOrder(order),
    everyMs: everyMs.count(),
    offsetMs: offsetMs.count(),
    keep: keep.count(),
  };
}

function readLast(reader: JsonReader): LastBackup {
  const { id, upToMs, bytes } = reader.object(['id', 'upToMs', 'bytes']);
  return { id: id.text(), upToMs: upToMs.count(), bytes: bytes.count() };
}
