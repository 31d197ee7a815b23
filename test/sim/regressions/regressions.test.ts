import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

const FOLDER = fileURLToPath(new URL('.', import.meta.url));
const files = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));
/**
 * Each file names the seed that failed. Other seeds run too, because any extra random draw changes
 * a run.
 */
const SEEDS = [1, 2, 3, 7];

describe.each(files)('the regression scenario %s', (file) => {
  const scenario = parseScenario(readFileSync(`${FOLDER}${file}`, 'utf8'));

  it.each(SEEDS)('breaks no rule with seed %i', async (seed) => {
    expect(brokenRules(await runSeed(seed, scenario))).toEqual([]);
  });
});

/**
 * Scenarios cannot describe ring changes, so these regressions are plain seeds. They reproduce only
 * while the sequence of random draws is unchanged.
 */
it.each([
  { seed: 100214, minutes: 5 },
  // A hint is deleted just after its target, a former owner, begins to gain the range again.
  { seed: 316143, minutes: 10 },
])(
  'the ring-change regression with seed $seed breaks no rule',
  { timeout: 180_000 },
  async ({ seed, minutes }) => {
    expect(brokenRules(await runSeed(seed, { minutes, ringChanges: true }))).toEqual([]);
  },
);
