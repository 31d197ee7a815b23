import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/stdx/prng.js';
import { StoreUnderTest, turn } from '../../support/store/store-harness.js';

/**
 * Peers remember the store sequence that a node reports, and reject the node if it later has a
 * lower one. A disk that has lost no acknowledged write must therefore never fall below the
 * reported sequence.
 */
describe('the sequence that a store reports', () => {
  it.each([1, 2, 3, 4, 5])(
    'is never ahead of the sequence that survives a crash (seed %i)',
    async (seed) => {
      const prng = new Prng(seed);
      const under = await StoreUnderTest.open();
      const ends = ['lost', 'kept'] as const;
      let reported = under.store.sequence();
      let highest = 0;
      for (let step = 0; step < 400; step++) {
        const dice = prng.int(20);
        if (dice === 0) {
          await under.crash(ends[prng.int(2)]);
          expect(under.store.openedSequence()).toBeGreaterThanOrEqual(reported);
          expect(under.store.sequence()).toBe(under.store.openedSequence());
        } else if (dice < 4) under.gate.shut('sync');
        else if (dice < 9 && under.gate.waiting > 0) await under.gate.release();
        else void under.apply({ key: `k${prng.int(5)}`, ms: step + 1 });
        if (prng.int(2) === 0) await turn();
        reported = under.store.sequence();
        highest = Math.max(highest, reported);
      }
      expect(reported).toBe(highest);
      expect(highest).toBeGreaterThan(50);
    },
  );
});
