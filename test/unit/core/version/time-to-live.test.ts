import { expect, it } from 'vitest';
import { expiryOfPut, type Lifetime } from '../../../../src/core/version/time-to-live.js';

const DEFAULT_TTL_MS = 500;
/** The nodes' clocks show times from 1,000 to 1,100. */
const CLOCKS = {
  expiry: { earliestMs: () => 1_000, latestMs: () => 1_100 },
  hlc: { leadMs: () => 0 },
};

it.each<[string, Partial<Lifetime>, number | undefined]>([
  ["takes its namespace's time to live, counted from the latest clock", {}, 1_600],
  ['prefers its own time to live', { ttlMs: 900 }, 2_000],
  ['prefers its own expiry', { expiresAtMs: 5_000 }, 5_000],
  ['never expires if it says so', { expiresAtMs: 'never' }, undefined],
  ['expires now if its expiry has passed', { expiresAtMs: 0 }, 1_000],
  ['outlives every clock if only some have passed its expiry', { expiresAtMs: 1_050 }, 1_101],
  ['expires by the last time that a record can hold', { ttlMs: 2 ** 48 }, 2 ** 48 - 1],
])('a put %s', (_, lifetime, endMs) => {
  const put = { ttlMs: undefined, version: undefined, ...lifetime };
  expect(expiryOfPut(put, DEFAULT_TTL_MS, CLOCKS)).toBe(endMs);
});
