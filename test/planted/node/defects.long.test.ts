import { afterEach, beforeEach, describe, it } from 'vitest';
import { FailureDetector } from '../../../src/node/membership/failure-detector.js';
import { Membership } from '../../../src/node/membership/membership.js';
import { CommitBroadcaster } from '../../../src/node/metadata/commit-broadcaster.js';
import { DurableHlc } from '../../../src/store/hlc-service.js';
import { expectCaught, inMethod, type Hunt } from '../../support/sim/find-violation.js';

/** A node pauses until the others mark it down, then resumes. */
const RUN: Omit<Hunt, 'plant'> = {
  rule: 'assertion',
  seeds: 1,
  nodes: 3,
  minutes: 0.3,
  faults: [{ atMs: 2_000, fault: { kind: 'pause', machine: 'n1', forMs: 10_000 } }],
};

const defect = (): Error => new TypeError("Cannot read properties of undefined (reading 'id')");

describe('the simulator detects an unexpected exception when', () => {
  let listeners: ((reason: unknown, promise: Promise<unknown>) => void)[] = [];

  // Vitest would report the unhandled rejections as test failures.
  beforeEach(() => {
    listeners = process.listeners('unhandledRejection');
    process.removeAllListeners('unhandledRejection');
  });

  afterEach(() => {
    for (const listener of listeners) process.on('unhandledRejection', listener);
  });

  it('a timer throws', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(
        FailureDetector.prototype,
        'tick',
        (tick) =>
          function (this: FailureDetector, nowMs) {
            if (this.liveness().some(([, state]) => state === 'down')) throw defect();
            return tick.call(this, nowMs);
          },
      ),
    });
  });

  it('a promise rejection is unhandled', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(
        CommitBroadcaster.prototype,
        'broadcast',
        () => () => Promise.reject(defect()),
      ),
    });
  });

  it('a node throws during a restart, even if the next start succeeds', async () => {
    let starts = 0;
    await expectCaught({
      ...RUN,
      faults: [
        { atMs: 2_000, fault: { kind: 'crash', node: 'n1', forMs: 1_000, underWay: 'lost' } },
      ],
      plant: inMethod(
        DurableHlc.prototype,
        'start',
        (start) =>
          async function (this: DurableHlc) {
            starts += 1;
            if (starts === 4) throw defect();
            await start.call(this);
          },
      ),
    });
  });

  it('the handler of a peer request throws', async () => {
    await expectCaught({
      ...RUN,
      plant: inMethod(
        Membership.prototype,
        'handleControl',
        (handleControl) =>
          async function (this: Membership, from, ...rest) {
            if (rest[0].kind === 'probe-for') throw defect();
            return await handleControl.call(this, from, ...rest);
          },
      ),
    });
  });
});
