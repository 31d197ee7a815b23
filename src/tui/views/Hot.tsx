import type { ReactNode } from 'react';
import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { isContended, type HotKeyView } from '../../core/hot/hot-views.js';
import { keyText } from '../../stdx/inert-text.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { HOT_FIGURES } from '../../wording/figure-columns.js';
import {
  hasLargeValues,
  hotKeyText,
  isHot,
  noKeysText,
  uncountedGroups,
} from '../../wording/hot-text.js';
import { bodyArea } from '../state/layout.js';
import { matches } from '../state/rows.js';
import { shownFacts, type HotFacts, type State } from '../state/state.js';
import { formatClock } from '../text/format.js';
import { span } from '../text/span.js';
import { Empty, Fitting, Line } from '../widgets/Boxes.js';
import { figureColumn, longTextColumn, sharedColumn } from '../widgets/columns.js';
import { Table, type Column } from '../widgets/Table.js';
import { Text } from '../widgets/Text.js';
import { listSelector, type StateProps } from './view.js';

interface Row extends HotKeyView {
  readonly id: string;
  readonly text: string;
}

export const hotList = listSelector<Row>('hot', (state) => {
  const view = shownHot(state)?.view;
  const rows = (view?.keys ?? [])
    .map((row, at): Row => {
      const text = hotKeyText(row, keyText);
      return { id: `${row.namespace} ${row.key === undefined ? at : text}`, text, ...row };
    })
    .filter((row) => matches(state.places.hot.filter, [row.text, row.namespace, ...row.replicas]));
  const visible = bodyArea(state).height - 2 - (view ? uncountedGroups(view).length : 0);
  return { rows, columns: columnsOf(state, rows), idOf: ({ id }) => id, visible };
});

/** Lists the busiest keys of the last 10 seconds, or the peaks of the last hour. */
export function Hot({ state }: StateProps): ReactNode {
  const { all, table } = hotList(state);
  const facts = shownHot(state);
  const view = facts?.view;
  const hot = view?.keys.filter(isHot).length ?? 0;
  const contended = view?.keys.filter(isContended).length ?? 0;
  return (
    <>
      <Fitting>
        <Text role="bold">{state.peaks ? 'peaks of the last hour' : 'last 10 seconds'}</Text>
        {view && <Text role={hot === 0 ? 'ok' : 'warn'}>{hot} hot</Text>}
        {contended > 0 && <Text role="warn">{contended} contended</Text>}
        {view && <Text>counted on {countOf(view.nodes, 'node')}</Text>}
        <Text role="dim">a key is hot from {HOT_LIMITS.hotPerSecond}/s</Text>
      </Fitting>
      {view &&
        uncountedGroups(view).map(({ text }) => (
          <Line key={text} role="warn">
            {text}
          </Line>
        ))}
      {all.length === 0 ? (
        <NoKeys facts={facts} />
      ) : (
        <Table
          {...table}
          mark={(row) => span(isHot(row) || isContended(row) ? '!' : ' ', 'warn')}
        />
      )}
    </>
  );
}

function NoKeys({ facts }: { readonly facts: HotFacts | undefined }): ReactNode {
  if (facts === undefined) return <Empty>loading</Empty>;
  if (facts.view === undefined) return <Empty role="bad">cannot load: {facts.error}</Empty>;
  const isFiltered = facts.view.keys.length > 0;
  return <Empty>{isFiltered ? 'no keys match the filter' : noKeysText(facts.query)}</Empty>;
}

/** Returns the key of a row as it is shown. */
export function hotRowText(state: State, id: string): string {
  return hotList(state).all.find((row) => row.id === id)?.text ?? id;
}

/** Returns the reply that the view shows: the latest keys or their peaks, as selected. */
export function shownHot(state: State): HotFacts | undefined {
  const { hot } = shownFacts(state);
  return state.peaks === (hot?.query.sinceMs !== undefined) ? hot : undefined;
}

function columnsOf({ peaks }: State, rows: readonly Row[]): readonly Column<Row>[] {
  const { reads, writes, waiters, share, limited, load } = HOT_FIGURES;
  const peak = figureColumn<Row>({
    id: 'peak',
    title: 'PEAK AT',
    value: ({ peakAtMs }) => peakAtMs,
    show: formatClock,
  });
  return [
    longTextColumn(rows, { id: 'key', max: 60, text: ({ text }) => text }),
    longTextColumn(rows, { id: 'namespace', max: 24, text: ({ namespace }) => namespace }),
    ...[reads, writes, ...(rows.some(isContended) ? [waiters] : []), share].map(sharedColumn),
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
