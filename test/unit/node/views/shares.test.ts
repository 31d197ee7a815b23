import { expect, it } from 'vitest';
import { clusterViewOf } from '../../../../src/core/metadata/cluster-view.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../../../src/core/ring/token.js';
import { sharesOf } from '../../../../src/node/views/shares.js';
import { after, idOf, initOf, nodeOf } from '../../../support/metadata/states.js';

it('the ring strip covers the whole ring, wherever its few tokens are', () => {
  // Ranges cross cell boundaries and wrap around the ring.
  for (let slot = 0; slot < SLOT_COUNT; slot += 997) {
    const tokens = [slot, (slot + SLOT_COUNT / 3) % SLOT_COUNT].map(
      (one) => Math.floor(one) * SLOT_SIZE,
    );
    const view = clusterViewOf(
      after(
        undefined,
        initOf(
          nodeOf(1),
          tokens.toSorted((a, b) => a - b),
        ),
      ),
    );
    const strip = sharesOf(view).strips.get(idOf(1)) ?? [];
    expect(strip).toHaveLength(40);
    expect(Math.max(...strip)).toBeCloseTo(1);
    expect(Math.min(...strip)).toBeCloseTo(1);
    expect(sharesOf(view).primary.get(idOf(1))).toBeCloseTo(1);
  }
});
