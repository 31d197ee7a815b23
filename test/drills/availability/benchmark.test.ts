import { readdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { EVENTS } from '../../../bench/availability/events.js';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';

interface Row {
  readonly event?: string;
  readonly target?: string;
  readonly codes?: string;
  readonly calls: number;
  readonly failed: number;
}

function start(flags: string): { readonly run: StagedProcess; readonly leftOver: () => string[] } {
  const stage = new Stage();
  const run = stage.run([
    process.execPath,
    ...`--import tsx bench/availability.ts --json ${flags}`.split(' '),
  ]);
  onTestFinished(async () => {
    // SIGKILL would leave the nodes running.
    run.signal('SIGTERM');
    await run.ended;
    await stage.clear();
  });
  return {
    run,
    leftOver: () => readdirSync(stage.dir).filter((name) => name.startsWith('kv-bench-')),
  };
}

function rowsOf({ stdout }: StagedProcess, title: string): readonly Row[] {
  const tables = stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as { title: string; rows: Row[] });
  return tables.find((table) => table.title === title)?.rows ?? [];
}

// Other drills share the cores and can make calls time out, so this does not assert the target.
it('keeps the history right through one round of every event', { timeout: 600_000 }, async () => {
  const { run, leftOver } = start('--calls 1 --rate 40 --fault-seconds 2');
  const { code } = await run.ended;
  const output = run.stderr + run.stdout;
  const result = rowsOf(run, 'result')[0]!;
  expect(result, output).toMatchObject({ wrongKeys: 0, target: code === 0 ? 'met' : 'missed' });
  expect(result.failed / result.calls, output).toBeLessThan(0.05);

  const rows = rowsOf(run, 'calls by event').filter(
    ({ event, calls }) => event !== 'none' && calls > 0,
  );
  const notRun = rowsOf(run, 'events that did not run');
  // The cluster is formed on the old release, so only later rounds go back to it.
  const due = EVENTS.map(({ name }) => name).filter((name) => name !== 'downgrade');
  expect(new Set([...rows, ...notRun].map(({ event }) => event))).toEqual(new Set(due));
  expect(rows.find(({ event }) => event === 'restart')?.codes, output).not.toContain(
    'KV_UNAVAILABLE',
  );
  expect(leftOver()).toEqual([]);
});

it('reports and cleans up when it is interrupted during a fault', async () => {
  const { run, leftOver } = start('--rate 40 --events pause --fault-seconds 100');
  await expect.poll(() => run.stderr, { timeout: 100_000 }).toContain('n1 paused');
  run.signal('SIGINT');
  expect(await run.ended).toMatchObject({ code: 130 });
  expect(rowsOf(run, 'result')).toMatchObject([{ target: 'unfinished', wrongKeys: 0 }]);
  expect(leftOver()).toEqual([]);
});
