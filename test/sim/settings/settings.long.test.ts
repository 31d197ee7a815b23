import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it('no rule breaks while the grace period and the hint window change under faults', async () => {
  const report = await runSeed(1, {
    settings: true,
    graceMs: 60_000,
    minutes: 5,
    clients: 2,
    ringChanges: true,
  });
  expect(brokenRules(report)).toEqual([]);
  expect(report.forgotten.purged).toBeGreaterThan(0);
});

it('no key comes back while the early purge is turned off and on under faults', async () => {
  const report = await runSeed(3, {
    settings: true,
    churn: true,
    graceMs: 60_000,
    minutes: 6,
    clients: 1,
  });
  expect(brokenRules(report)).toEqual([]);
  expect(report.forgotten.purged).toBeGreaterThan(0);
});
