import { jobLine } from '../../wording/job-progress.js';
import { lostForGoodText, recoveryText } from '../../wording/recovery-text.js';
import { corruptionText, unreadableText } from '../../core/views/damage-views.js';
import {
  garbageShareOf,
  receiptsText,
  migrationText,
  rebuiltText,
  stuckText,
  type LogFigures,
} from '../../core/views/log-views.js';
import { pinnedBytes, pinnedTexts } from '../../core/views/pinned-views.js';
import type { ScrubView, ShardView, StorageView } from '../../core/views/storage-views.js';
import { tombstonesText } from '../../core/views/usage-views.js';
import { wrapText } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount, formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { wrapJobLine } from '../job/wrap-job-line.js';
import { document, flow } from '../output/lines.js';
import { fewOf, renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import { progressOf } from './render-storage-jobs.js';

/** A smaller cleanup shows only as a job, and gets no column. */
const MIN_TO_FREE_BYTES = 1024 * 1024;

/** One of a node's stores. */
interface Row extends ShardView {
  readonly view: StorageView;
  readonly nowMs: number;
}

/**
 * Renders one row per store, followed by any problems. For a single node, also shows the levels.
 */
export function renderStorage(
  views: readonly StorageView[],
  options: RenderOptions,
  nowMs: number,
): string {
  const rows = views.flatMap((view) => view.shards.map((shard) => ({ ...shard, view, nowMs })));
  const levels = views.length === 1 || options.wide ? rows : [];
  const isCompressed = rows.some(({ log }) => log?.savedBytes !== undefined);
  const isFreeing = views.some((view) => toFreeBytes(view) >= MIN_TO_FREE_BYTES);
  const columns = COLUMNS.filter(
    ({ title }) => (isCompressed || title !== 'RATIO') && (isFreeing || title !== 'TO FREE'),
  );
  return document([
    ...renderLongTable({ columns, rank: fullness, first: 'the fullest disks' }, rows, options),
    ...levels.flatMap((row) => ['', ...levelLines(row, options)]),
    ...[tombstoneTexts, receiptTexts].flatMap((textsOf) =>
      withGap(
        fewOf(
          textsOf(rows, levels.length > 0).map((text) => hanging(text, options)),
          options,
        ),
      ),
    ),
    ...withGap(
      fewOf(
        views.map((view) => pinnedLines(view, options)),
        options,
      ),
    ),
    ...withGap(
      fewOf(
        rows.map((row) => problemLines(row, options)),
        options,
      ),
    ),
    ...withGap(
      fewOf(
        views
          .flatMap(({ jobs, cleanups }) => [
            ...jobs.filter(isRunning).map(progressOf),
            ...(cleanups?.rows ?? []).map(jobLine),
          ])
          .map((line) => wrapJobLine(line, options.width)),
        options,
      ),
    ),
  ]);
}

function fullness({ view }: Row): number {
  return -(view.diskFreeBytes ?? Number.MAX_SAFE_INTEGER);
}

const NOTABLE_BYTES = 1024 * 1024;

/** Lists the nodes with the most tombstones first. A few are worth a line only among the details. */
function tombstoneTexts(rows: readonly Row[], isDetailed: boolean): readonly string[] {
  return rows
    .flatMap(({ view, tombstones }) => (tombstones ? [{ node: view.node, ...tombstones }] : []))
    .filter(({ bytes }) => bytes >= (isDetailed ? 1 : NOTABLE_BYTES))
    .sort((a, b) => b.bytes - a.bytes)
    .map((one) => `${one.node}'s tombstones take ${tombstonesText(one)}`);
}

/** Lists the nodes with the most receipts first, like their tombstones. */
function receiptTexts(rows: readonly Row[], isDetailed: boolean): readonly string[] {
  return rows
    .map(({ view, log }) => ({ node: view.node, bytes: log?.serialBytes ?? 0 }))
    .filter(({ bytes }) => bytes >= (isDetailed ? 1 : NOTABLE_BYTES))
    .sort((a, b) => b.bytes - a.bytes)
    .map(({ node, bytes }) => `${node} has ${receiptsText(bytes)}`);
}

function pinnedLines({ node, pinned }: StorageView, options: RenderOptions): readonly string[] {
  // Every node has a few audit records, which are not worth a line.
  if (pinnedBytes(pinned) < NOTABLE_BYTES) return [];
  const text = `${node} also holds ${formatSize(pinnedBytes(pinned))}: ${pinnedTexts(pinned).join(', ')}`;
  return hanging(text, options);
}

function hanging(text: string, { width }: RenderOptions): readonly string[] {
  return wrapText(cleanText(text), width - 2).map((line, at) => (at === 0 ? line : `  ${line}`));
}

function withGap(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', ...lines];
}

function isRunning({ state }: { readonly state: string }): boolean {
  return state === 'running';
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'NODE', cell: ({ view }) => view.node },
  { title: 'SHARD', cell: ({ name }) => name, wide: true },
  { title: 'LOAD', align: 'right', cell: ({ loadBytes }) => formatSize(loadBytes) },
  { title: 'RATIO', align: 'right', cell: (row) => row.compressionRatio?.toFixed(2) ?? UNKNOWN },
  {
    title: 'LOG',
    align: 'right',
    cell: ({ log }) => (log === undefined ? UNKNOWN : formatSize(log.bytes)),
  },
  {
    title: 'GARBAGE',
    align: 'right',
    cell: ({ log }) => (log === undefined ? UNKNOWN : formatShare(garbageShareOf(log))),
    role: ({ log }) => (log !== undefined && log.stuckSegments > 0 ? 'warn' : undefined),
    drop: 1,
  },
  { title: 'TO FREE', align: 'right', cell: ({ view }) => formatSize(toFreeBytes(view)) },
  { title: 'TABLES', align: 'right', cell: ({ levels }) => formatSize(sum(levels, 'bytes')) },
  { title: 'FILES', align: 'right', cell: ({ levels }) => String(sum(levels, 'files')), drop: 4 },
  { title: 'W AMP', align: 'right', cell: amplificationOf },
  {
    title: 'DELETES',
    align: 'right',
    cell: ({ tombstoneShare }) =>
      tombstoneShare === undefined ? UNKNOWN : formatShare(tombstoneShare),
  },
  {
    title: 'DISK FREE',
    align: 'right',
    cell: ({ view: { diskFreeBytes } }) =>
      diskFreeBytes === undefined ? UNKNOWN : formatSize(diskFreeBytes),
    role: ({ view }) => (view.writesRefused === '' ? undefined : 'bad'),
  },
  {
    title: 'RESERVE',
    align: 'right',
    cell: ({ view }) => formatSize(view.diskReserveBytes),
    drop: 3,
  },
  { title: 'SCRUB', cell: ({ scrub, nowMs }) => scrubOf(scrub, nowMs), drop: 2 },
];

