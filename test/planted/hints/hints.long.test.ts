import { describe, it } from 'vitest';
import { HintDelivery } from '../../../src/node/hints/hint-delivery.js';
import { HintStore } from '../../../src/node/hints/hint-store.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const CRASH: readonly ScheduledFault[] = [
  { atMs: 5_000, fault: { kind: 'crash', node: 'n1', forMs: 12_000, underWay: 'lost' } },
];
const HUNT = { seeds: 5, nodes: 3, minutes: 0.4, faults: CRASH } as const;

describe('the simulator detects broken hinted handoff when', () => {
  it('a hint is deleted without being sent', async () => {
    await expectCaught({
      ...HUNT,
      plant: inMethod(HintDelivery.prototype, 'deliver', () => async () => 'delivered'),
      rule: 'hint-forgotten',
    });
  });

  it('a hint is sent but never deleted', async () => {
    await expectCaught({
      ...HUNT,
      plant: inMethod(HintStore.prototype, 'remove', () => async () => false),
      rule: 'hint-never-ends',
    });
  });
});
