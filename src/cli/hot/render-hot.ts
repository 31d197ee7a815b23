import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { HOT_FIGURES } from '../../wording/figure-columns.js';
import {
  hasLargeValues,
  hotKeyText,
  isHot,
  noKeysText,
  uncountedGroups,
} from '../../wording/hot-text.js';
import {
  isContended,
  type HotKeyView,
  type HotQuery,
  type HotView,
} from '../../core/hot/hot-views.js';
import { hotJson } from '../../host/hot-json.js';
import { encodeKey, type KeyEncoding } from '../../host/key-encoding.js';
import { namesText } from '../../stdx/wording.js';
import type { Facts } from '../output/envelope.js';
import { figureColumn } from '../output/figure-column.js';
import { adviceLines, document, timeText } from '../output/lines.js';
import { noteLines } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { showKey } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';

/** The reply to a query, and the encoding of its keys in the output. */
export interface ShownHot {
  readonly view: HotView;
  readonly query: HotQuery;
  readonly encoding: KeyEncoding;
}

/** Builds the JSON of `kv hot`, and the warnings about nodes that it does not include. */
export function hotFacts({ view, query, encoding }: ShownHot): Facts {
  const groups = uncountedGroups(view);
  const code = 'KV_UNREACHABLE';
  return {
    viewedFrom: view.viewedFrom,
    atMs: view.atMs,
    result: hotJson(view, query, encoding),
    warnings: groups.map(({ text }) => ({ code, message: text })),
    partial: groups.flatMap(({ nodes, reason }) =>
      nodes.map((node) => ({ node, error: { code, message: reason } })),
    ),
  };
}

/** Renders the busiest keys, and explains the rows that need it. */
export function renderHot(shown: ShownHot, options: RenderOptions): string {
  const { view, query } = shown;
  const { keys } = view;
  const table = renderTable(columnsOf(shown, options), keys, options);
  if (!options.header) return document(table);
  if (keys.length === 0) {
    const earlier = query.sinceMs === undefined ? ['kv hot --since 1h'] : [];
    return document([noKeysText(query), ...adviceLines(earlier, options)]);
  }
  const notes = [
    keys.some(isContended)
      ? 'WAITERS is the average number of calls that waited for the locks of a key'
      : [],
    keys.some((row) => isHot(row) || isContended(row))
      ? []
      : `no key is hot: each has fewer than ${HOT_LIMITS.hotPerSecond} operations a second`,
    keys.some(({ isTag, key }) => isTag && key !== undefined)
      ? '{TAG}* stands for all keys with that hash tag'
      : [],
    keys.some(({ key }) => key === undefined)
      ? 'to see a hidden key, you need the reader role for its namespace'
      : [],
    keys.some(hasLargeValues) ? 'LOAD/S counts an operation once more for each 16 KiB' : [],
  ].flat();
  return document([...table, ...notes.flatMap((note) => noteLines(note, options))]);
}

function columnsOf(
  { view, query, encoding }: ShownHot,
  { bounded, wide }: RenderOptions,
): Column<HotKeyView>[] {
  const show = (key: Uint8Array): string =>
    encoding === 'utf8'
      ? showKey(key, { bounded: bounded && !wide })
      : encodeKey(key, encoding).text;
  const { reads, writes, waiters, share, limited, load } = HOT_FIGURES;
  const peak: Column<HotKeyView> = { title: 'PEAK AT', cell: (row) => timeText(row.peakAtMs ?? 0) };
  return [
    {
      title: 'KEY',
      cell: (row) => hotKeyText(row, show),
      role: (row) => (isHot(row) || isContended(row) ? 'warn' : undefined),
    },
    { title: 'NAMESPACE', cell: (row) => row.namespace },
    ...[reads, writes, ...(view.keys.some(isContended) ? [waiters] : []), share].map(figureColumn),
    { title: 'REPLICAS', cell: (row) => namesText(row.replicas), drop: 3 },
    figureColumn(limited),
    { ...figureColumn(load), drop: 0, wide: !view.keys.some(hasLargeValues) },
    ...(query.sinceMs === undefined ? [] : [peak]),
  ];
}
