import { quoted } from '../../stdx/nearest.js';
import { countOf } from '../../stdx/wording.js';
import { NUMBER, type DecimalMark } from './cell-types.js';
import { Doubt, RowError } from './file-errors.js';

export const DAY_MS = 86_400_000;
/** Each unit's name, length in milliseconds, and spellings. */
const UNITS = {
  ns: ['nanoseconds', 1e-6, /^(?:ns|nanos?|n(?:ano)?sec(?:ond)?s?)$/],
  us: ['microseconds', 1e-3, /^(?:[uµμ]s|micros?|(?:u|micro)sec(?:ond)?s?)$/],
  ms: ['milliseconds', 1, /^(?:ms|pttl|msecs?|milli(?:s\w*)?)$/],
  s: ['seconds', 1000, /^(?:s|sec(?:ond)?s?)$/],
  m: ['minutes', 60_000, /^(?:m|min(?:ute)?s?)$/],
  h: ['hours', 3_600_000, /^(?:h|h(?:ou)?rs?)$/],
  d: ['days', DAY_MS, /^(?:d|days?)$/],
  w: ['weeks', 7 * DAY_MS, /^(?:w|w(?:ee)?ks?)$/],
  mo: ['months of 30 days', 30 * DAY_MS, /^(?:mo|mon|month|mth)s?$/],
  y: ['years of 365 days', 365 * DAY_MS, /^(?:y|y(?:ea)?rs?)$/],
} as const;

export type TtlUnit = keyof typeof UNITS;
export const TTL_UNITS = Object.keys(UNITS) as readonly TtlUnit[];

export const PLAIN_NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;
/** As a TTL this is 31 years, and as a Unix time the year 2001, so it divides the two. */
export const UNIX_TIME_MIN_S = 1e9;
/** Bounds the time that the patterns for a duration or a date take. */
export const TIME_CHARACTERS_MAX = 100;
export const unitName = (unit: TtlUnit): string => UNITS[unit][0];

export function unitSpelt(word: string): TtlUnit | undefined {
  return TTL_UNITS.find((unit) => UNITS[unit][2].test(word.toLowerCase()));
}

/**
 * Reads a number. `mark` decides if it has two readings. `flagAdvice` says how to give one.
 * @throws RowError
 */
export function amountIn(
  text: string,
  mark?: DecimalMark,
  flagAdvice?: string,
): number | undefined {
  const marked = mark && NUMBER.read(text, mark);
  if (marked !== undefined || PLAIN_NUMBER.test(text)) return Number(marked ?? text);
  const [first, second = first] = NUMBER.styles.flatMap((one) => NUMBER.read(text, one) ?? []);
  if (first === second) return first === undefined ? undefined : Number(first);
  const advice =
    flagAdvice ?? 'remove a mark that groups thousands, or write a fraction with a point';
  throw new Doubt(
    `${quoted(text)} is ambiguous: ${advice}`,
    flagAdvice ? { decimal: 'point' } : {},
  );
}

/** Says a TTL in the largest unit that divides it, such as `30 days` or `86.4 seconds`. */
export function ttlInWords(ttlMs: number): string {
  const whole = (['d', 'h', 'm'] as const).find((unit) => ttlMs % UNITS[unit][1] === 0);
  const [name, unitMs] = UNITS[whole ?? (ttlMs < 1000 ? 'ms' : 's')];
  return countOf(ttlMs / unitMs, name.slice(0, -1));
}

/** Returns a number of units in milliseconds. @throws RowError if it is probably a Unix time */
export function ttlOfAmount(amount: number, unit: TtlUnit, isUnitGiven = false): number {
  const unitMs = UNITS[unit][1];
  if (isUnitGiven || amount * Math.min(1, unitMs / 1000) < UNIX_TIME_MIN_S) return amount * unitMs;
  throw new Doubt(
    `the TTL "${amount}" is over 31 years: use --expiry-column for a Unix time, or give --ttl-unit`,
    { ttlUnit: 's' },
  );
}

/** Reads `1h30m`, `30 days`, ISO 8601's `PT12H` or SQL's `1 day 02:00:00`, in milliseconds. @throws RowError */
export function durationIn(text: string, mark?: DecimalMark): number {
  const spelt = (text.length > TIME_CHARACTERS_MAX ? '' : text)
    // The numbers of ISO 8601 and of a clock have no thousands.
    .replaceAll(/(?<!^P.*|[:\d.,])\d[\d.,]*\d(?=\s*\p{L})/gu, (number) =>
      mark === undefined ? number : (NUMBER.read(number, mark) ?? number),
    )
    .replace(/^P([\d.YMWD]*)(?:T([\d.HMS]+))?$/, (_, days: string, time: string | undefined) =>
      (days.replace('M', 'mo') + (time ?? '')).toLowerCase(),
    )
    .replace(/(?<![\d.])(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$/, '$1h$2m$3s');
  let totalMs = 0;
  const part = /(\d+(?:\.\d+)?)\s*(\p{L}+)[\s,]*(?:and )?/guy;
  const rest = spelt.replaceAll(part, (whole, amount: string, word: string) => {
    // A capital M stands for months as often as for minutes.
    const unit = word === 'M' ? undefined : unitSpelt(word);
    if (unit === undefined) return whole;
    totalMs += Number(amount) * UNITS[unit][1];
    return '';
  });
  if (spelt !== '' && rest === '') return totalMs;
  throw new RowError(`the TTL ${quoted(text)} is not a number or a duration such as 3600 or 12h`);
}
