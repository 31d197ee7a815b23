import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([
  ['heavy faults', 1, { nodes: 3 }],
  ['ring changes and purges', 2, { nodes: 4, ringChanges: true, graceMs: 20_000 }],
] as const)(
  'Redis commands through several listeners are linearizable with %s',
  async (_, seed, options) => {
    const report = await runSeed(seed, { mode: 'redis', clients: 3, minutes: 0.75, ...options });
    expect(brokenRules(report)).toEqual([]);
    expect(report.linearized.undecided).toBe(0);
    expect(report.operations.acknowledged).toBeGreaterThan(report.operations.total / 2);
  },
);
