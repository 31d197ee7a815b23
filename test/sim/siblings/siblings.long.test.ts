import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([
  { seed: 1, ringChanges: false },
  { seed: 3, ringChanges: false },
  { seed: 101, ringChanges: true },
])(
  'no sibling is lost with seed $seed, ring changes $ringChanges',
  async ({ seed, ringChanges }) => {
    const report = await runSeed(seed, {
      mode: 'siblings',
      minutes: 1.5,
      graceMs: 20_000,
      ringChanges,
    });
    expect(brokenRules(report)).toEqual([]);
    expect(report.operations.acknowledged).toBeGreaterThan(500);
  },
);
