import { hex32 } from '../../stdx/bytes.js';
import { formatShare, UNKNOWN } from '../../stdx/figures.js';
import { countOf } from '../../stdx/wording.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import type { HeldRanges, RangeKind, RangeRow, RangesView } from './ranges-view.js';
import { frameLines, namespaceArgument, nothingPlanned } from './render-ring-frame.js';

/**
 * Renders one line per range, for one node or all. `moving` means that only ranges changing owners
 * were requested.
 */
export function renderRanges(
  view: RangesView,
  { moving }: { readonly moving: boolean },
  options: RenderOptions,
): string {
  const { frame, ranges } = view;
  if (moving && frame.pending === undefined) return document(nothingPlanned(frame, options));
  return document([
    ...frameLines(frame, options),
    ...summaryLines(view, options),
    ...(ranges.length === 0
      ? [emptyLine(view, moving)]
      : ['', ...renderTable(rangeColumns(view), ranges, options)]),
  ]);
}

function summaryLines(view: RangesView, options: RenderOptions): readonly string[] {
  const { frame, node, held, heldNext } = view;
  const lines: string[] = [];
  if (node !== undefined && held !== undefined) {
    const name = cleanText(node);
    if (held.share > 0) lines.push(...flow(heldParts(`${name} holds`, held), options.width, ' '));
    if (heldNext !== undefined && heldNext.share > 0)
      lines.push(...flow(heldParts(`${name} will hold`, heldNext), options.width, ' '));
  }
  if (frame.pending !== undefined) lines.push(...movingLines(view, options));
  return lines;
}

function movingLines({ total, moving }: RangesView, { width }: RenderOptions): readonly string[] {
  const change = moving === 1 ? 'changes' : 'change';
  return flow(
    [`${moving} of ${countOf(total, 'range')} ${change} owners, wholly or in part`],
    width,
  );
}

function heldParts(
  begin: string,
  { primary, replica, primaryShare, share }: HeldRanges,
): readonly string[] {
  return [
    `${begin} ${formatShare(share)} of the keys:`,
    `primary for ${countOf(primary, 'range')} (${formatShare(primaryShare)}),`,
    `replica for ${replica}`,
  ];
}

function emptyLine({ frame, node }: RangesView, moving: boolean): string {
  const whose = node === undefined ? 'no range' : `no range of ${cleanText(node)}`;
  const of = namespaceArgument(frame) === '' ? '' : ` in namespace ${cleanText(frame.namespace)}`;
  if (moving) return `${whose} changes owners${of}`;
  return `${cleanText(node ?? 'the cluster')} holds no ranges${of}`;
}

function rangeColumns({ frame, node }: RangesView): readonly Column<RangeRow>[] {
  const isPlanned = frame.pending !== undefined;
  const owners: readonly Column<RangeRow>[] =
    node === undefined
      ? [
          { title: 'PRIMARY', cell: ({ replicas }) => replicas[0] ?? UNKNOWN },
          { title: 'REPLICAS', cell: ({ replicas }) => ownersText(replicas.slice(1)) },
        ]
      : [
          { title: 'KIND', cell: ({ kind }) => kindText(kind) },
          ...(isPlanned
            ? [{ title: 'THEN', cell: ({ next }: RangeRow) => kindText(next?.kind) }]
            : []),
          { title: 'OWNERS', cell: ({ replicas }) => ownersText(replicas) },
        ];
  return [
    ...boundColumns<RangeRow>(({ share }) => share),
    ...owners,
    ...(isPlanned ? NEXT_COLUMNS : []),
  ];
}

/** Columns for a range's bounds and its share of the keys. */
export function boundColumns<Row extends { readonly start: number; readonly end: number }>(
  shareOf: (row: Row) => number,
): readonly Column<Row>[] {
  return [
    { title: 'START', cell: ({ start }) => `0x${hex32(start)}` },
    { title: 'END', cell: ({ end }) => `0x${hex32(end)}` },
    {
      title: 'SHARE',
      align: 'right',
      cell: (row) => `${(100 * shareOf(row)).toFixed(3)}%`,
      drop: 1,
    },
  ];
}

/** Columns for a range's pending change. */
export const NEXT_COLUMNS: readonly Column<RangeRow>[] = [
  { title: 'CHANGE', cell: changeText, role: ({ next }) => (isMoving(next) ? 'warn' : undefined) },
  { title: 'NEXT OWNERS', cell: ({ next }) => ownersText(next?.replicas ?? []), wide: true },
];

/** Formats the nodes that lose and gain a range: `-n3 +n4`. */
function changeText({ next }: Pick<RangeRow, 'next'>): string {
  if (next === undefined || !isMoving(next)) return UNKNOWN;
  const lost = next.lost.map((name) => `-${name}`);
  return [...lost, ...next.gained.map((name) => `+${name}`)].join(' ');
}

function isMoving(next: RangeRow['next']): boolean {
  return next !== undefined && next.gained.length + next.lost.length > 0;
}

function kindText(kind: RangeKind | undefined): string {
  return kind === undefined || kind === 'none' ? UNKNOWN : kind;
}

export function ownersText(names: readonly string[]): string {
  return names.length === 0 ? UNKNOWN : names.join(' ');
}
