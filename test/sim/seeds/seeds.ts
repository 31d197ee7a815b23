import { describe, expect, it } from 'vitest';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';
import { TEST_SEED } from '../../support/test-seed.js';

/** The size of each mode's runs. The sizes differ so that all modes get about the same CPU time. */
const SIZES = {
  lww: { minutes: 2, clients: 6 },
  serial: { minutes: 1.5, clients: 6 },
  siblings: { minutes: 1.5, clients: 6 },
  redis: { minutes: 0.75, clients: 3 },
  bank: { minutes: 0.75, clients: 4 },
};

/** The shapes of a run, under the flags with which `kv sim run` repeats it. */
const SHAPES = {
  '--nodes 5': {},
  '--nodes 5 --ring-changes': { ringChanges: true },
  '--nodes 6 --dcs 2': { nodes: 6, dcs: 2 },
  '--nodes 6 --dcs 2 --ring-changes': { nodes: 6, dcs: 2, ringChanges: true },
};

const SEEDS_OF_A_SHAPE = 2;

/** Defines one mode's share of the seeds. No two runs have the same seed, and so the same faults. */
export function describeSeeds(mode: keyof typeof SIZES): void {
  const { minutes, clients } = SIZES[mode];
  const shapes = Object.entries(SHAPES);
  const modes = Object.keys(SIZES);
  const block = (TEST_SEED - 1) * modes.length + modes.indexOf(mode);
  let nextSeed = 1 + block * shapes.length * SEEDS_OF_A_SHAPE;
  for (const [flags, shape] of shapes) {
    const seeds = Array.from({ length: SEEDS_OF_A_SHAPE }, () => nextSeed++);
    describe(`kv sim run --mode ${mode} --minutes ${minutes} --clients ${clients} ${flags}`, () => {
      it.each(seeds)('--seed %i, with --feed if it is even, breaks no rule', async (seed) => {
        const report = await runSeed(seed, {
          mode: mode === 'lww' ? undefined : mode,
          minutes,
          clients,
          feed: seed % SEEDS_OF_A_SHAPE === 0,
          ...shape,
        });
        expect(brokenRules(report)).toEqual([]);
        expect(report.linearized.undecided).toBe(0);
      });
    });
  }
}
