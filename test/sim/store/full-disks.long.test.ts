import { expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each([1, 2, 3, 4, 5, 6])('seed %i frees the disks that it has filled', async (seed) => {
  const report = await runSeed(seed, { fullDisks: true, nodes: 3, minutes: 0.5 });
  expect(brokenRules(report)).toEqual([]);
  expect(JSON.stringify(report.timeline)).toContain('has filled a disk');
});
