import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([
  ['heavy faults', 1, {}],
  ['ring changes and purges', 2, { ringChanges: true, graceMs: 20_000 }],
  ['a home data centre', 3, { nodes: 6 }],
] as const)('serial operations are linearizable with %s', async (_, seed, options) => {
  const report = await runSeed(seed, { mode: 'serial', minutes: 1.5, ...options });
  expect(brokenRules(report)).toEqual([]);
  expect(report.linearized.undecided).toBe(0);
  expect(report.operations.acknowledged).toBeGreaterThan(report.operations.total / 2);
});
