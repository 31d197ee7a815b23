import { isBucket, type BackupSpec } from '../../core/backup/backup-spec.js';
import {
  bytesLeft,
  scheduleStateText,
  type BackupJobView,
  type BackupPartView,
  type ScheduleView,
} from '../../core/backup/backup-views.js';
import { exactDuration, formatDuration } from '../../stdx/duration.js';
import { formatElapsed } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { Warning } from '../output/envelope.js';
import { timeText } from '../output/lines.js';
import { isTooLong, renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';

const PART_COLUMNS: readonly Column<BackupPartView>[] = [
  { title: 'NODE', cell: ({ node }) => node },
  { title: 'SEGMENTS', align: 'right', cell: ({ segments }) => String(segments), drop: 1 },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  { title: 'LINKED', align: 'right', cell: ({ linkedBytes }) => formatSize(linkedBytes) },
  { title: 'COPIED', align: 'right', cell: ({ copiedBytes }) => formatSize(copiedBytes) },
  { title: 'ALREADY THERE', align: 'right', cell: ({ reusedBytes }) => formatSize(reusedBytes) },
];

/** Renders a backup's outcome or progress, with a row per node. */
export function jobLines(job: BackupJobView, options: RenderOptions): readonly string[] {
  const { id, state, order, error } = job;
  if (state === 'cancelled' || state === 'failed')
    return [
      `backup ${id} ${options.paint('bad', 'was not made')}: ${cleanText(error?.message ?? state)}`,
      ...keptLines(job),
    ];
  const table = ['', ...partLines(job, options)];
  if (state === 'running') return [progressText(job), ...placeLines(order), ...table];
  const writes = job.absent.length === 0 ? 'every write' : 'every quorum write';
  return [
    `backup ${id} ${options.paint('ok', 'is complete')} (${formatDuration(job.tookMs)})`,
    `  holds  ${writes} acknowledged before ${timeText(job.upToMs)}`,
    ...placeLines(order),
    ...table,
  ];
}

/** Says that a backup which was not made has left copies. */
export function keptLines({ parts }: BackupJobView): readonly string[] {
  if (parts.every(({ copiedBytes }) => copiedBytes === 0)) return [];
  return ['the next backup reuses the copies that the nodes have kept'];
}

/** In a large cluster, a terminal shows the nodes with the most left to do, or the largest. */
function partLines({ parts, order }: BackupJobView, options: RenderOptions): readonly string[] {
  const rank = (part: BackupPartView): number => bytesLeft(part, order);
  const largestFirst = parts.toSorted((a, b) => b.bytes - a.bytes);
  return renderLongTable(
    { columns: PART_COLUMNS, rank, first: 'the most left to copy' },
    isTooLong(parts.length, options) ? largestFirst : parts,
    options,
  );
}

function placeLines({ dir, to, namespaces, keyId }: BackupSpec): readonly string[] {
  const where = (path: string): string => (isBucket(path) ? path : `${path} on each node`);
  return [
    ...(namespaces.length === 0
      ? []
      : [`  only   ${namespaces.join(', ')} can be restored, but the files hold all namespaces`]),
    `  in     ${where(dir)}`,
    ...(to === undefined ? [] : [`  copy   ${where(to)}`]),
    ...(keyId === undefined ? [] : [`  key    ${keyId} encrypts it`]),
  ].map(cleanText);
}

/** Describes a running backup in one line. */
function progressText({ id, parts, order, tookMs, waitingFor }: BackupJobView): string {
  const sum = (of: (part: BackupPartView) => number): number =>
    parts.reduce((total, part) => total + of(part), 0);
  const copied = sum(({ copiedBytes }) => copiedBytes);
  const waits = waitingFor.length === 0 ? '' : `waiting for ${namesText(waitingFor)}; `;
  if (copied === 0)
    return `backup ${id}: ${waits}${sum(({ bytes }) => bytes) === 0 ? 'sealing the logs' : 'linking'}`;
  // The driver may not know how far a silent node has come.
  const silent = new Set(waitingFor);
  const leftBytes = sum((part) => (silent.has(part.node) ? 0 : bytesLeft(part, order)));
  if (leftBytes === 0 && waits !== '') return `backup ${id}: ${waits}the others have finished`;
  if (parts.some(({ node, bytes }) => silent.has(node) && bytes === 0))
    return `backup ${id}: ${waits}the others have ${formatSize(leftBytes)} left to copy`;
  const totalBytes = copied + sum((part) => bytesLeft(part, order));
  const left = formatElapsed((leftBytes / copied) * tookMs);
  const rate = formatSize(Math.round((copied / Math.max(1, tookMs)) * 1000));
  return `backup ${id}: ${waits}copied ${formatSize(copied)} of ${formatSize(totalBytes)}, ${rate}/s, ${left} left`;
}

/** Says which writes a backup without some nodes may lack. */
export function absenceWarnings(
  absent: readonly { readonly reason: string }[],
): readonly Warning[] {
  if (absent.length === 0) return [];
  const reasons = namesText(
    absent.map(({ reason }) => reason),
    { separator: ', ' },
  );
  const them = absent.length === 1 ? 'that node' : 'those nodes';
  const message = `the backup leaves out ${countOf(absent.length, 'node')} (${reasons}): it has every quorum write, but may lack writes at lower levels that only ${them} acknowledged`;
  return [{ code: 'KV_BACKUP_NODES_ABSENT', message }];
}

function undoLine({ historyMs }: ScheduleView['schedule']): string {
  return historyMs === undefined
    ? "  undo   only the backups' own times are certain; --history guarantees the moments between"
    : `  undo   every moment of the last ${exactDuration(historyMs)}, up to the latest backup`;
}

/** Renders the schedule and its state. */
export function scheduleLines(
  view: ScheduleView | undefined,
  nowMs: number,
  { paint }: RenderOptions,
): readonly string[] {
  if (view === undefined) return ['no backups are scheduled'];
  const { schedule, last, problem, overdue, nextAtMs } = view;
  const state = scheduleStateText(view, nowMs);
  return [
    `backups run every ${formatDuration(schedule.everyMs)}, keeping the newest ${schedule.keep}`,
    ...placeLines(schedule.order),
    undoLine(schedule),
    `  state  ${overdue ? paint('warn', state) : state}`,
    ...(last === undefined ? [] : [`  last   ${last.id}, ${formatSize(last.bytes)}`]),
    ...(nextAtMs > nowMs ? [`  next   ${timeText(nextAtMs)}`] : []),
    ...(problem === undefined ? [] : [`  ${paint('bad', 'error')}  ${cleanText(problem)}`]),
  ];
}
