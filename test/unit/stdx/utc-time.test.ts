import { expect, it } from 'vitest';
import { formatUtc } from '../../../src/stdx/utc-time.js';

it('agrees with Date from 1970 to 2101', () => {
  const times = Array.from({ length: 48_000 }, (_, day) => day * 86_400_000 + day * 1_801);
  expect(times.filter((ms) => formatUtc(ms) !== new Date(ms).toISOString())).toEqual([]);
});
