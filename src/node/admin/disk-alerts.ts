import { migrationText } from '../../core/views/log-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { pinnedBytes, pinnedTexts } from '../../core/views/pinned-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';

/** Alerts on a full disk, on files of kv that are about to fill it, and on a blocked migration. */
export function diskAlerts(report: NodeReport): readonly AlertView[] {
  const { name: node, log } = report;
  const alerts = spaceAlerts(report);
  if (log?.migration === undefined || log.migration.waitsFor === '') return alerts;
  const message = `${migrationText(log.migration)}; until it has finished, backups leave it out`;
  const hints = [`kv storage show --node ${node}`];
  return [...alerts, { severity: 'warn', code: 'KV_MIGRATION_BLOCKED', node, message, hints }];
}

function spaceAlerts(report: NodeReport): readonly AlertView[] {
  const { name: node, writesRefused, loadBytes, diskFreeBytes, diskReserveBytes = 0 } = report;
  // The ballast is there on purpose, and is no way to make room.
  const pinned = report.pinned.filter(({ kind }) => kind !== 'ballast');
  const holds = pinnedTexts(pinned).join(', ');
  const dir = pinned.find(({ kind, path }) => kind === 'backup' && path !== '')?.path;
  const hints = [
    ...(dir === undefined ? [] : [`kv backup list ${shellQuote(dir)}`]),
    `kv storage show --node ${node}`,
  ];
  if (writesRefused !== '') {
    const message = `rejects writes: ${writesRefused}${holds && `; it also holds ${holds}`}`;
    // Compaction only helps if the store is a major user of the disk.
    if (Math.max(loadBytes, report.diskBytes ?? 0) > (diskFreeBytes ?? 0))
      hints.push(`kv compact --node ${node}`);
    return [{ severity: 'bad', code: 'KV_DISK_FULL', node, message, hints }];
  }
  const roomBytes = Math.max(0, (diskFreeBytes ?? Infinity) - diskReserveBytes);
  if (pinnedBytes(pinned) <= roomBytes) return [];
  const message = `has ${formatSize(roomBytes)} left for writes, and holds ${holds}`;
  return [{ severity: 'warn', code: 'KV_DISK_PINNED', node, message, hints }];
}
