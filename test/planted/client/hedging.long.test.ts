import { describe, it } from 'vitest';
import { StallDetector, type AttemptOwner } from '../../../src/client/operations/stall-detector.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import type { Sendable } from '../../../src/env/operation-window.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

/** Ends a hedged operation with the first error of either attempt. */
const waitsForNoOtherAttempt = inMethod(StallDetector.prototype, 'watch', (right) => {
  const inFlight = new WeakMap<AttemptOwner, number>();
  const count = (owner: AttemptOwner, by: number): number =>
    inFlight.set(owner, (inFlight.get(owner) ?? 0) + by).get(owner) ?? 0;
  return function (this: StallDetector, ...given) {
    const [connection, , owner] = given;
    count(owner, 1);
    const attempt = right.apply(this, given);
    const operate: ClientConnection['operate'] = (sent, remainingMs, done) => {
      // Only the send uses the stand-in.
      Object.assign(attempt, { connection });
      connection.operate(sent, remainingMs, (result) => {
        if (count(owner, -1) > 0 && result instanceof KvError)
          (owner as AttemptOwner & Sendable).refuse(result);
        done(result);
      });
    };
    return Object.assign(attempt, { connection: { operate } });
  };
});

/** n2 refuses to coordinate because of its clock, while n1 and n3 pause in turn. */
const REFUSED_HEDGES: readonly ScheduledFault[] = [
  { atMs: 1_000, fault: { kind: 'clock-jump', machine: 'n2', byMs: 60_000 } },
  ...Array.from({ length: 40 }, (_, i): ScheduledFault => ({
    atMs: 5_000 + i * 600,
    fault: { kind: 'pause', machine: i % 2 === 0 ? 'n1' : 'n3', forMs: 200 },
  })),
];

describe('the simulator detects a hedged write that appears', () => {
  it.each([
    [undefined, 'value-never-written'],
    ['serial', 'not-linearizable'],
  ] as const)('after a failure that did not wait for it (mode %s, rule %s)', async (mode, rule) => {
    await expectCaught({
      plant: waitsForNoOtherAttempt,
      rule,
      mode,
      seeds: 5,
      nodes: 3,
      minutes: 0.5,
      faults: REFUSED_HEDGES,
    });
  });
});
