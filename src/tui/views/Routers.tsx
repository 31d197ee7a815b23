import {
  redisAddressText,
  redisListeners,
  redisTrafficTexts,
} from '../../core/views/redis-views.js';
import {
  routersText,
  routerStateText,
  routerText,
  type RouterView,
} from '../../core/views/router-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { UNKNOWN } from '../../stdx/figures.js';
import {
  currentReport,
  figuresOf,
  REDIS_FIGURES,
  ROUTER_FIGURES,
} from '../../wording/figure-columns.js';
import { bodyArea } from '../state/layout.js';
import { clean, joinFitting, span, type Line } from '../text/span.js';
import { matches } from '../state/rows.js';
import { shownFacts, type State } from '../state/state.js';
import { longTextColumn, sharedColumn } from '../widgets/columns.js';
import { drawTable, type Column } from '../widgets/Table.js';
import { listOf, ordered, sortsOf, type View } from './view.js';

/** The summary and the titles. */
const HEAD_ROWS = 2;

/** Lists the routers that have reported within the last minute. */
export const routersView: View = {
  ids: (state) => sorted(state).map(({ report }) => report.routerId),
  visible: (state) => Math.max(1, bodyArea(state).height - HEAD_ROWS),
  sorts: (state) => sortsOf(columnsOf(sorted(state))),
  draw(state, theme) {
    const { width } = bodyArea(state);
    const rows = sorted(state);
    const ids = rows.map(({ report }) => report.routerId);
    const list = listOf(state.places.routers, rows, { ids, visible: routersView.visible(state) });
    const { window } = list;
    const status = shownFacts(state).tick?.status;
    if (status?.routers === undefined)
      return { lines: [[span(' no router has reported in the last minute', 'dim')]], window };
    const head = entryLines(status, width);
    if (rows.length === 0)
      return { lines: [...head, [], [span(' no routers match the filter', 'dim')]], window };
    const table = drawTable(
      {
        ...list,
        columns: columnsOf(rows),
        mark: (row) => span({ up: ' ', draining: '-', silent: '?' }[row.state], 'warn'),
      },
      width,
      theme,
    );
    return { lines: [...head, ...table], window };
  },
};

/** Returns the address of a row's router. */
export function routerRowText(state: State, id: string): string {
  return clean(sorted(state).find(({ report }) => report.routerId === id)?.report.address ?? id);
}

/** Summarises the routers and the Redis listeners on one line. Returns none if there are neither. */
export function entryLines(status: StatusView | undefined, width: number): readonly Line[] {
  if (status === undefined) return [];
  const { routers } = status;
  const redis = redisListeners(status);
  const parts: Line[] = [];
  if (routers !== undefined)
    parts.push([
      span('routers: '),
      span(routersText(routers), routers.silent > 0 ? 'warn' : undefined),
    ]);
  if (redis.length > 0)
    parts.push(
      [span(`redis: ${redisTrafficTexts(redis).join(', ')}`)],
      [span(`at ${clean(redisAddressText(redis))}`, 'dim')],
    );
  return parts.length === 0 ? [] : [[span(' '), ...joinFitting(parts, width - 2)]];
}

function sorted(state: State): readonly RouterView[] {
  const place = state.places.routers;
  const rows = (shownFacts(state).tick?.status.routers?.rows ?? []).filter((row) =>
    matches(place.filter, [routerText(row.report), row.report.name, row.report.release, row.state]),
  );
  return ordered(rows, columnsOf(rows), place);
}

function columnsOf(rows: readonly RouterView[]): readonly Column<RouterView>[] {
  const redis = longTextColumn(rows, {
    id: 'redis',
    max: 40,
    text: ({ report }) => report.redis?.address ?? UNKNOWN,
  });
  // The dashboard keeps these longer than the CLI does, and the rate of commands longest.
  const redisFigures = figuresOf(REDIS_FIGURES, (row: RouterView) => currentReport(row)?.redis).map(
    (figure, at) => ({ ...sharedColumn(figure), drop: 6 - at }),
  );
  const hasRedis = rows.some(({ report }) => report.redis !== undefined);
  return [
    longTextColumn(rows, { id: 'router', max: 40, text: ({ report }) => routerText(report) }),
    longTextColumn(rows, { id: 'state', max: 12, text: routerStateText }),
    longTextColumn(rows, { id: 'version', max: 12, drop: 4, text: ({ report }) => report.release }),
    ...ROUTER_FIGURES.map(sharedColumn),
    ...(hasRedis ? [{ ...redis, drop: 7 }, ...redisFigures] : []),
  ];
}
