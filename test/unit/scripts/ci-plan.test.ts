import { describe, expect, it } from 'vitest';
import { CHANGES_SECONDS, overBudget, planRun, SHARES } from '../../../scripts/test/ci-plan.js';
import { testFiles } from '../../../scripts/test/test-files.js';

const files = testFiles();
/** Every fifth file has no recorded time. */
const seconds = new Map(files.flatMap((file, i) => (i % 5 === 0 ? [] : [[file, 1 + (i % 13)]])));
const run = { files, seconds, share: 1, changed: [] };
const shares = Array.from({ length: SHARES }, (_, i) => planRun({ ...run, share: i + 1 }).chosen);
const total = (some: readonly string[]): number =>
  some.reduce((sum, file) => sum + (seconds.get(file) ?? 0), 0);
const addedBy = (changed: readonly string[]): readonly string[] =>
  planRun({ ...run, changed }).chosen.filter((file) => !shares[0]!.includes(file));

describe('the shares', () => {
  it('together hold every test but the soak tests', () => {
    const expected = files.filter((file) => !file.startsWith('test/soak/'));
    expect([...new Set(shares.flat())].sort()).toEqual(expected);
  });

  it('each hold the costly files, the regressions and some seeds', () => {
    const always = files.filter((file) => /\.costly\.|\/regressions\/|seeds\/lww/.test(file));
    for (const share of shares) expect(share).toEqual(expect.arrayContaining(always));
  });

  it('take the same time, both beside the checks of earlier releases and after them', () => {
    const costs = [9, 7, 5, 4, 3, 3, 3, 2];
    const named = (suite: string, suffix = ''): [string, number][] =>
      costs.map((cost, i) => [`test/${suite}/${i}${suffix}.test.ts`, cost]);
    const few = new Map([...named('redis'), ...named('scenarios', '.long')]);
    for (const suite of ['redis', 'scenarios']) {
      const totals = [1, 2, 3, 4].map((share) =>
        planRun({ ...run, files: [...few.keys()], seconds: few, share })
          .chosen.filter((file) => file.includes(suite))
          .reduce((sum, file) => sum + (few.get(file) ?? 0), 0),
      );
      expect(totals).toEqual([9, 10, 8, 9]);
    }
  });

  it('keep their files when a fix adds a test', () => {
    const { chosen } = planRun({ ...run, files: ['test/e2e/a/new.long.test.ts', ...files] });
    expect(chosen.filter((file) => files.includes(file))).toEqual(shares[0]);
  });
});

describe('a change', () => {
  it('adds the tests of its feature, and no others', () => {
    const expected = files.filter((file) => file.includes('/scan/') && !shares[0]!.includes(file));
    expect(addedBy(['src/node/scan/scan-coordinator.ts']).toSorted()).toEqual(expected);
    expect(expected).not.toEqual([]);
  });

  it('of everything adds only what fits, and names the rest', () => {
    expect(total(addedBy(files))).toBeLessThanOrEqual(CHANGES_SECONDS);
    const { chosen, deferred } = planRun({ ...run, changed: files });
    expect(new Set([...chosen, ...deferred])).toEqual(new Set(shares.flat()));
  });
});

it.each([1, 10])('the budget names the same file on a machine %i times as slow', (slowness) => {
  const cost = (file: string, cpu: number) => ({ file, cpuSeconds: cpu * slowness });
  const usual = Array.from({ length: 100 }, (_, i) => cost(`test/unit/${i}.test.ts`, 1));
  const costly = cost('test/unit/a.test.ts', 5);
  expect(overBudget([...usual, costly, cost('test/e2e/a.test.ts', 5)])).toEqual([costly]);
});
