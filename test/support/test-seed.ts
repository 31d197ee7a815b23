import * as fc from 'fast-check';

/**
 * Chooses the property cases, the simulator's seeds and the crash points. Its default is fixed, so
 * that a test passes or fails on every run. `npm run explore` and `.ci/run all` set others.
 */
export const TEST_SEED = Number(process.env['TEST_SEED'] ?? 1);

if (!Number.isSafeInteger(TEST_SEED) || TEST_SEED < 1)
  throw new Error('TEST_SEED must be a whole number from 1, such as 42');

fc.configureGlobal({ seed: TEST_SEED });
