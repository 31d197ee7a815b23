import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([
  { seed: 1, dcs: 2, nodes: 5, mode: undefined, ringChanges: false },
  { seed: 2, dcs: 3, nodes: 7, mode: undefined, ringChanges: false },
  { seed: 3, dcs: 2, nodes: 6, mode: undefined, ringChanges: true },
  { seed: 5, dcs: 3, nodes: 6, mode: 'siblings', ringChanges: false },
] as const)(
  '$nodes nodes in $dcs data centres break no rule with seed $seed',
  async ({ seed, ...options }) => {
    const report = await runSeed(seed, { minutes: 1.5, ...options });
    expect(brokenRules(report)).toEqual([]);
    expect(report.available.operations).toBeGreaterThan(100);
  },
);
