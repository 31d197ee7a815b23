import { badUsage } from '../../core/errors.js';

/** Parses a flag as a number within bounds. @throws KvError KV_USAGE quoting the value */
export function within(
  flag: string,
  given: number | string,
  [min, max]: readonly [number, number],
): number {
  const value = typeof given === 'string' && given.trim() === '' ? Number.NaN : Number(given);
  if (value >= min && value <= max) return value;
  const shown = typeof given === 'string' ? JSON.stringify(given) : given;
  throw badUsage(`${flag} takes a number from ${min} to ${max}, not ${shown}`);
}

/** Like `within`, for integers. @throws KvError KV_USAGE quoting the value */
export function wholeWithin(
  flag: string,
  given: number | string,
  bounds: readonly [number, number],
): number {
  const value = within(flag, given, bounds);
  if (Number.isInteger(value)) return value;
  throw badUsage(`${flag} takes a whole number, not ${value}`);
}
