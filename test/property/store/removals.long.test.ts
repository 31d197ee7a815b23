import * as fc from 'fast-check';
import { it } from 'vitest';
import { runRemovals } from '../../support/store/removal-run.js';

it('removed ranges stay removed and later records stay, despite collection, crashes and rebuilds', async () => {
  await fc.assert(fc.property(fc.noShrink(fc.integer()), runRemovals), { numRuns: 12 });
});
