import { describe, it } from 'vitest';
import { RecordIndexes } from '../../../src/store/indexes/record-indexes.js';
import { expectCaught, inMethod, type Hunt } from '../../support/sim/find-violation.js';

const RUN: Omit<Hunt, 'plant'> = { rule: 'index-differs', seeds: 5, nodes: 3, minutes: 0.4 };

describe('the simulator detects an incorrect index when', () => {
  it('an expiring value is not indexed', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(
        RecordIndexes.prototype,
        'derive',
        (derive) =>
          function (this: RecordIndexes, changes) {
            const entries = derive.call(this, changes);
            return entries.filter(({ key, type }) => key[0] !== 0x78 || type === 'del');
          },
      ),
    });
  });

  it('an overwritten tombstone stays in the index', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(
        RecordIndexes.prototype,
        'derive',
        (derive) =>
          function (this: RecordIndexes, changes) {
            const entries = derive.call(this, changes);
            return entries.filter(({ key, type }) => key[0] !== 0x74 || type === 'put');
          },
      ),
    });
  });
});
