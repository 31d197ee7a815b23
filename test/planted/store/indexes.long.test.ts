import { describe, it } from 'vitest';
import { RECORD_INDEXES } from '../../../src/store/indexes/record-indexes.js';
import { expectCaught, inMethod, type Hunt } from '../../support/sim/find-violation.js';

const RUN: Omit<Hunt, 'plant'> = { rule: 'index-differs', seeds: 5, nodes: 3, minutes: 0.4 };

describe('the simulator detects an incorrect index when', () => {
  it('an expiring value is not indexed', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(RECORD_INDEXES, 'derive', (derive) => (changes, sequence) => {
        const entries = derive(changes, sequence);
        return entries.filter(({ key, type }) => key[0] !== 0x78 || type === 'del');
      }),
    });
  });

  it('an overwritten tombstone stays in the index', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(RECORD_INDEXES, 'derive', (derive) => (changes, sequence) => {
        const entries = derive(changes, sequence);
        return entries.filter(({ key, type }) => key[0] !== 0x74 || type === 'put');
      }),
    });
  });
});
