import { describe, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { isWrite } from '../../../src/core/operations.js';
import { Router } from '../../../src/router/router.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const replacesVersions = inMethod(
  Router.prototype,
  'execute',
  (execute) =>
    function (this: Router, request, ...rest) {
      execute.call(this, isWrite(request) ? { ...request, version: undefined } : request, ...rest);
    },
);

const deniesUnansweredWrites = inMethod(
  Router.prototype,
  'execute',
  (execute) =>
    function (this: Router, ...[request, remainingMs, done]) {
      execute.call(this, request, remainingMs, (result) => {
        const isUnknown = result instanceof KvError && result.outcome === 'unknown';
        done(isUnknown ? new KvError('KV_UNAVAILABLE', result.message) : result);
      });
    },
);

/** Writes time out, and reach the disks afterwards. */
const SLOW_DISKS = ['n1', 'n2', 'n3'].map((node): ScheduledFault => ({
  atMs: 3_000,
  fault: { kind: 'disk-slow', node, stepMs: 1_200, forMs: 10_000 },
}));

describe('the simulator detects a router that', () => {
  const run = { seeds: 8, nodes: 3, routers: 2 };

  it("replaces its client's version, so that a paused copy overwrites later writes", async () => {
    const rule = 'acknowledged-write-lost';
    await expectCaught({
      plant: replacesVersions,
      rule,
      minutes: 0.3,
      faults: [],
      ...run,
      clients: 24,
      routers: 6,
    });
  });

  it('reports a write without a reply as not applied', async () => {
    const [plant, rule] = [deniesUnansweredWrites, 'value-never-written'] as const;
    await expectCaught({ plant, rule, minutes: 0.4, faults: SLOW_DISKS, ...run });
  });
});
