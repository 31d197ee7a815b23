import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Report } from '../../../bench/release/results.js';
import { Stage } from '../../support/processes/stage.js';

it('the benchmark of a large node continues with its first unfinished step', async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const runUntil = async (step: string) => {
    const flags = ['--keys', '2000', '--dir', join(stage.dir, 'life'), '--until', step, '--json'];
    const run = stage.run([process.execPath, '--import', 'tsx', 'bench/storage/life.ts', ...flags]);
    expect((await run.ended).code, run.stderr).toBe(0);
    return { ran: run.stderr.trim().split('\n'), rows: (JSON.parse(run.stdout) as Report).rows };
  };
  const first = await runUntil('fill');
  expect(first.rows).toContainEqual({ step: 'fill', figure: 'records', value: 2000 });
  const second = await runUntil('start');
  expect([first.ran, second.ran]).toEqual([['fill'], ['start']]);
  expect(second.rows.slice(0, -1)).toEqual(first.rows);
}, 120_000);
