import { describe, it } from 'vitest';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { PageCache } from '../../../src/store/hash-tree/page-cache.js';
import { TreePages } from '../../../src/store/hash-tree/tree-pages.js';
import { expectCaught, inMethod, type Hunt } from '../../support/sim/find-violation.js';

/** Nodes crash in turn, and each recovers from its disk. */
const CRASHES: readonly ScheduledFault[] = ['n1', 'n2', 'n3', 'n1', 'n2', 'n3'].map((node, i) => ({
  atMs: 3_000 + 3_000 * i,
  fault: { kind: 'crash', node, forMs: 500, underWay: 'lost' },
}));

const RUN: Omit<Hunt, 'plant' | 'faults'> = {
  rule: 'grid-differs',
  seeds: 10,
  nodes: 3,
  minutes: 0.4,
};

describe('the simulator detects an incorrect hash tree when', () => {
  it('changes are applied to a page twice', async () => {
    await expectCaught({
      ...RUN,
      faults: CRASHES,
      plant: inMethod(
        PageCache.prototype,
        'loaded',
        (loaded) =>
          function (this: PageCache, page, stored) {
            loaded.call(this, page, stored);
            page.stored = 0;
          },
      ),
    });
  });

  it('changes are discarded before their pages are persisted', async () => {
    await expectCaught({
      ...RUN,
      faults: CRASHES,
      plant: inMethod(PageCache.prototype, 'neededFrom', () => () => Infinity),
    });
  });

  it('the removal of a corrupt record is ignored', async () => {
    await expectCaught({
      ...RUN,
      faults: ['n1', 'n2', 'n3', 'n1', 'n2', 'n3'].map((node, i) => ({
        atMs: 2_000 + 3_000 * i,
        fault: { kind: 'rot', node },
      })),
      plant: inMethod(TreePages.prototype, 'lose', () => () => undefined),
    });
  });
});
