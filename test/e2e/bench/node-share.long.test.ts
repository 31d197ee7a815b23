import { expect, it, onTestFinished } from 'vitest';
import type { Report } from '../../../bench/release/results.js';
import { Stage } from '../../support/processes/stage.js';

it('the benchmark of one node reports each share that it tried, and works at half of the last', async () => {
  const stage = new Stage();
  const flags = [
    '--case search,drop,compact --shares 0.02,0.04 --data 32MiB --connections 2 --no-floor --json',
    '--search-round 0.1 --minutes 0.01 --warm-up 0 --work-rounds 1',
  ].flatMap((line) => line.split(' '));
  const run = stage.run([
    process.execPath,
    '--import',
    'tsx',
    'bench/requests/node-share.ts',
    ...flags,
  ]);
  onTestFinished(async () => {
    // SIGKILL would leave the node running.
    run.signal('SIGTERM');
    await run.ended;
    await stage.clear();
  });
  expect((await run.ended).code, run.stderr).toBe(0);
  const reports = run.stdout.trim().split('\n');
  const [, , tried, ...cases] = reports.map((line) => JSON.parse(line) as Report);
  expect(tried?.rows.slice(0, 3)).toMatchObject([
    { run: 'short', share: 0.02, writes: 20, reads: 67 },
    { run: 'short', share: 0.04, writes: 40, reads: 133 },
    { run: 'long' },
  ]);
  const share = Number(tried?.rows.at(-1)?.['share']);
  expect(cases).toMatchObject([
    { case: 'search', share },
    { case: 'drop', share: share / 2 },
    { case: 'compact', share: share / 2 },
  ]);
}, 300_000);
