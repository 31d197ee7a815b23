import { expect, it } from 'vitest';
import { scheduleOf } from '../../../../src/cli/backup/schedule-flags.js';

const HOUR_MS = 3_600_000;
const order = { dir: '/links', to: '/copies', namespaces: ['orders'], bytesPerSecond: 1 << 20 };
const schedule = { order, everyMs: 24 * HOUR_MS, offsetMs: 2 * HOUR_MS, keep: 30 };

it('keeps the value of every flag that is left out', () => {
  expect(scheduleOf(undefined, { on: true }, { schedule })).toEqual(schedule);
  expect(scheduleOf('/links', { every: 24 * HOUR_MS, at: HOUR_MS }, { schedule })).toEqual({
    ...schedule,
    offsetMs: HOUR_MS,
  });
});

it('ends the copies and the limit on request', () => {
  const flags = { 'no-copy': true, 'all-namespaces': true };
  expect(scheduleOf(undefined, flags, { schedule }).order).toEqual({
    ...order,
    to: undefined,
    namespaces: [],
  });
});

it('covers less time only with --keep', () => {
  expect(() => scheduleOf(undefined, { every: HOUR_MS }, { schedule })).toThrow('--keep 720');
  expect(scheduleOf(undefined, { every: HOUR_MS, keep: 30 }, { schedule }).keep).toBe(30);
});

it('takes the default --keep only if there has never been a schedule', () => {
  expect(scheduleOf('/links', { every: HOUR_MS }, {}).keep).toBe(7);
  expect(() => scheduleOf('/links', { every: HOUR_MS }, undefined)).toThrow('give --keep');
});

it.each(['on', 'off'])('does not take %s for a new directory', (word) => {
  expect(() => scheduleOf(word, {}, { schedule })).toThrow(`use --${word}`);
});

it('keeps the history until --no-history, and refuses one of too many backups', () => {
  const latest = { schedule: scheduleOf(undefined, { history: 48 * HOUR_MS }, { schedule }) };
  expect(scheduleOf(undefined, { keep: 3 }, latest).historyMs).toBe(48 * HOUR_MS);
  expect(scheduleOf(undefined, { 'no-history': true }, latest)).toEqual(schedule);
  expect(() => scheduleOf(undefined, { every: 60_000, keep: 3 }, latest)).toThrow('at most 1000');
  expect(() => scheduleOf(undefined, { history: 1_000 }, latest)).toThrow('at least 1m');
});
