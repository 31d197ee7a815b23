import { expect, it } from 'vitest';
import { parseMoment } from '../../../../src/cli/restore/moment.js';

it.each([
  ['2026-03-01T14:05Z', '2026-03-01T14:05:00.000Z'],
  ['2026-03-01 14:05:07 UTC', '2026-03-01T14:05:07.000Z'],
  ['2026-03-01 00:05:07.5 +05:30', '2026-02-28T18:35:07.500Z'],
  ['2026-03-01T14:05:07,123456789-0800', '2026-03-01T22:05:07.123Z'],
  ['2026-03-01 14:05:07+01', '2026-03-01T13:05:07.000Z'],
])('--at reads %s', (text, utc) => {
  expect(new Date(parseMoment(text)).toISOString()).toBe(utc);
});

it.each([
  '',
  'yesterday',
  '2026-03-01',
  '2026-02-30T10:00Z',
  '2026-03-01T25:00Z',
  '2026-03-01T10:00+99:00',
])('--at refuses %j', (text) => {
  expect(() => parseMoment(text)).toThrow('is not a date and time');
});

it('--at does not guess a time zone', () => {
  expect(() => parseMoment('2026-03-01 14:05')).toThrow('no time zone: use 2026-03-01T14:05:00Z');
});
