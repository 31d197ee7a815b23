import { describe, expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

describe('with routers under heavy faults', () => {
  it.each([1, 2])('seed %i breaks no rule while keys are hot', async (seed) => {
    const report = await runSeed(seed, { routers: 2, hotKeys: true });
    expect(brokenRules(report)).toEqual([]);
    expect(report.linearized.undecided).toBe(0);
    const { routerFaults, mergedWrites, cacheHits } = report.trafficCounts;
    expect(routerFaults).toBeGreaterThan(0);
    expect(mergedWrites + cacheHits).toBeGreaterThan(0);
  });

  it.each(['serial', 'siblings'] as const)('the %s workload breaks no rule', async (mode) => {
    const report = await runSeed(1, { routers: 2, mode, minutes: 1 });
    expect(brokenRules(report)).toEqual([]);
    expect(report.trafficCounts.routerFaults).toBeGreaterThan(0);
  });
});
