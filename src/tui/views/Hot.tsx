import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { HOT_FIGURES } from '../../wording/figure-columns.js';
import {
  hasLargeValues,
  hotKeyText,
  isHot,
  noKeysText,
  uncountedGroups,
} from '../../wording/hot-text.js';
import type { HotKeyView } from '../../core/hot/hot-views.js';
import { keyText } from '../../stdx/inert-text.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { formatClock } from '../text/format.js';
import { bodyArea } from '../state/layout.js';
import { clean, joinFitting, span, type Line } from '../text/span.js';
import { matches } from '../state/rows.js';
import { shownFacts, type HotFacts, type State } from '../state/state.js';
import { figureColumn, longTextColumn, sharedColumn } from '../widgets/columns.js';
import { drawTable, type Column } from '../widgets/Table.js';
import { listOf, ordered, sortsOf, type View } from './view.js';

interface Row extends HotKeyView {
  readonly id: string;
  readonly text: string;
}

/** Lists the busiest keys of the last 10 seconds, or the peaks of the last hour. */
export const hotView: View = {
  ids: (state) => sorted(state).map(({ id }) => id),
  visible: (state) => Math.max(1, bodyArea(state).height - headLines(state).length - 1),
  sorts: (state) => sortsOf(columnsOf(state, [])),
  draw(state, theme) {
    const rows = sorted(state);
    const ids = rows.map(({ id }) => id);
    const list = listOf(state.places.hot, rows, { ids, visible: hotView.visible(state) });
    const { window } = list;
    const head = headLines(state);
    if (rows.length === 0) return { lines: [...head, [], emptyLine(state)], window };
    const table = drawTable(
      {
        ...list,
        columns: columnsOf(state, rows),
        mark: (row) => (isHot(row) ? span('!', 'warn') : span(' ')),
      },
      bodyArea(state).width,
      theme,
    );
    return { lines: [...head, ...table], window };
  },
};

/** Returns the key of a row as it is shown. */
export function hotRowText(state: State, id: string): string {
  return sorted(state).find((row) => row.id === id)?.text ?? id;
}

/** Returns the reply that the view shows: the latest keys or their peaks, as selected. */
export function shownHot(state: State): HotFacts | undefined {
  const { hot } = shownFacts(state);
  return state.peaks === (hot?.query.sinceMs !== undefined) ? hot : undefined;
}

function sorted(state: State): readonly Row[] {
  const place = state.places.hot;
  const rows = (shownHot(state)?.view?.keys ?? [])
    .map((row, at) => {
      const text = hotKeyText(row, keyText);
      return { id: `${row.namespace} ${row.key === undefined ? at : text}`, text, ...row };
    })
    .filter((row) => matches(place.filter, [row.text, row.namespace, ...row.replicas]));
  return ordered(rows, columnsOf(state, rows), place);
}

function headLines(state: State): readonly Line[] {
  const view = shownHot(state)?.view;
  const hot = view?.keys.filter(isHot).length ?? 0;
  const parts: readonly Line[] = [
    [span(state.peaks ? 'peaks of the last hour' : 'last 10 seconds', 'bold')],
    view === undefined ? [] : [span(`${hot} hot`, hot === 0 ? 'ok' : 'warn')],
    view === undefined ? [] : [span(`counted on ${countOf(view.nodes, 'node')}`)],
    [span(`a key is hot from ${HOT_LIMITS.hotPerSecond}/s`, 'dim')],
  ];
  return [
    [span(' '), ...joinFitting(parts, bodyArea(state).width - 2)],
    ...(view === undefined ? [] : uncountedGroups(view)).map(({ text }) => [
      span(` ${clean(text)}`, 'warn'),
    ]),
  ];
}

function emptyLine(state: State): Line {
  const facts = shownHot(state);
  if (facts === undefined) return [span(' loading', 'dim')];
  if (facts.view === undefined) return [span(` cannot load: ${clean(facts.error ?? '')}`, 'bad')];
  const isFiltered = facts.view.keys.length > 0;
  return [span(` ${isFiltered ? 'no keys match the filter' : noKeysText(facts.query)}`, 'dim')];
}

function columnsOf({ peaks }: State, rows: readonly Row[]): readonly Column<Row>[] {
  const { reads, writes, share, limited, load } = HOT_FIGURES;
  const peak = figureColumn<Row>({
    id: 'peak',
    title: 'PEAK AT',
    value: ({ peakAtMs }) => peakAtMs,
    show: formatClock,
  });
  return [
    longTextColumn(rows, { id: 'key', max: 60, text: ({ text }) => text }),
    longTextColumn(rows, { id: 'namespace', max: 24, text: ({ namespace }) => namespace }),
    ...[reads, writes, share].map(sharedColumn),
    longTextColumn(rows, {
      id: 'replicas',
      max: 40,
      drop: 3,
      text: ({ replicas }) => namesText(replicas),
    }),
    sharedColumn(limited),
    ...(rows.some(hasLargeValues) ? [sharedColumn(load)] : []),
    ...(peaks ? [{ ...peak, min: 8, max: 8 }] : []),
  ];
}
