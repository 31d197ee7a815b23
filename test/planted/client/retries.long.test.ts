import { describe, it } from 'vitest';
import { RetrySchedule } from '../../../src/core/retry/retry-schedule.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

/** Two of three nodes restart together, for half a second each time. */
const SHORT_OUTAGES = [2_000, 9_000].flatMap((atMs) =>
  ['n1', 'n2'].map((node): ScheduledFault => ({
    atMs,
    fault: { kind: 'restart', node, forMs: 500 },
  })),
);

const givesUpAtOnce = inMethod(
  RetrySchedule.prototype,
  'delayAfter',
  (delayAfter) =>
    function (this: RetrySchedule, error, ...rest) {
      return error.code === 'KV_UNAVAILABLE' ? undefined : delayAfter.call(this, error, ...rest);
    },
);

describe('the simulator detects', () => {
  it.each([undefined, 'serial', 'siblings'] as const)(
    'a client that gives up on missing replicas at once (mode %s)',
    async (mode) => {
      const run = { mode, nodes: 3, minutes: 0.3, faults: SHORT_OUTAGES };
      await expectCaught({ plant: givesUpAtOnce, rule: 'level-unavailable', seeds: 3, ...run });
    },
  );
});
