import { STORE_LIMITS } from '../../core/store-limits.js';
import { migrationText, notableSerialBytes, receiptsText } from '../../core/views/log-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { pinnedBytes, pinnedTexts } from '../../core/views/pinned-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';

/** The share of a node's usable space from which live data raises an alert. */
const LOW_SHARE = 0.75;

/** Alerts on a disk that is full or filling up, a late scrub and a blocked migration. */
export function diskAlerts(report: NodeReport): readonly AlertView[] {
  const { name: node, log, scrubOverdueMs } = report;
  const alerts = [...spaceAlerts(report)];
  const hints = [`kv storage show --node ${node}`];
  if (scrubOverdueMs !== undefined) {
    const message = `its scrub is ${formatDuration(scrubOverdueMs)} overdue, so corruption may go unnoticed: if it does not catch up, check the disk and the load, or raise --scrub-interval`;
    alerts.push({ severity: 'warn', code: 'KV_SCRUB_LATE', node, message, hints });
  }
  if (log?.migration !== undefined && log.migration.waitsFor !== '') {
    const message = `${migrationText(log.migration)}; until it has finished, backups leave it out`;
    alerts.push({ severity: 'warn', code: 'KV_MIGRATION_BLOCKED', node, message, hints });
  }
  return alerts;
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
  if (pinnedBytes(pinned) <= roomBytes) return lowAlerts(report, roomBytes);
  const message = `has ${formatSize(roomBytes)} left for writes, and holds ${holds}`;
  return [{ severity: 'warn', code: 'KV_DISK_PINNED', node, message, hints }];
}

/** Garbage counts as room, because the collector frees it as the disk fills. */
function lowAlerts(report: NodeReport, roomBytes: number): readonly AlertView[] {
  const { name: node, log, loadBytes, diskReserveBytes = 0 } = report;
  // Small values are in the index too, which then takes as much space as the log.
  const liveBytes = log === undefined ? loadBytes : log.neededBytes + (log.tableBytes ?? 0);
  const spareBytes = roomBytes + (log === undefined ? 0 : log.bytes - log.neededBytes);
  // Other programs can fill the disk of a small store.
  const minBytes = Math.min(diskReserveBytes, STORE_LIMITS.diskReserveBytes);
  if (spareBytes >= minBytes && liveBytes <= (liveBytes + spareBytes) * LOW_SHARE) return [];
  const serialBytes = log && notableSerialBytes(log);
  const receipts = serialBytes === undefined ? '' : `; it has ${receiptsText(serialBytes)}`;
  const message = `holds ${formatSize(liveBytes)} and has room for at most ${formatSize(spareBytes)} more; writes slow down as the disk fills: add nodes, enlarge the disk or delete data${receipts}`;
  const hints = [`kv storage show --node ${node}`];
  return [{ severity: 'warn', code: 'KV_DISK_LOW', node, message, hints }];
}
