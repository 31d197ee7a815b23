import type { HotKeyView, HotView } from '../../../src/core/hot/hot-views.js';
import type { RedisReport } from '../../../src/core/views/node-views.js';
import type { RouterReport, RoutersView } from '../../../src/core/views/router-views.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';

const HOT_KEY: HotKeyView = {
  namespace: 'feed',
  key: utf8Encode('post:9'),
  isTag: false,
  readsPerSecond: 49_800,
  writesPerSecond: 12,
  limitedPerSecond: 0,
  loadPerSecond: 49_812,
  waiters: 0,
  share: 0.083,
  replicas: ['n4', 'n1', 'n2'],
};

/** A hot key, a hidden one, a hash tag, and a key that would clear the screen. */
export const HOT_VIEW: HotView = {
  viewedFrom: 'n1',
  atMs: 1_760_000_000_000,
  nodes: 4,
  uncounted: [
    { node: 'n3', cause: 'down' },
    { node: 'n5', cause: 'unreachable' },
  ],
  keys: [
    HOT_KEY,
    {
      ...HOT_KEY,
      namespace: 'orders',
      key: undefined,
      readsPerSecond: 40,
      writesPerSecond: 3100,
      limitedPerSecond: 600,
      loadPerSecond: 3140,
      share: 0.005,
    },
    {
      ...HOT_KEY,
      key: utf8Encode('cart'),
      isTag: true,
      readsPerSecond: 900,
      loadPerSecond: 912,
      share: 0.0015,
    },
    {
      ...HOT_KEY,
      key: utf8Encode('\x1b[2J'),
      readsPerSecond: 50,
      loadPerSecond: 62,
      share: 0.0001,
    },
  ],
};

const REDIS: RedisReport = { address: 'db1:6379', connections: 12, commandsPerSecond: 1500 };

/** The report of the router on host `rN`. */
export function routerReport(n: number, changes: Partial<RouterReport> = {}): RouterReport {
  return {
    routerId: `id${n}`,
    name: 'edge',
    host: `r${n}`,
    address: `r${n}:7400`,
    release: '1.0.0',
    state: 'up',
    uptimeMs: 3_600_000,
    workers: 8,
    clients: 240,
    reads: { perSecond: 12_400, p50Ms: 1, p99Ms: 3.2 },
    writes: { perSecond: 800, p50Ms: 2, p99Ms: 6.1 },
    cacheHitsPerSecond: 900,
    cacheMissesPerSecond: 100,
    ...changes,
  };
}

/** Adds a router in each state, and Redis listeners to the first node and to two routers. */
export function withRouters(status: StatusView): StatusView {
  const redis = { ...REDIS, address: 'r1:6379' };
  const routers: RoutersView = {
    up: 1,
    draining: 1,
    silent: 1,
    rows: [
      { state: 'silent', node: 'n1', ageMs: 12_000, report: routerReport(3, { redis }) },
      { state: 'draining', node: 'n2', ageMs: 100, report: routerReport(2, { state: 'draining' }) },
      { state: 'up', node: 'n1', ageMs: 400, report: routerReport(1, { redis }) },
    ],
  };
  const nodes = status.nodes.map((node, at) =>
    at === 0 && node.report ? { ...node, report: { ...node.report, redis: REDIS } } : node,
  );
  return { ...status, nodes, routers };
}
