import { formatCount, UNKNOWN } from '../../stdx/figures.js';

/** A rate per second in five characters: `0`, `4.2`, `312`, `4.1k`, `12.4k`, `1.5M`. */
export function formatRate(perSecond: number | undefined): string {
  if (perSecond === undefined) return UNKNOWN;
  if (perSecond < 0.05) return '0';
  if (perSecond < 9.95) return perSecond.toFixed(1);
  if (perSecond < 999.5) return perSecond.toFixed(0);
  return perSecond < 99_950 ? `${(perSecond / 1000).toFixed(1)}k` : formatCount(perSecond);
}

const two = (value: number): string => String(value).padStart(2, '0');

/** Local time of day: `13:02:11`. */
export function formatClock(wallMs: number): string {
  const at = new Date(wallMs);
  return [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(':');
}

/** Local date and time for a file name: `20261122-130211`. */
export function formatStamp(wallMs: number): string {
  const at = new Date(wallMs);
  const date = `${at.getFullYear()}${two(at.getMonth() + 1)}${two(at.getDate())}`;
  return `${date}-${formatClock(wallMs).replaceAll(':', '')}`;
}

/** Minutes and seconds as on a stopwatch: `00:12`. */
export function formatStopwatch(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  return `${two(Math.floor(seconds / 60))}:${two(seconds % 60)}`;
}

/** The refresh interval: `0.25s`, `1s`. */
export function formatInterval(ms: number): string {
  return `${ms / 1000}s`;
}

/** A token in hexadecimal: `0x6b3f90c2`. */
export function formatToken(token: number): string {
  return `0x${(token >>> 0).toString(16).padStart(8, '0')}`;
}