function toFreeBytes({ cleanups }: StorageView): number {
  return (cleanups?.rows ?? []).reduce((all, { done, total }) => all + total - done, 0);
}

function amplificationOf({ writeAmplification }: Row): string {
  return writeAmplification === undefined ? UNKNOWN : `${writeAmplification.toFixed(1)}x`;
}

function scrubOf({ progress, endedAtMs }: ScrubView, nowMs: number): string {
  const last =
    endedAtMs === undefined ? '' : `, last pass ${formatDuration(nowMs - endedAtMs)} ago`;
  return progress === 1 ? `read${last}` : `${formatShare(progress)} read${last}`;
}

interface LevelRow {
  readonly level: string;
  readonly files: number;
  readonly bytes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

function levelLines(
  { levels, memoryBytes, writtenBytes, log, ...row }: Row,
  options: RenderOptions,
): readonly string[] {
  const memory = { level: 'memory', files: 0, bytes: memoryBytes, readBytes: 0 };
  const rows: readonly LevelRow[] = [
    ...(log === undefined ? [] : [logRow(log)]),
    { ...memory, writtenBytes: log?.indexedBytes ?? writtenBytes },
    ...levels.map((level) => ({ ...level, level: String(level.level) })),
  ];
  const { scrub, sequence, nowMs } = row;
  return [
    ...renderTable(LEVEL_COLUMNS, rows, options),
    '',
    ...flow(
      [
        ...(log === undefined ? [] : logFacts(log)),
        `batch ${sequence}`,
        `scrub: ${scrubOf(scrub, nowMs)}`,
        `scrubbed since startup: ${formatCount(scrub.records)} records, ${formatCount(scrub.rotten)} corrupt`,
      ],
      options.width,
    ),
  ];
}

/** The record log holds the values; the levels hold their locations. */
function logRow({ segments, bytes, movedBytes, writtenBytes }: LogFigures): LevelRow {
  return { level: 'log', files: segments, bytes, readBytes: movedBytes, writtenBytes };
}

function logFacts({
  neededBytes,
  movedBytes,
  freedBytes,
  freedSegments,
}: LogFigures): readonly string[] {
  return [
    `log: ${formatSize(neededBytes)} live`,
    `freed since startup: ${formatSize(freedBytes)} in ${formatCount(freedSegments)} segments`,
    `relocated: ${formatSize(movedBytes)}`,
  ];
}

const LEVEL_COLUMNS: readonly Column<LevelRow>[] = [
  { title: 'LEVEL', cell: ({ level }) => level },
  { title: 'FILES', align: 'right', cell: ({ files }) => String(files) },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  { title: 'READ', align: 'right', cell: ({ readBytes }) => formatSize(readBytes) },
  { title: 'WRITTEN', align: 'right', cell: ({ writtenBytes }) => formatSize(writtenBytes) },
];

function problemLines(
  { view, scrub, rotten, gridComplete, log }: Row,
  { width, paint }: RenderOptions,
): readonly string[] {
  const { node, writesRefused, recovery } = view;
  const lines: (readonly ['bad' | 'warn', string])[] = [];
  if (writesRefused !== '')
    lines.push(['bad', `${node} rejects writes: ${cleanText(writesRefused)}`]);
  if (recovery !== undefined) lines.push(['bad', `${node} ${recoveryText(recovery)}`]);
  const forGood = recovery === undefined ? '' : lostForGoodText(recovery);
  if (forGood !== '') lines.push(['bad', `${node}: ${cleanText(forGood)}`]);
  if (scrub.unreadable > 0) lines.push(['bad', `${node} ${unreadableText(scrub.unreadable, log)}`]);
  if (rotten.rotten > 0)
    lines.push([rotten.unhealed > 0 ? 'bad' : 'warn', `${node} ${corruptionText(rotten)}`]);
  if (log !== undefined) lines.push(...logProblems(node, log));
  if (!gridComplete)
    lines.push([
      'warn',
      `${node} is still building its hash tree: repair starts when it is complete`,
    ]);
  return lines.flatMap(([role, text]) => {
    const [first, ...rest] = wrapText(text, width - 2);
    return [
      `${paint(role, role === 'bad' ? 'x' : '!')} ${first ?? ''}`,
      ...rest.map((line) => `  ${line}`),
    ];
  });
}

function logProblems(node: string, log: LogFigures): readonly (readonly ['warn', string])[] {
  const texts = [
    log.stuckSegments > 0 ? stuckText(log) : '',
    log.rebuilt === undefined ? '' : rebuiltText(cleanText(log.rebuilt)),
    log.migration === undefined ? '' : migrationText(log.migration),
  ];
  return texts.filter((text) => text !== '').map((text) => ['warn', `${node} ${text}`]);
}

function sum(levels: ShardView['levels'], figure: 'bytes' | 'files'): number {
  return levels.reduce((all, level) => all + level[figure], 0);
}
