import type { ObserverView } from '../../../core/views/gossip-views.js';
import {
  brokenLinksText,
  cannotDial,
  type BrokenLinks,
} from '../../../core/views/link-failures.js';
import { clipText, padText } from '../../../host/text-width.js';
import { bodyArea } from '../../state/layout.js';
import { clean, span, type Line } from '../../text/span.js';
import { nodeRows, observerRows } from '../../state/rows.js';
import { shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { widest } from '../../widgets/columns.js';
import { drawTable, type Column } from '../../widgets/Table.js';
import { livenessMark, stateMark } from '../node-state.js';
import { listOf, type Drawn } from '../view.js';

/** A line above, the titles, a line below. */
const FIXED_ROWS = 3;
const NAME_CELLS = 8;
const TITLE = 'FROM \\ SEES';

export function matrixIds(state: State): readonly string[] {
  return observerRows(state).map(({ node }) => node);
}

export function matrixRows(state: State): number {
  return Math.max(1, bodyArea(state).height - FIXED_ROWS);
}

/** Names of the observed nodes, one per column. */
export function matrixSubjects(state: State): readonly string[] {
  return nodeRows(state).gossip.map(({ name }) => name);
}

/** Draws the liveness matrix, with a row per observer and a column per observed node. */
export function drawMatrix(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const rows = observerRows(state);
  const ids = rows.map(({ node }) => node);
  const list = listOf(state.places.gossip, rows, { ids, visible: matrixRows(state) });
  const { window } = list;
  const subjects = matrixSubjects(state);
  const cells = widest(subjects, (name) => name, { min: 2, max: NAME_CELLS });
  const names = widest(ids, (name) => name, { min: TITLE.length, max: 16 });
  const room = Math.max(1, Math.floor((area.width - 4 - names) / (cells + 2)));
  const left = Math.max(0, Math.min(state.matrixLeft, subjects.length - room));
  const shown = subjects.slice(left, left + room);
  const states = new Map(
    (shownFacts(state).tick?.gossip.nodes ?? []).map((node) => [node.name, node]),
  );
  const links = shownFacts(state).tick?.gossip.brokenLinks ?? [];
  const look = { theme, isBroken: cannotDial(links) };
  const table = drawTable<ObserverView>(
    {
      ...list,
      columns: [observerColumn(names), ...shown.map((name) => column(name, cells, look))],
      mark: ({ node }) => {
        const seen = states.get(node);
        return seen === undefined ? span(' ') : stateMark(seen.state, seen.self);
      },
    },
    area.width,
    theme,
  );
  return {
    lines: [
      headLine(theme, links),
      ...table,
      shown.length < subjects.length
        ? columnsLine(left, shown.length, subjects.length)
        : linksLine(links),
    ],
    window,
  };
}

function headLine({ glyphs }: Theme, links: readonly BrokenLinks[]): Line {
  return [
    span(' peer liveness  '),
    livenessMark('up', glyphs.dot),
    span(' up  '),
    livenessMark('suspect', glyphs.dot),
    span(' suspect  '),
    livenessMark('down', glyphs.dot),
    span(' down  '),
    ...(links.length === 0 ? [] : [span('!', 'bad'), span(' cannot dial  ')]),
    span('blank: no reply'),
  ];
}

/** Explains the largest group of broken links. The overview has an alert for each. */
function linksLine([links]: readonly BrokenLinks[]): Line {
  return links === undefined ? [] : [span(' ! ', 'bad'), span(clean(brokenLinksText(links)))];
}

function columnsLine(left: number, shown: number, total: number): Line {
  return [span(` columns ${left + 1}-${left + shown}/${total}   h l to scroll`, 'dim')];
}

function observerColumn(width: number): Column<ObserverView> {
  return {
    id: 'from',
    title: TITLE,
    align: 'left',
    min: width,
    max: width,
    drop: 0,
    cell: ({ node, sees }) => [span(clean(node), sees === undefined ? 'dim' : undefined)],
  };
}

function column(
  name: string,
  width: number,
  { theme, isBroken }: { readonly theme: Theme; readonly isBroken: ReturnType<typeof cannotDial> },
): Column<ObserverView> {
  return {
    id: name,
    title: padText(clipText(clean(name), width, theme.glyphs.cut), width, 'right'),
    align: 'right',
    min: width,
    max: width,
    drop: 1,
    cell: ({ node, sees }) => [
      isBroken(node, name)
        ? span('!', 'bad')
        : livenessMark(
            sees?.[name] ?? (sees !== undefined && node === name ? 'up' : undefined),
            theme.glyphs.dot,
          ),
    ],
  };
}
