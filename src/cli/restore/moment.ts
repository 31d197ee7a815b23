import { badUsage, type KvError } from '../../core/errors.js';
import { shortened } from '../../stdx/nearest.js';

const MOMENT =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d{1,9}))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/i;

/**
 * Parses the value of `--at`. It must have a time zone, because the machine that restores is often
 * not in the zone of the person who noted the time.
 * @throws KvError KV_USAGE
 */
export function parseMoment(text: string): number {
  const refusal = (problem: string): KvError =>
    badUsage(`--at: ${JSON.stringify(shortened(text))} ${problem}`);
  const [, date = '', minute = '', second = ':00', fraction = '', zone] =
    MOMENT.exec(text.trim()) ?? [];
  const time = `${date}T${minute}${second}`;
  const exact = `${time}.${fraction.padEnd(3, '0').slice(0, 3)}`;
  const ms = Date.parse(`${exact}${offsetOf(zone ?? 'Z')}`);
  // Date.parse turns 30 February into a day in March.
  if (Number.isNaN(ms) || new Date(`${exact}Z`).toISOString() !== `${exact}Z`)
    throw refusal('is not a date and time: use 2026-03-01T14:05:00Z or "2026-03-01 15:05 +01:00"');
  if (zone === undefined)
    throw refusal(`has no time zone: use ${time}Z for UTC, or add an offset such as +01:00`);
  return ms;
}

function offsetOf(zone: string): string {
  if (!/^[+-]/.test(zone)) return 'Z';
  return `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : '00'}`;
}
