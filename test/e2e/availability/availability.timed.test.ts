import { expect, it } from 'vitest';
import { EVENTS } from '../../../bench/faults/availability/events.js';
import { rowsOf, start } from './benchmark-run.js';

it('fails no call and keeps the history right in every event', { timeout: 600_000 }, async () => {
  const { run, leftOver } = start('--calls 1 --rate 40 --fault-seconds 2');
  const { code } = await run.ended;
  const output = run.stderr + run.stdout;
  const result = rowsOf(run, 'result')[0]!;
  expect(result, output).toMatchObject({ wrongKeys: 0, failed: 0, target: 'met' });
  expect(code, output).toBe(0);

  const rows = rowsOf(run, 'calls by event').filter(
    ({ event, calls }) => event !== 'none' && calls > 0,
  );
  const notRun = rowsOf(run, 'events that did not run');
  // The cluster is formed on the old release, so only later rounds go back to it.
  const due = EVENTS.map(({ name }) => name).filter((name) => name !== 'downgrade');
  expect(new Set([...rows, ...notRun].map(({ event }) => event))).toEqual(new Set(due));
  expect(leftOver()).toEqual([]);
});
