import { expect, it } from 'vitest';
import { rowsOf, start } from './benchmark-run.js';

it('reports and cleans up when it is interrupted during a fault', async () => {
  const { run, leftOver } = start('--rate 40 --events pause --fault-seconds 100');
  await expect.poll(() => run.stderr, { timeout: 100_000 }).toContain('n1 paused');
  run.signal('SIGINT');
  expect(await run.ended).toMatchObject({ code: 130 });
  expect(rowsOf(run, 'result')).toMatchObject([{ target: 'unfinished', wrongKeys: 0 }]);
  expect(leftOver()).toEqual([]);
});
