import { expect, it } from 'vitest';
import type { SimOptions } from '../../../src/sim/run/sim-options.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it.each<[string, number, Partial<SimOptions>]>([
  ['competing clients run beside routers', 29280772, { mode: 'serial', routers: 2 }],
  ['a data centre returns', 93969530, { nodes: 6, dcs: 2, minutes: 5, ringChanges: true }],
  [
    'a value expires just before the clocks go back',
    81496891,
    { mode: 'siblings', routers: 2, feed: true },
  ],
  ['an owner loses data while healing runs', 1341976, { minutes: 5, heal: true }],
])('no rule breaks if %s', async (_, seed, options) => {
  expect(brokenRules(await runSeed(seed, options))).toEqual([]);
});
