import type {
  HeldRange,
  NamespaceTombstones,
  TombstonesView,
} from '../../core/views/storage-views.js';
import { hex32 } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';

type Row = NamespaceTombstones & Pick<TombstonesView, 'node' | 'atMs' | 'graceMs'>;
type RangeRow = HeldRange & Pick<Row, 'atMs' | 'graceMs' | 'expiredAgeMs'>;

/** Number of ranges to show. */
const RANGES = 5;

/**
 * Renders tombstone counts per node and namespace. For a single node, also shows the ranges with
 * the lowest purge watermarks.
 */
export function renderTombstones(views: readonly TombstonesView[], options: RenderOptions): string {
  const all = views.map(({ node, atMs, graceMs, namespaces }) =>
    namespaces.map((one) => ({ ...one, node, atMs, graceMs: one.graceMs ?? graceMs })),
  );
  const rows = all.flatMap((ofNode) => (options.wide ? ofNode : withDeletes(ofNode)));
  const ranges = views.length === 1 || options.wide ? rows : [];
  return document([
    ...renderLongTable(
      { columns: COLUMNS, rank: ({ tombstones }) => tombstones, first: 'the most tombstones' },
      rows,
      options,
    ),
    ...leftOut(all.flat().length - rows.length, options),
    ...ranges.flatMap((row) => ['', ...rangeLines(row, options)]),
  ]);
}

/**
 * Keeps the namespaces that may have tombstones, and at least one row so that every node appears.
 */
function withDeletes(rows: readonly Row[]): readonly Row[] {
  const kept = rows.filter(({ tombstones, isCounted }) => tombstones > 0 || !isCounted);
  return kept.length === 0 ? rows.slice(0, 1) : kept;
}

function leftOut(count: number, { paint }: RenderOptions): readonly string[] {
  if (count === 0) return [];
  const rows = count === 1 ? '1 row' : `${count} rows`;
  return [paint('dim', `${rows} without tombstones hidden: use -o wide`)];
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'NODE', cell: ({ node }) => node },
  { title: 'NAMESPACE', cell: ({ namespace }) => namespace },
  {
    title: 'TOMBSTONES',
    align: 'right',
    cell: ({ tombstones, isCounted }) => `${isCounted ? '' : '>='}${formatCount(tombstones)}`,
  },
  {
    title: 'EXPIRED',
    align: 'right',
    cell: ({ expired }) => (expired === undefined ? UNKNOWN : formatCount(expired)),
    drop: 2,
  },
  {
    title: 'SPACE',
    align: 'right',
    cell: ({ bytes }) => (bytes === undefined ? UNKNOWN : formatSize(bytes)),
    drop: 1,
  },
  {
    title: 'OLDEST',
    align: 'right',
    cell: ({ oldestMs, atMs }) =>
      oldestMs === undefined ? UNKNOWN : formatDuration(Math.max(0, atMs - oldestMs)),
    drop: 3,
  },
  { title: 'WATERMARK AGE', align: 'right', cell: watermarkAge, drop: 4 },
  {
    title: 'UNSET',
    align: 'right',
    cell: ({ slots, slotsAtZero }) =>
      slots === 0 ? UNKNOWN : `${Math.round((slotsAtZero / slots) * 100)}%`,
    drop: 5,
  },
  { title: 'HELD BACK BY', cell: heldBack },
];

/**
 * Formats a purge watermark's age. All owners have every write up to the watermark, so older
 * tombstones may be purged.
 */
function watermarkAge({
  floorMs,
  atMs,
}: {
  readonly floorMs: number;
  readonly atMs: number;
}): string {
  return floorMs === 0 ? 'none' : formatDuration(Math.max(0, atMs - floorMs));
}

function heldBack({ ranges, graceMs, expiredAgeMs, atMs }: Row): string {
  const [first] = ranges;
  return first === undefined ? UNKNOWN : reasonOf({ ...first, graceMs, expiredAgeMs, atMs });
}

function reasonOf({ heldBy, away, full, graceMs, expiredAgeMs, floorMs }: RangeRow): string {
  switch (heldBy) {
    case 'owner-away':
      return `${away.join(' ')} not up`;
    case 'not-repaired':
      if (full.length > 0) return `${full.join(' ')} full`;
      return floorMs === 0 ? 'not repaired yet' : 'waits for the next repair';
    case 'grace':
      if (expiredAgeMs === undefined) return `grace period ${formatDuration(graceMs)}`;
      return `grace ${formatDuration(graceMs)}, expired ${formatDuration(expiredAgeMs)}`;
  }
}

function rangeLines(
  { ranges, atMs, graceMs, expiredAgeMs }: Row,
  options: RenderOptions,
): readonly string[] {
  const shown = options.wide ? ranges : ranges.slice(0, RANGES);
  return renderTable(
    RANGE_COLUMNS,
    shown.map((range) => ({ ...range, atMs, graceMs, expiredAgeMs })),
    options,
  );
}

const RANGE_COLUMNS: readonly Column<RangeRow>[] = [
  { title: 'LOWEST WATERMARKS', cell: ({ start, end }) => `0x${hex32(start)}..0x${hex32(end)}` },
  { title: 'RANGES', align: 'right', cell: ({ ranges }) => String(ranges), drop: 2 },
  { title: 'OWNERS', cell: ({ owners }) => owners.join(' ') },
  { title: 'AGE', align: 'right', cell: watermarkAge },
  {
    title: 'REPAIRED',
    align: 'right',
    cell: ({ repairedAtMs, atMs }) =>
      repairedAtMs === undefined ? UNKNOWN : formatDuration(Math.max(0, atMs - repairedAtMs)),
    drop: 1,
  },
  { title: 'HELD BACK BY', cell: reasonOf },
];
