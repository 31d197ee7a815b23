import type { HotKeyView } from '../core/hot/hot-views.js';
import type { RedisReport } from '../core/views/node-views.js';
import { cacheHitShare, type RouterReport, type RouterView } from '../core/views/router-views.js';

/**
 * A column of figures that the CLI and the dashboard share. Each has its own format for a unit. On a
 * narrow screen, the column with the highest `drop` goes first, and one with 0 stays.
 */
export type Figure<Row> = readonly [
  id: string,
  title: string,
  unit: 'count' | 'rate' | 'latency' | 'share' | 'duration',
  drop: number,
  value: (row: Row) => number | undefined,
];

/** Takes the figures from a part of each row. A row without that part has none. */
export function figuresOf<Row, Part>(
  figures: readonly Figure<Part>[],
  partOf: (row: Row) => Part | undefined,
): readonly Figure<Row>[] {
  return figures.map(([id, title, unit, drop, value]) => {
    const ofRow = (row: Row): number | undefined => {
      const part = partOf(row);
      return part === undefined ? undefined : value(part);
    };
    return [id, title, unit, drop, ofRow];
  });
}

/** Returns a router's report, unless the router is silent and its figures are out of date. */
export function currentReport({ state, report }: RouterView): RouterReport | undefined {
  return state === 'silent' ? undefined : report;
}

export const ROUTER_FIGURES = figuresOf<RouterView, RouterReport>(
  [
    ['clients', 'CLIENTS', 'count', 0, ({ clients }) => clients],
    ['reads', 'READS/s', 'rate', 0, ({ reads }) => reads.perSecond],
    ['writes', 'WRITES/s', 'rate', 0, ({ writes }) => writes.perSecond],
    ['rp99', 'R p99', 'latency', 1, ({ reads }) => reads.p99Ms],
    ['wp99', 'W p99', 'latency', 2, ({ writes }) => writes.p99Ms],
    ['cached', 'CACHED', 'share', 3, cacheHitShare],
    ['up', 'UP', 'duration', 8, ({ uptimeMs }) => uptimeMs],
  ],
  currentReport,
);

export const REDIS_FIGURES: readonly Figure<RedisReport>[] = [
  ['conns', 'CONNS', 'count', 11, ({ connections }) => connections],
  ['cmds', 'CMDS/s', 'rate', 12, ({ commandsPerSecond }) => commandsPerSecond],
];

export const HOT_FIGURES = {
  reads: ['reads', 'READS/S', 'rate', 0, (row) => row.readsPerSecond],
  writes: ['writes', 'WRITES/S', 'rate', 0, (row) => row.writesPerSecond],
  waiters: ['waiters', 'WAITERS', 'rate', 0, (row) => row.waiters],
  share: ['share', 'SHARE', 'share', 2, (row) => row.share],
  limited: ['limited', 'LIMITED/S', 'rate', 1, (row) => row.limitedPerSecond],
  load: ['load', 'LOAD/S', 'rate', 1, (row) => row.loadPerSecond],
} satisfies Record<string, Figure<HotKeyView>>;
