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
