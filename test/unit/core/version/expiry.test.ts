import { expect, it } from 'vitest';
import { effectiveView } from '../../../../src/core/version/expiry.js';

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
