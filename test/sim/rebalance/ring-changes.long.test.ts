import { describe, expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

describe('two virtual minutes of heavy faults while nodes join and leave', () => {
  it('break no rule, also where they begin by forgetting two nodes', async () => {
    let commits = 0;
    let forgotten = 0;
    for (const seed of [1, 2, 4]) {
      const report = await runSeed(seed, { ringChanges: true });
      expect(brokenRules(report)).toEqual([]);
      commits += report.ringChanges['commit'] ?? 0;
      forgotten += report.ringChanges['forget'] ?? 0;
    }
    expect(commits).toBeGreaterThan(0);
    expect(forgotten).toBeGreaterThan(0);
  });

  it('break no rule while a dead machine heals', async () => {
    const report = await runSeed(1, { ringChanges: true, heal: true });
    expect(brokenRules(report)).toEqual([]);
    expect(report.ringChanges['healed']).toBe(1);
  });
});
