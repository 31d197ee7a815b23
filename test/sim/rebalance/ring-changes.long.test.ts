import { describe, expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

describe('two virtual minutes of heavy faults while nodes join and leave', () => {
  let moved = 0;

  // Seed 4 begins by forgetting two nodes.
  it.each([1, 2, 4])('break no rule with seed %i', async (seed) => {
    const report = await runSeed(seed, { ringChanges: true });
    expect(brokenRules(report)).toEqual([]);
    moved += report.ringChanges['commit'] ?? 0;
  });

  it('break no rule while a dead machine heals', async () => {
    const report = await runSeed(1, { ringChanges: true, heal: true });
    expect(brokenRules(report)).toEqual([]);
    expect(report.ringChanges['healed']).toBe(1);
  });

  it('commit at least one plan', () => {
    expect(moved).toBeGreaterThan(0);
  });
});
