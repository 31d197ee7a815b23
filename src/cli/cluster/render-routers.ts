import type { RedisReport } from '../../core/views/node-views.js';
import {
  redisAddressText,
  redisListeners,
  redisTrafficTexts,
} from '../../core/views/redis-views.js';
import {
  cacheHitShare,
  routersText,
  routerStateText,
  routerText,
  type RouterReport,
  type RouterView,
} from '../../core/views/router-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import {
  formatCount,
  formatLatency,
  formatRate,
  formatShare,
  UNKNOWN,
} from '../../stdx/figures.js';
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
  const cell =
    (text: (redis: RedisReport) => string) =>
    (row: Row): string => {
      const redis = redisOf(row);
      return redis === undefined ? UNKNOWN : text(redis);
    };
  return [
    { title: 'REDIS', cell: cell(({ address }) => address), drop: 10 },
    {
      ...rightColumn(
        'CONNS',
        cell(({ connections }) => formatCount(connections)),
      ),
      drop: 11,
    },
    {
      ...rightColumn(
        'CMDS/s',
        cell(({ commandsPerSecond }) => formatRate(commandsPerSecond)),
      ),
      drop: 12,
    },
  ];
}

function routerColumns(rows: readonly RouterView[]): readonly Column<RouterView>[] {
  // The figures of a silent router are out of date.
  const figure = (title: string, text: (report: RouterReport) => string): Column<RouterView> =>
    rightColumn(title, ({ state, report }) => (state === 'silent' ? UNKNOWN : text(report)));
  const hits = (report: RouterReport): string => {
    const share = cacheHitShare(report);
    return share === undefined ? UNKNOWN : formatShare(share);
  };
  return [
    { title: 'ROUTER', cell: ({ report }) => routerText(report) },
    {
      title: 'STATE',
      cell: routerStateText,
      role: ({ state }) => (state === 'up' ? 'ok' : 'warn'),
    },
    { title: 'VERSION', cell: ({ report }) => report.release, drop: 4 },
    figure('CLIENTS', ({ clients }) => formatCount(clients)),
    figure('READS/s', ({ reads }) => formatRate(reads.perSecond)),
    figure('WRITES/s', ({ writes }) => formatRate(writes.perSecond)),
    { ...figure('R p99', ({ reads }) => formatLatency(reads.p99Ms)), drop: 1 },
    { ...figure('W p99', ({ writes }) => formatLatency(writes.p99Ms)), drop: 2 },
    { ...figure('CACHED', hits), drop: 3 },
    { ...figure('UP', ({ uptimeMs }) => formatDuration(uptimeMs)), drop: 5 },
    ...redisColumns(rows, ({ state, report }) => (state === 'silent' ? undefined : report.redis)),
    { title: 'NAME', cell: ({ report }) => report.name || UNKNOWN, wide: true },
    { ...figure('WORKERS', ({ workers }) => String(workers)), wide: true },
    { title: 'REPORTS TO', cell: ({ node }) => node, wide: true },
  ];
}
