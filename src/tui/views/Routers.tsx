import type { ReactNode } from 'react';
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
import { matches } from '../state/rows.js';
import { shownFacts, type State } from '../state/state.js';
import { clean, span } from '../text/span.js';
import { Empty, Fitting, Line } from '../widgets/Boxes.js';
import { longTextColumn, sharedColumn } from '../widgets/columns.js';
import { Table, type Column } from '../widgets/Table.js';
import { Text } from '../widgets/Text.js';
import { listSelector, type ViewProps } from './view.js';

/** The summary and the titles. */
const HEAD_ROWS = 2;
const MARKS = { up: ' ', draining: '-', silent: '?' };

export const routerList = listSelector<RouterView>('routers', (state) => {
  const { filter } = state.places.routers;
  const rows = (shownFacts(state).tick?.status.routers?.rows ?? []).filter((row) =>
    matches(filter, [routerText(row.report), row.report.name, row.report.release, row.state]),
  );
  const visible = bodyArea(state).height - HEAD_ROWS;
  return { rows, columns: columnsOf(rows), idOf: ({ report }) => report.routerId, visible };
});

/** Lists the routers that have reported within the last minute. */
export function Routers({ state, tick: { status } }: ViewProps): ReactNode {
  const { all, table } = routerList(state);
  if (status.routers === undefined)
    return <Line role="dim">no router has reported in the last minute</Line>;
  return (
    <>
      <EntryPoints status={status} />
      {all.length === 0 ? (
        <Empty>no routers match the filter</Empty>
      ) : (
        <Table {...table} mark={(row) => span(MARKS[row.state], 'warn')} />
      )}
    </>
  );
}

/** Returns the address of a row's router. */
export function routerRowText(state: State, id: string): string {
  return clean(
    routerList(state).all.find(({ report }) => report.routerId === id)?.report.address ?? id,
  );
}

/** Whether clients can enter through a router or a Redis listener. */
export function hasEntryPoints(status: StatusView): boolean {
  return status.routers !== undefined || redisListeners(status).length > 0;
}

/** Summarises the routers and the Redis listeners on one line. */
export function EntryPoints({ status }: { readonly status: StatusView }): ReactNode {
  const { routers } = status;
  const redis = redisListeners(status);
  return (
    <Fitting>
      {routers && (
        <Text>
          routers:{' '}
          <Text role={routers.silent > 0 ? 'warn' : undefined}>{routersText(routers)}</Text>
        </Text>
      )}
      {redis.length > 0 && <Text>redis: {redisTrafficTexts(redis).join(', ')}</Text>}
      {redis.length > 0 && <Text role="dim">at {redisAddressText(redis)}</Text>}
    </Fitting>
  );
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
