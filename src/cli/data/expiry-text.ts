import { quoted } from '../../stdx/nearest.js';
import { converter, DATE, unlessImpossible, type TypeOptions } from './cell-types.js';
import { Doubt, RowError } from './file-errors.js';
import { checkedExpiry, parseTime } from './records.js';
import { amountIn, DAY_MS, TIME_CHARACTERS_MAX, UNIX_TIME_MIN_S } from './ttl-text.js';

export interface ExpiryOptions extends Pick<TypeOptions, 'dateOrder'> {
  /** The zone of an expiry that names none, as `timeZoneNamed` returns it. */
  readonly timeZone?: string | undefined;
  /** Which reading to take of a time that the zone's clocks repeat or skip. */
  readonly clockChange?: 'earlier' | 'later' | undefined;
}

/** A date without separators. With 8, 12, 14 or 17 digits, it is no likely Unix time. */
const COMPACT =
  /^((?:19|2\d|99)\d\d)(0[1-9]|1[0-2])([0-2]\d|3[01])(?:T?([0-2]\d)([0-5]\d)(?:([0-5]\d)(\d{3}|\.\d+)?)?(Z|[+-]\d{4})?)?(?:\.0)?$/;
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /i;
const CLOCK = /(?:T|(?:,| at)?\s+)(\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)\s*([AP]M)?\s*(.*)$/i;
/** Matches the place of the century in a date that lacks it, such as `31.01.30`. */
const CENTURY = /(?<=^\d\d?[-/. ]\w{1,9}[-/. ])(?=\d\d$)/;
const UNIX_TIME_MAX_MS = Date.UTC(2300, 0);

/** The end of the year 9999, in any zone, is a common way to say "never". */
const isLastDay = (timeMs: number): boolean => Math.abs(timeMs - Date.UTC(10_000, 0)) < 2 * DAY_MS;

/** Returns the standard name of a zone. It knows no abbreviation, because EST may mean New York in summer too. */
export function timeZoneNamed(text: string): string | undefined {
  if (/^(?:Z|UTC|GMT)$/i.test(text)) return 'UTC';
  if (!/^(?:[+-][\d:]+|[a-z][\w/+-]{4,})$/i.test(text)) return undefined;
  return unlessImpossible(() => new Temporal.ZonedDateTime(0n, text).timeZoneId);
}

export const isCompactDate = (text: string): boolean => COMPACT.test(text);

/**
 * Returns the function that reads a column's dates and Unix times, in milliseconds, or throws
 * RowError. The sample shows whether the day or the month comes first.
 */
export function expiryReader(
  { name, sample }: { readonly name: string; readonly sample: readonly string[] },
  options: ExpiryOptions = {},
): (text: string) => number {
  const { dateOrder, timeZone = /(?:utc|gmt)\W*$/i.test(name) ? 'UTC' : undefined } = options;
  const dayOf = converter(DATE, { name, sample: sample.map((one) => split(one).day) }, dateOrder);
  // A date with its hour, such as 2030013112, is a likely Unix time too.
  const hasHours =
    sample.some((one) => one !== '') &&
    sample.every((one) => /^(?:20\d{8})?$/.test(one) && (one === '' || isCompactDate(`${one}00`)));
  const dateIn = (text: string): number => {
    const { day: written, clock, zone } = split(text);
    const day = written.replace(CENTURY, '20');
    const subject = (): string => `the expiry ${quoted(text)}`;
    const isDay = DATE.styles.some((order) => DATE.read(day, order) !== undefined);
    if (isDay && day !== written && dateOrder === undefined)
      throw new Doubt(
        `${subject()} has a short year: pass --date-order dmy or mdy if it stands for ${quoted(day)}`,
        { dateOrder: 'dmy' },
      );
    const time = `${isDay ? dayOf(day) : day} ${clock ?? '00:00'}`;
    const place = zone === '' ? (timeZone ?? 'UTC') : timeZoneNamed(zone);
    const wallMs = parseTime(`${time}Z`);
    if (wallMs === undefined || place === undefined)
      throw new RowError(`${subject()} is not a Unix time or a time such as 2030-01-31T12:00:00Z`);
    if (zone === '' && timeZone === undefined)
      throw new Doubt(
        `${subject()} has no time zone: give one with --time-zone, such as UTC or Europe/Berlin`,
        { timeZone: 'UTC' },
      );
    // A day begins at its first moment, even if the clocks skip or repeat midnight.
    const choice = clock === undefined ? 'compatible' : (options.clockChange ?? 'reject');
    const timeMs = inZone(wallMs, place, choice);
    if (timeMs !== undefined) return timeMs;
    throw new Doubt(
      `the clocks of ${place} repeat or skip ${subject()}: pass --clock-change earlier or later`,
      { clockChange: 'later' },
    );
  };
  return (text) => {
    const amount = isCompactDate(text) ? undefined : amountIn(text);
    const timeMs = checkedExpiry(
      amount === undefined ? (parseTime(text) ?? dateIn(text)) : unixTime(amount, text),
      text,
    );
    if (
      amount !== undefined &&
      (hasHours ||
        timeMs < 1000 * UNIX_TIME_MIN_S ||
        (timeMs > UNIX_TIME_MAX_MS && !isLastDay(timeMs)))
    )
      throw new RowError(
        `the expiry ${quoted(text)} is no likely Unix time (${new Date(timeMs).toISOString()}): write it in ISO 8601`,
      );
    return timeMs;
  };
}

