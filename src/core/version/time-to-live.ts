import { formatDuration } from '../../stdx/duration.js';
import { badUsage, type KvError } from '../errors.js';
import { DEFAULT_SETTINGS } from '../settings.js';
import type { ExpiryTimes } from './expiry.js';
import type { Version } from './version.js';

/** A record stores its expiry as 48 bits of milliseconds. */
const MS_END = 0x1_0000_0000_0000;

/** When a put's value expires. With neither field, the namespace's default applies. */
export interface Lifetime {
  /** Counts from when the cluster applies the put. */
  readonly ttlMs: number | undefined;
  /** Unix ms. A put with a time that has passed only removes the old value. */
  readonly expiresAtMs?: number | 'never' | undefined;
}

/** Returns KV_USAGE if a put's absolute expiry is invalid, otherwise undefined. */
export function expiresAtRefusal({ ttlMs, expiresAtMs }: Lifetime): KvError | undefined {
  if (expiresAtMs === undefined) return undefined;
  if (ttlMs !== undefined)
    return badUsage('a put has both a time to live and an expiry: use only one');
  if (expiresAtMs === 'never') return undefined;
  if (Number.isInteger(expiresAtMs) && expiresAtMs >= 0 && expiresAtMs < MS_END) return undefined;
  return badUsage(
    `an expiry of ${expiresAtMs} is invalid: use whole milliseconds since 1970, below 2^48`,
  );
}

/** Returns KV_USAGE if a TTL starting at `fromMs` is invalid, otherwise undefined. */
export function ttlRefusal(ttlMs: number, fromMs: number): KvError | undefined {
  if (!Number.isInteger(ttlMs) || ttlMs <= 0)
    return badUsage(
      `a time to live of ${ttlMs} ms is invalid: use a whole number of milliseconds, at least 1`,
    );
  if (ttlMs < MS_END - fromMs) return undefined;
  const message = `a time to live of ${formatDuration(ttlMs)} is too long: it ends after the year 10888`;
  return badUsage(message);
}

/** Returns when the value of a put in an `lww` namespace expires. */
export function expiryOfPut(
  put: Lifetime & { readonly version: Version | undefined },
  defaultTtlMs: number | undefined,
  { expiry, hlc }: { readonly expiry: ExpiryTimes; readonly hlc: { leadMs(): number } },
): number | undefined {
  const { expiresAtMs, ttlMs = defaultTtlMs } = put;
  if (expiresAtMs === 'never') return undefined;
  // An expiry far in the past could let the record be purged before the value that it replaces.
  if (expiresAtMs !== undefined) {
    const nowMs = expiry.earliestMs();
    return expiresAtMs <= nowMs ? nowMs : Math.max(expiresAtMs, expiry.latestMs() + 1);
  }
  if (ttlMs === undefined) return undefined;
  // The TTL counts from the later of now and the put's version, so that a slow client clock does
  // not shorten the value's life. While versions lead the clock, it counts from now, because the
  // lead would otherwise extend that life.
  const nowMs = expiry.latestMs();
  const leads = hlc.leadMs() > DEFAULT_SETTINGS.clockSkewMaxMs;
  return expiryOf(ttlMs, leads ? nowMs : Math.max(nowMs, put.version?.ms ?? 0));
}

/** Returns when a value expires, capped at the last time that a record can hold. */
export function expiryOf(ttlMs: number | undefined, fromMs: number): number | undefined {
  return ttlMs === undefined ? undefined : Math.min(fromMs + ttlMs, MS_END - 1);
}
