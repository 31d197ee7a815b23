import { formatElapsed, formatShare } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { bodyArea } from '../state/layout.js';
import { clean, span, type Line } from '../text/span.js';
import { matches } from '../state/rows.js';
import { shownFacts, type Browse, type KeyRow, type State } from '../state/state.js';
import { figureColumn, longTextColumn } from '../widgets/columns.js';
import { rule } from '../widgets/Rule.js';
import { drawTable, type Column } from '../widgets/Table.js';
import { wrapped } from '../text/wrap.js';
import { replicaLines } from './ring/Owners.js';
import { listOf, ordered, selectedIndex, sortsOf, type Section, type View } from './view.js';

/** Lists the keys of a namespace, above the replicas and the value of the selected one. */
export const keysView: View = {
  ids: (state) => sorted(state).map(({ id }) => id),
  visible: (state) => Math.max(2, Math.floor(bodyArea(state).height / 2) - 2),
  sorts: (state) => sortsOf(columnsOf(state, [])),
  draw(state, theme) {
    const { width, height } = bodyArea(state);
    const { browse } = state;
    const rows = sorted(state);
    const ids = rows.map(({ id }) => id);
    const list = listOf(state.places.keys, rows, { ids, visible: keysView.visible(state) });
    const { window, selected } = list;
    const head = [
      headLine(browse),
      ...(browse.error === undefined ? [] : errorLines(browse.error, width)),
    ];
    const table = { columns: columnsOf(state, list.rows), mark: () => span(' '), ...list };
    const lines = [...head, ...drawTable(table, width, theme)];
    const below = { rows: height - lines.length, width, theme };
    return { lines: [...lines, ...detailLines(state, ids[selected ?? 0], below)], window };
  },
};

export function selectedKey(state: State): KeyRow | undefined {
  const rows = sorted(state);
  const ids = rows.map(({ id }) => id);
  return rows[selectedIndex(state.places.keys, ids) ?? 0];
}

function sorted(state: State): readonly KeyRow[] {
  const place = state.places.keys;
  const rows = state.browse.rows.filter(({ text }) => matches(place.filter, [text]));
  return ordered(rows, columnsOf(state, []), place);
}

function headLine({ namespace, prefix, rows, cursor, progress, isLoading, error }: Browse): Line {
  const more = cursor === undefined ? '' : `, ${formatShare(progress)} scanned: m for more`;
  const count = error !== undefined && more === '' ? '' : countOf(rows.length, 'key') + more;
  return [
    span(' namespace ', 'dim'),
    span(clean(namespace), 'bold'),
    span(`   ${isLoading ? 'scanning' : count}`),
    span(prefix === '' ? '' : `   prefix ${clean(prefix)}`, 'accent'),
  ];
}

function columnsOf(state: State, rows: readonly KeyRow[]): readonly Column<KeyRow>[] {
  // The cluster's clock decides when a value expires.
  const nowMs = shownFacts(state).tick?.status.atMs ?? 0;
  const age = (ms: number): string => `${formatElapsed(Math.max(0, nowMs - ms))} ago`;
  const ttl = (ms: number): string => (ms > nowMs ? formatElapsed(ms - nowMs) : 'expired');
  return [
    longTextColumn(rows, { id: 'key', max: 200, text: ({ text }) => text.padEnd(32) }),
    figureColumn({ id: 'size', width: 8, value: (row) => row.sizeBytes, show: formatSize }),
    figureColumn({ id: 'written', width: 11, value: (row) => row.version.ms, show: age }),
    figureColumn({ id: 'ttl', width: 7, value: (row) => row.expiresAtMs, show: ttl }),
  ];
}

function detailLines(state: State, id: string | undefined, section: Section): readonly Line[] {
  const { rows, width, theme } = section;
  const { detail } = state.browse;
  const head = (title: string, note?: Line): Line =>
    rule(width, theme.glyphs, { title: [span(title, 'bold')], note });
  if (id === undefined) return [];
  if (detail === undefined || detail.id !== id) return [head('replicas')];
  const { owners, value } = detail;
  const replicas =
    typeof owners === 'string' ? errorLines(owners, width) : replicaLines(owners, state);
  const room = Math.max(0, rows - replicas.length - 2);
  const lines =
    typeof value === 'string'
      ? errorLines(value, width)
      : value.slice(0, room + 1).flatMap((line) => wrapped([span(' ')], span(line), width));
  const note = lines.length > room ? [span('enter shows more', 'warn')] : undefined;
  return [head('replicas'), ...replicas, head('value', note), ...lines];
}

function errorLines(message: string, width: number): readonly Line[] {
  return wrapped([span(' ')], span(clean(message), 'bad'), width);
}
