import { expect, it } from 'vitest';
import { effectiveView, expiredFormerly } from '../../../../src/core/version/expiry.js';

it('a record without an expiry is found at any time', () => {
  expect(effectiveView({ tombstone: false }, 0xffff_ffff_ffff)).toBe('found');
});

it('a record reads as a tombstone from the millisecond it expires', () => {
  const record = { tombstone: false, expiresAtMs: 100 };
  expect(effectiveView(record, 99)).toBe('found');
  expect(effectiveView(record, 100)).toBe('tombstone');
});

it('a tombstone reads as a tombstone regardless of its expiry', () => {
  expect(effectiveView({ tombstone: true, expiresAtMs: 100 }, 1)).toBe('tombstone');
});

it('a value whose dot led the clock by more than its TTL stays expired when clocks go back', () => {
  const dot = { ms: 18_000, logical: 0 };
  expect(expiredFormerly(dot, 17_000, 25_000)).toBe(true);
  expect(expiredFormerly(dot, 17_000, 17_500)).toBe(false);
});
