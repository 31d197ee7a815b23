import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { OwnerMap } from '../../../src/core/rebalance/owners.js';
import { Placement } from '../../../src/core/ring/placement.js';
import { Ring } from '../../../src/core/ring/ring.js';
import { slotOf } from '../../../src/core/ring/token.js';
import { findUnownedRanges } from '../../../src/node/cleanup/find-unowned-ranges.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { ClearUnderTest } from '../../support/rebalance/clear-harness.js';
import { keyToken, ringCase } from '../arbitrary-rings.js';

const OWN = 'n0';

it('the search for unowned ranges finds every unowned record and no owned range', async () => {
  const tokens = fc.uniqueArray(keyToken, { maxLength: 60 });
  await fc.assert(
    fc.property(ringCase, tokens, async ({ members, replication }, held) => {
      const under = await ClearUnderTest.open();
      await Promise.all(held.map((token) => under.put({ token })));
      // A record in another namespace, which sorts after all the others.
      await under.put({ namespace: 2, token: 0 });
      const ring = Ring.of(members);
      const owners = OwnerMap.of(Placement.of(ring, replication), undefined);
      const ownersOf = (_: unknown, token: number) => owners.ownersOf(token);
      const view = { ring, ownersOf, ownerMapOf: () => owners };
      // A range with no owners at all must be kept.
      const isOwn = (token: number): boolean => {
        const { write } = owners.ownersOf(token);
        return write.length === 0 || write.includes(OWN);
      };

      const pace = new Pacer(under, { bytesPerSecond: 1e9 });
      const search = { store: under.store, pace, ownId: OWN, view };
      const finding = findUnownedRanges(search, DEFAULT_NAMESPACE, new AbortController().signal);
      const { runs } = await under.scheduler.settle(finding, 60_000);

      const isFound = (token: number): boolean =>
        runs.some(({ from, to }) => slotOf(token) >= from && slotOf(token) < to);
      for (const token of held) expect(isFound(token)).toBe(!isOwn(token));
      for (const { start } of ring.ranges()) if (isOwn(start)) expect(isFound(start)).toBe(false);
      for (const [i, { from, to }] of runs.entries()) {
        expect(from).toBeLessThan(to);
        expect(from).toBeGreaterThan(runs[i - 1]?.to ?? -1);
      }
    }),
    { numRuns: 200 },
  );
});
