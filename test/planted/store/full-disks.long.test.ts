import { it } from 'vitest';
import { Collector } from '../../../src/store/log/collector/collector.js';
import { Store } from '../../../src/store/store.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const HUNT = {
  rule: 'disk-stays-full',
  seeds: 8,
  nodes: 3,
  fullDisks: true,
  faults: 'none',
  minutes: 0.1,
} as const;

it("the collector's discards wait for the collector", async () => {
  const plant = inMethod(
    Store.prototype,
    'remove',
    (right) =>
      function (this: Store, records, removal) {
        return right.call(this, records, { ...removal, isDiscard: false });
      },
  );
  await expectCaught({ plant, ...HUNT });
});

it('a removal takes no notice of the reserve', async () => {
  await expectCaught({
    plant: inMethod(Collector.prototype, 'admitsUpkeep', () => () => true),
    ...HUNT,
  });
});
