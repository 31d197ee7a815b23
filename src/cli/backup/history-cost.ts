import { backupsKept, type BackupSchedule } from '../../core/backup/schedule.js';
import type { NodeView } from '../../core/views/node-views.js';
import { formatSize } from '../../stdx/size.js';
import { namesText } from '../../stdx/wording.js';
import type { Warning } from '../output/envelope.js';

/** The most that a history takes, if each log goes on growing as it has since its node started. */
interface HistoryCost {
  /** What all logs write, including the collector's copies. */
  readonly bytesPerSecond: number;
  /** On the data disk of the busiest node, until the next backup. */
  readonly nodeBytes: number;
  /** In each backup directory, besides one copy of the data. */
  readonly backupBytes: number;
  readonly backups: number;
  /** The nodes whose disks would not have room for their share. */
  readonly shortOfRoom: readonly string[];
  /** The nodes that did not report, and so are not counted. */
  readonly unknown: readonly string[];
}

/** Returns undefined if the schedule keeps no history. */
export function historyCost(
  schedule: BackupSchedule | undefined,
  nodes: readonly Pick<NodeView, 'name' | 'report'>[],
): HistoryCost | undefined {
  if (schedule?.historyMs === undefined) return undefined;
  const shares = nodes.flatMap(({ name, report }) => {
    if (report?.log === undefined) return [];
    const { log, uptimeMs, diskFreeBytes = Infinity, diskReserveBytes = 0, pinned } = report;
    const keptBytes = pinned.find(({ kind }) => kind === 'history')?.bytes ?? 0;
    const bytes = Math.round((log.writtenBytes / Math.max(1, uptimeMs)) * schedule.everyMs);
    return { name, bytes, roomBytes: (diskFreeBytes + keptBytes - 1.5 * diskReserveBytes) / 2 };
  });
  const intervalBytes = shares.reduce((sum, { bytes }) => sum + bytes, 0);
  const backups = backupsKept(schedule);
  return {
    bytesPerSecond: Math.round((1000 * intervalBytes) / schedule.everyMs),
    nodeBytes: shares.reduce((max, { bytes }) => Math.max(max, bytes), 0),
    backupBytes: intervalBytes * backups,
    backups,
    shortOfRoom: shares.filter((one) => one.bytes > one.roomBytes).map(({ name }) => name),
    unknown: nodes.filter(({ report }) => report?.log === undefined).map(({ name }) => name),
  };
}

export function costLines(cost: HistoryCost | undefined): readonly string[] {
  if (cost === undefined) return [];
  const { bytesPerSecond, nodeBytes, backupBytes, backups, unknown } = cost;
  const without = unknown.length === 0 ? '' : `, without ${namesText(unknown)}`;
  return [
    '',
    `the logs have grown by ${formatSize(bytesPerSecond)}/s since the nodes started${without}; at that rate the history takes up to`,
    `  ${formatSize(nodeBytes)} on a node's data disk, until the next backup`,
    `  ${formatSize(backupBytes)} in ${backups} backups, besides one copy of the data`,
  ];
}

export function costWarnings(cost: HistoryCost | undefined): readonly Warning[] {
  if (cost === undefined || cost.shortOfRoom.length === 0) return [];
  const message = `the history may not fit on ${namesText(cost.shortOfRoom)}, and would then have gaps: shorten --every, or enlarge the disks`;
  return [{ code: 'KV_BACKUP_HISTORY_GAP', message }];
}
