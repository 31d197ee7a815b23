import { formatDuration } from '../../stdx/duration.js';
import { KvError } from '../errors.js';

/** A record stores its expiry as 48 bits of milliseconds. */
const MS_END = 0x1_0000_0000_0000;

/** Returns KV_USAGE if a TTL starting at `fromMs` is invalid, otherwise undefined. */
export function ttlRefusal(ttlMs: number, fromMs: number): KvError | undefined {
  if (!Number.isInteger(ttlMs) || ttlMs <= 0)
    return new KvError(
      'KV_USAGE',
      `a time to live of ${ttlMs} ms is invalid: use a whole number of milliseconds, at least 1`,
    );
  if (ttlMs < MS_END - fromMs) return undefined;
  const message = `a time to live of ${formatDuration(ttlMs)} is too long: it ends after the year 10888`;
  return new KvError('KV_USAGE', message);
}

/** Returns when a value expires, capped at the last time that a record can hold. */
export function expiryOf(ttlMs: number | undefined, fromMs: number): number | undefined {
  return ttlMs === undefined ? undefined : Math.min(fromMs + ttlMs, MS_END - 1);
}