/** Returns when the clocks of a zone show what those of UTC show at `wallMs`. */
function inZone(
  wallMs: number,
  zone: string,
  disambiguation: 'compatible' | 'earlier' | 'later' | 'reject',
): number | undefined {
  if (zone === 'UTC') return wallMs;
  const wall = new Date(wallMs).toISOString().slice(0, -1);
  return unlessImpossible(
    () => Temporal.ZonedDateTime.from(`${wall}[${zone}]`, { disambiguation }).epochMilliseconds,
  );
}

/** Splits a time into its date, its time on the 24-hour clock, and its zone. */
function split(text: string): { day: string; clock?: string; zone: string } {
  const [, year, month, date, hour, minute = '', second = '00', fraction = '0', offset = ''] =
    COMPACT.exec(text) ?? [];
  if (year !== undefined) {
    const day = [year, month, date].join('-');
    if (hour === undefined) return { day, zone: '' };
    return { day, clock: `${hour}:${minute}:${second}.${fraction.replace('.', '')}`, zone: offset };
  }
  const time = text.length > TIME_CHARACTERS_MAX ? '' : text.replace(WEEKDAY, '');
  const match = CLOCK.exec(time);
  if (match === null) return { day: time, zone: '' };
  const [, hours, rest = '', half, zone = ''] = match;
  const isHalf = half !== undefined && Number(hours) <= 12;
  return {
    day: time.slice(0, match.index),
    clock: `${isHalf ? (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0) : Number(hours)}${rest.replace(',', '.')}`,
    // JavaScript, Go and Java put the zone's name after its offset.
    zone: zone.replace(/^(?:GMT|UTC)?(Z|[+-][\d:]+)(?: \(.*\)| [A-Z]{3,5}|\[.*\])?$/i, '$1'),
  };
}

/** The size of a Unix time tells its unit. @throws RowError */
function unixTime(amount: number, text: string): number {
  if (/^\d[.,]\d{1,5}E\+\d+$/.test(text))
    throw new RowError(`a spreadsheet has rounded the expiry ${quoted(text)}: save all its digits`);
  if (amount < UNIX_TIME_MIN_S)
    throw new RowError(
      `the expiry ${quoted(text)} is too small for a Unix time: use --ttl-column for a time to live, or format a spreadsheet's column as dates`,
    );
  let timeMs = 1000 * amount;
  // Milliseconds, microseconds and nanoseconds all lie after the year 5000 if taken as seconds.
  for (let step = 0; step < 3 && timeMs >= 1e14 && !isLastDay(timeMs); step++) timeMs /= 1000;
  return Math.round(timeMs);
}
