import {
  hintsByTarget,
  repairMarks,
  unlistedHints,
  type TargetHints,
} from '../../core/views/hint-backlog.js';
import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { adviceLines, document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import type { Column } from '../output/table.js';

/** Renders stored hints, one row per target node. */
export function renderHints(view: StatusView, options: RenderOptions): string {
  const targets = hintsByTarget(view);
  const marks = repairMarks(view);
  const table =
    targets.length === 0
      ? ['no hints']
      : renderLongTable(
          { columns: COLUMNS, rank: ({ bytes }) => bytes, first: 'the largest' },
          targets,
          options,
        );
  return document([
    ...table,
    ...unlistedLines(view, options),
    ...(marks === 0 ? [] : ['', ...markLines(marks, options)]),
  ]);
}

function unlistedLines(view: StatusView, options: RenderOptions): readonly string[] {
  const { count, bytes } = unlistedHints(view);
  if (count === 0) return [];
  const text = `${count} more hints (${formatSize(bytes)}) are not in these rows, because each holder lists only its largest targets. Name a node for its exact figures.`;
  const [largest] = hintsByTarget(view);
  return [
    '',
    ...wrapText(text, options.width),
    ...adviceLines([`kv hints list ${largest?.target ?? ''}`], options),
  ];
}

function markLines(marks: number, { width, paint }: RenderOptions): readonly string[] {
  const text = `${countOf(marks, 'repair mark')}: hints could not be stored or were purged, so the nodes marked their slots for repair.`;
  const [first, ...rest] = wrapText(text, width - 2);
  return [`${paint('warn', '!')} ${first ?? ''}`, ...rest.map((line) => `  ${line}`)];
}

const COLUMNS: readonly Column<TargetHints>[] = [
  { title: 'FOR', cell: ({ target }) => target },
  { title: 'STATE', cell: ({ targetState }) => targetState, drop: 2 },
  { title: 'HINTS', align: 'right', cell: ({ count }) => String(count) },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  {
    title: 'OLDEST',
    align: 'right',
    cell: ({ oldestAgeMs }) => formatDuration(oldestAgeMs),
    drop: 3,
  },
  {
    title: 'WINDOW LEFT',
    align: 'right',
    cell: ({ windowLeftMs }) => formatDuration(windowLeftMs),
    role: ({ windowLeftMs }) => (windowLeftMs === 0 ? 'bad' : undefined),
  },
  { title: 'REPLAY', cell: ({ state }) => state },
  { title: 'RATE', align: 'right', cell: rateOf, drop: 1 },
  { title: 'HOLDERS', cell: ({ holders }) => namesText(holders.map(({ node }) => node)) },
];

function rateOf({ state, bytesPerSecond }: TargetHints): string {
  return state === 'replaying' ? `${formatSize(bytesPerSecond)}/s` : UNKNOWN;
}
