import {
  scheduleStateText,
  type BackupJobView,
  type BackupPartView,
  type ScheduleView,
} from '../../core/views/backup-views.js';
import type { BackupOrder } from '../../core/backup/backup-order.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatLasting } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import type { Warning } from '../envelope.js';
import type { Look } from '../look.js';
import { cleanText } from '../show-key.js';
import { renderTable, type Column } from '../table.js';

const PART_COLUMNS: readonly Column<BackupPartView>[] = [
  { title: 'NODE', cell: ({ node }) => node },
  { title: 'SEGMENTS', align: 'right', cell: ({ segments }) => String(segments), drop: 1 },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  { title: 'LINKED', align: 'right', cell: ({ linkedBytes }) => formatSize(linkedBytes) },
  { title: 'COPIED', align: 'right', cell: ({ copiedBytes }) => formatSize(copiedBytes) },
  { title: 'ALREADY THERE', align: 'right', cell: ({ reusedBytes }) => formatSize(reusedBytes) },
];

/** Formats a time in UTC, rounded down to the second. */
export function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Renders a backup's outcome or progress, with a row per node. */
export function jobLines(job: BackupJobView, look: Look): readonly string[] {
  const { id, state, order, error } = job;
  if (state === 'cancelled' || state === 'failed')
    return [
      `backup ${id} ${look.paint('bad', 'was not made')}: ${cleanText(error?.message ?? state)}`,
    ];
  const table = ['', ...renderTable(PART_COLUMNS, job.parts, look)];
  if (state === 'running') return [progressText(job), ...placeLines(order), ...table];
  const writes = job.absent.length === 0 ? 'every write' : 'every quorum write';
  return [
    `backup ${id} ${look.paint('ok', 'is complete')} (${formatDuration(job.tookMs)})`,
    `  holds  ${writes} acknowledged before ${timeText(job.upToMs)}`,
    ...placeLines(order),
    ...table,
  ];
}

function placeLines({ dir, to, namespaces }: BackupOrder): readonly string[] {
  return [
    ...(namespaces.length === 0 ? [] : [`  only   ${namespaces.join(', ')}`]),
    `  in     ${dir} on each node`,
    ...(to === undefined ? [] : [`  copy   ${to} on each node`]),
  ].map(cleanText);
}

/** Describes a running backup in one line. */
export function progressText({ id, parts, order, tookMs }: BackupJobView): string {
  const sum = (field: Exclude<keyof BackupPartView, 'node'>): number =>
    parts.reduce((total, part) => total + part[field], 0);
  const copied = sum('copiedBytes');
  if (copied === 0) return `backup ${id}: ${sum('bytes') === 0 ? 'sealing the logs' : 'linking'}`;
  const total =
    sum('bytes') * (order.to === undefined ? 1 : 2) - sum('linkedBytes') - sum('reusedBytes');
  const left = formatLasting(((total - copied) / copied) * tookMs);
  const rate = formatSize(Math.round((copied / tookMs) * 1000));
  return `backup ${id}: copied ${formatSize(copied)} of ${formatSize(total)}, ${rate}/s, ${left} left`;
}

/** Says which writes a backup without some nodes may lack. */
export function absenceWarnings(
  absent: readonly { readonly reason: string }[],
): readonly Warning[] {
  if (absent.length === 0) return [];
  const reasons = absent.map(({ reason }) => reason).join(', ');
  const them = absent.length === 1 ? 'that node' : 'those nodes';
  const message = `the backup leaves out ${countOf(absent.length, 'node')} (${reasons}): it has every quorum write, but may lack writes at lower levels that only ${them} acknowledged`;
  return [{ code: 'KV_BACKUP_NODES_ABSENT', message }];
}

/** Renders the schedule and its state. */
export function scheduleLines(
  view: ScheduleView | undefined,
  nowMs: number,
  { paint }: Look,
): readonly string[] {
  if (view === undefined) return ['no backups are scheduled'];
  const { schedule, last, problem, overdue, nextAtMs } = view;
  const state = scheduleStateText(view, nowMs);
  return [
    `backups run every ${formatDuration(schedule.everyMs)}, keeping the newest ${schedule.keep}`,
    ...placeLines(schedule.order),
    `  state  ${overdue ? paint('warn', state) : state}`,
    ...(last === undefined ? [] : [`  last   ${last.id}, ${formatSize(last.bytes)}`]),
    ...(nextAtMs > nowMs ? [`  next   ${timeText(nextAtMs)}`] : []),
    ...(problem === undefined ? [] : [`  ${paint('bad', 'error')}  ${cleanText(problem)}`]),
  ];
}
