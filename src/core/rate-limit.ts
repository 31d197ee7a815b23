import { badUsage } from './errors.js';

/** At most `count` operations in each period, on one node. */
export interface RateLimit {
  readonly count: number;
  /** A second, a minute or an hour. */
  readonly periodMs: number;
}

/** The limits of a namespace. An absent one is off. */
export interface NamespaceLimits {
  /** On all operations. */
  readonly limit?: RateLimit | undefined;
  /** On the writes to one key or hash tag. */
  readonly keyLimit?: RateLimit | undefined;
}

const PERIODS = new Map([
  ['s', 1000],
  ['m', 60_000],
  ['h', 3_600_000],
]);
/** A call that waits for a limit tries again this often, because the limit may have been raised. */
export const LIMIT_PROBE_MS = 1_000;
export const RATE_COUNT_MAX = 1_000_000_000;

/** Parses `2000/s`, `100/m` or `5/h`. Returns undefined for other text, and for a count of 0. */
export function parseRateLimit(text: string): RateLimit | undefined {
  const [, digits, unit = ''] = /^(\d+)\/([smh])$/.exec(text) ?? [];
  const limit = { count: Number(digits), periodMs: PERIODS.get(unit) ?? 0 };
  return isValid(limit) ? limit : undefined;
}

/** `2000/s`, or `off` */
export function formatRateLimit(limit: RateLimit | undefined): string {
  if (limit === undefined) return 'off';
  const [unit] = [...PERIODS].find(([, ms]) => ms === limit.periodMs) ?? [`${limit.periodMs}ms`];
  return `${limit.count}/${unit}`;
}

/** `2000/s, 500/s per key`, or `off` */
export function limitsText({ limit, keyLimit }: NamespaceLimits): string {
  const parts = [
    limit && formatRateLimit(limit),
    keyLimit && `${formatRateLimit(keyLimit)} per key`,
  ];
  return parts.filter((part) => part !== undefined).join(', ') || 'off';
}

/** Whether either limit is given. */
export function hasLimits(limits: {
  readonly limit?: unknown;
  readonly keyLimit?: unknown;
}): boolean {
  return (limits.limit ?? limits.keyLimit) !== undefined;
}

/** @throws KvError KV_USAGE */
export function checkLimits({ limit, keyLimit }: NamespaceLimits): void {
  for (const one of [limit, keyLimit])
    if (one !== undefined && !isValid(one))
      throw badUsage(
        `a limit of ${formatRateLimit(one)} is out of range: use 1 to ${RATE_COUNT_MAX} in a second, a minute or an hour`,
      );
}

function isValid({ count, periodMs }: RateLimit): boolean {
  const isCount = Number.isInteger(count) && count >= 1 && count <= RATE_COUNT_MAX;
  return isCount && [...PERIODS.values()].includes(periodMs);
}
