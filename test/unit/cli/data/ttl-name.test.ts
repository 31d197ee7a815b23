import { expect, it } from 'vitest';
import { unitOfColumn } from '../../../../src/cli/data/ttl-name.js';
import type { TtlUnit } from '../../../../src/cli/data/ttl-text.js';

/**
 * These readings are frozen. Changing one changes the lifetimes that an unchanged script imports, and
 * makes users import their data again. Add rows, but edit none: an unclear name has its warning.
 */
const READINGS: readonly (readonly [TtlUnit, 'plain' | 'warns', readonly string[]])[] = [
  [
    's',
    'plain',
    [
      'ttl',
      'TTL',
      'TTL(s)',
      'timeToLive',
      'expires_in',
      'ttl_seconds',
      'ttl_sec',
      'ttl(value)',
      'ttl(name)',
    ],
  ],
  ['ms', 'plain', ['ttl_ms', 'TTL_MS', 'TTL(ms)', 'pttl', 'ttlMilliSeconds']],
  ['m', 'plain', ['ttl_min', 'ttl_minutes']],
  ['h', 'plain', ['TTLHours', 'ttlInHours', 'time_to_live_h']],
  ['d', 'plain', ['ttl_days', 'TTL (Days)', 'ttldays', 'expires_in_days']],
  ['w', 'plain', ['ttl_weeks']],
  // A name without a unit, or with one in a phrase.
  [
    's',
    'warns',
    [
      'min_ttl',
      'originalMaxAge',
      'maxAge',
      'session_ttl',
      'ttl_tage',
      'ttl_per_day',
      'ttl_at_end_of_day',
      'ttl_last_30_days',
      'ttl_after_hours',
      'ttl_peak_hours',
      'business_hours_ttl',
      'plan_d',
      'days_pass_ttl',
      'ttl_for_minutes_plan',
      'happy_hour',
      'ttl(duration_ms)',
      'ttl(age_days)',
    ],
  ],
  // One word for a unit.
  ['ns', 'warns', ['ttl_ns']],
  ['us', 'warns', ['ttl_us']],
  ['ms', 'warns', ['redis_pttl', 'ttl_millis_raw']],
  ['m', 'warns', ['cache_min', 'idleMins', 'ttl_m']],
  [
    'h',
    'warns',
    [
      'min_ttl_hours',
      'min_cache_hr',
      'trial_hours_left',
      'cache_hours',
      'ttl_hours_raw',
      'ttl_max_hours',
      'session_hr',
      'expires_after_hours',
      'lease_hour',
      'Haltbarkeit (h)',
      'hours_until_expiry',
    ],
  ],
  [
    'd',
    'warns',
    [
      'daysToLive',
      'RETENTION_D',
      'cache_day',
      'number_of_days',
      'plan_days',
      'days_cached',
      'valid_for_days',
      'tier_1_days',
      'business_days',
      'cache_d',
    ],
  ],
  ['w', 'warns', ['token_wk']],
  ['mo', 'warns', ['ttl_months']],
  ['y', 'warns', ['ttl_years']],
  // Several words for a unit.
  [
    's',
    'warns',
    [
      'ttl_seconds_us',
      'ttl_seconds_30_days',
      'ttl_sec_min',
      'ttl_seconds_min',
      'ttlSecondsUS',
      'ttl_s_us',
      'seconds_ttl_7_days',
      'ttl_secs_24_hours',
      'ttl_30_days_in_seconds',
      'secs_to_next_hour',
      'minutes_to_next_hour',
      'ttl_days_min',
      'ttl_hours_us',
      'ttl_ms_min',
      'hours_per_day',
    ],
  ],
  [
    'ms',
    'warns',
    [
      'day_pass_ttl_ms',
      'time_to_next_hour_ms',
      'millis_to_next_hour',
      'ttl_30_days_in_ms',
      'ttl_millis_us',
      'pttl_30_days',
    ],
  ],
  ['m', 'warns', ['ttl_2_days_in_min']],
  ['h', 'warns', ['day_pass_ttl_hours', '30 days plan (h)']],
];

it.each(READINGS.flatMap(([unit, kind, names]) => names.map((name) => ({ name, unit, kind }))))(
  'reads the column $name in $unit ($kind)',
  ({ name, unit, kind }) => {
    expect(unitOfColumn([name], ['key', name])).toEqual({ unit, isPlain: kind === 'plain' });
  },
);
