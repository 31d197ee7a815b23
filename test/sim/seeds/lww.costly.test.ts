import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';
import { TEST_SEED } from '../../support/test-seed.js';
import { describeSeeds } from './seeds.js';

describeSeeds('lww');

const AFTERMATH_SEEDS = [1, 2, 3].map((n) => 3 * (TEST_SEED - 1) + n);

it.each(AFTERMATH_SEEDS)('calls succeed just after a fault ends (seed %i)', async (seed) => {
  const report = await runSeed(seed, { nodes: 4, clients: 3, minutes: 1.2, faults: 'aftermath' });
  expect(brokenRules(report)).toEqual([]);
  expect(report.faults.calls).toBeGreaterThan(0);
});

// The seed is fixed, because other faults may keep every range from being repaired in time.
it.each([
  { graceMs: 20_000, minutes: 2 },
  { graceMs: 60_000, minutes: 4 },
])('a run of $minutes minutes purges tombstones after $graceMs ms', async (options) => {
  const report = await runSeed(278_620_705, options);
  expect(brokenRules(report)).toEqual([]);
  for (const count of ['rises', 'swept', 'purged'] as const)
    expect(report.forgotten[count], count).toBeGreaterThan(0);
});
