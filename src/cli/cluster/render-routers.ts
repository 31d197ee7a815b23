import type { RedisReport } from '../../core/views/node-views.js';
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
import { figureColumn } from '../output/figure-column.js';
import { flow } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, rightColumn, type Column } from '../output/table.js';

/** Summarises the routers and the Redis listeners. A cluster without them gets no line. */
export function entryLines(view: StatusView, { paint, width }: RenderOptions): readonly string[] {
  const { routers } = view;
  const counted =
    routers && (routers.silent > 0 ? paint('warn', routersText(routers)) : routersText(routers));
  const redis = redisListeners(view);
  const address = cleanText(redisAddressText(redis)).replaceAll('\n', ' ');
  return [
    ...(counted === undefined ? [] : [`routers: ${counted}`]),
    ...(redis.length === 0 ? [] : flow([`redis: ${address}`, ...redisTrafficTexts(redis)], width)),
  ];
}

/** Renders a row for each router, or for the most notable of many unless `all` is set. */
export function routerLines(
  { routers }: StatusView,
  options: RenderOptions,
  all = false,
): readonly string[] {
  if (routers === undefined)
    return options.header ? ['no router has reported in the last minute'] : [];
  const columns = routerColumns(routers.rows);
  if (all) return renderTable(columns, routers.rows, options);
  const rank = ({ state, report }: RouterView): number =>
    state === 'up' ? report.reads.perSecond + report.writes.perSecond : Number.MAX_VALUE;
  return renderLongTable(
    { columns, rank, first: 'those that are not up and the busiest' },
    routers.rows,
    options,
  );
}

/** Returns the columns for Redis listeners, or none if no row has one. They are dropped first. */
export function redisColumns<Row>(
  rows: readonly Row[],
  redisOf: (row: Row) => RedisReport | undefined,
): readonly Column<Row>[] {
  if (rows.every((row) => redisOf(row) === undefined)) return [];
  return [
    { title: 'REDIS', cell: (row) => redisOf(row)?.address ?? UNKNOWN, drop: 10 },
    ...figuresOf(REDIS_FIGURES, redisOf).map(figureColumn),
  ];
}

function routerColumns(rows: readonly RouterView[]): readonly Column<RouterView>[] {
  return [
    { title: 'ROUTER', cell: ({ report }) => routerText(report) },
    {
      title: 'STATE',
      cell: routerStateText,
      role: ({ state }) => (state === 'up' ? 'ok' : 'warn'),
    },
    { title: 'VERSION', cell: ({ report }) => report.release, drop: 4 },
    ...ROUTER_FIGURES.map(figureColumn),
    ...redisColumns(rows, (row) => currentReport(row)?.redis),
    { title: 'NAME', cell: ({ report }) => report.name || UNKNOWN, wide: true },
    {
      ...rightColumn('WORKERS', (row) => String(currentReport(row)?.workers ?? UNKNOWN)),
      wide: true,
    },
    { title: 'REPORTS TO', cell: ({ node }) => node, wide: true },
  ];
}
