import { formatCount, formatRate } from '../../stdx/figures.js';
import type { RedisReport } from './node-views.js';
import type { StatusView } from './status-views.js';

/** Returns the Redis listeners of the nodes that responded, then those of the routers that report. */
export function redisListeners({ nodes, routers }: StatusView): RedisReport[] {
  const reporting = routers?.rows.filter(({ state }) => state !== 'silent') ?? [];
  return [...nodes, ...reporting].flatMap(({ report }) => report?.redis ?? []);
}

/** Adds up some listeners: `12 connections`, `1200 commands/s`. */
export function redisTrafficTexts(listeners: readonly RedisReport[]): [string, string] {
  const open = listeners.reduce((sum, { connections }) => sum + connections, 0);
  const rate = listeners.reduce((sum, { commandsPerSecond }) => sum + commandsPerSecond, 0);
  return [
    `${formatCount(open)} ${open === 1 ? 'connection' : 'connections'}`,
    `${formatRate(rate)} commands/s`,
  ];
}

/** Returns the first listener's address, and counts the others. */
export function redisAddressText([first, ...others]: readonly RedisReport[]): string {
  return `${first?.address ?? ''}${others.length === 0 ? '' : ` and ${others.length} more`}`;
}
