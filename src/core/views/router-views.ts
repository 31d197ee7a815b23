import { formatElapsed } from '../../stdx/figures.js';
import type { OperationView, RedisReport } from './node-views.js';
import type { SlowView } from './slow-views.js';

export const ROUTER_REPORT_LIMITS = {
  /** How often a router reports. */
  intervalMs: 1_000,
  /** A router whose latest report is older than this is silent. */
  silentMs: 5_000,
  /** A node forgets a router that has not reported for this long. */
  keptMs: 60_000,
  /** The routers that one node remembers, and that a status lists. */
  perNode: 256,
  listed: 1_024,
  /** The longest text in a report. */
  textLength: 300,
} as const;

/** What a router says about itself, summed over its workers. Rates cover the last 5 seconds. */
export interface RouterReport {
  /** Drawn at each start. */
  readonly routerId: string;
  /** The name in its certificate, which routers may share. Empty without a certificate. */
  readonly name: string;
  /** The name of its machine or container. Routers on different hosts may have the same address. */
  readonly host: string;
  /** Its host's name or address, and its client port. */
  readonly address: string;
  readonly release: string;
  readonly state: 'up' | 'draining';
  readonly uptimeMs: number;
  readonly workers: number;
  /** Open connections of gRPC clients. */
  readonly clients: number;
  readonly reads: OperationView;
  readonly writes: OperationView;
  /** Reads that allowed a cached value, by whether the router had one. */
  readonly cacheHitsPerSecond: number;
  readonly cacheMissesPerSecond: number;
  /** Absent unless it listens for Redis clients. */
  readonly redis?: RedisReport | undefined;
  /** Its slow requests since the last report. They hold keys, so a status never has them. */
  readonly slow?: SlowView | undefined;
}

/** A node's reply to a router's report. */
export interface RouterReported {
  readonly clusterId: string;
  readonly epoch: number;
  readonly latencyTargetMs?: number | undefined;
}

/** A router's latest report, as one node remembers it. */
export interface RememberedRouter {
  readonly report: RouterReport;
  readonly ageMs: number;
}

/** One row of `kv status --routers`. */
export interface RouterView extends RememberedRouter {
  readonly state: RouterReport['state'] | 'silent';
  /** The name of the node that received the report. */
  readonly node: string;
}

/** The routers that have reported within the last minute. */
export interface RoutersView {
  readonly up: number;
  readonly draining: number;
  readonly silent: number;
  /** Those that are not up come first. */
  readonly rows: readonly RouterView[];
}

/** Counts the routers by state: `4 up, 1 draining`. */
export function routersText({ up, draining, silent }: RoutersView): string {
  const others = Object.entries({ draining, silent }).filter(([, count]) => count > 0);
  return [`${up} up`, ...others.map(([state, count]) => `${count} ${state}`)].join(', ');
}

/** Names a router by host and address: `web1/127.0.0.1:7400`, or just `web1:7400`. */
export function routerText({ host, address }: RouterReport): string {
  return host === '' || address.startsWith(`${host}:`) ? address : `${host}/${address}`;
}

/** Returns a router's state, and for how long a silent one has been so. */
export function routerStateText({ state, ageMs }: RouterView): string {
  return state === 'silent' ? `silent ${formatElapsed(ageMs)}` : state;
}

/** Returns the share of cache hits, or undefined if no read allowed a cached value. */
export function cacheHitShare(report: RouterReport): number | undefined {
  const reads = report.cacheHitsPerSecond + report.cacheMissesPerSecond;
  return reads === 0 ? undefined : report.cacheHitsPerSecond / reads;
}
