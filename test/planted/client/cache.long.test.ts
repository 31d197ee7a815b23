import { describe, it } from 'vitest';
import { Dispatcher } from '../../../src/client/operations/dispatcher.js';
import { runOperation } from '../../../src/client/operations/operation.js';
import { KvError } from '../../../src/core/errors.js';
import { isWrite } from '../../../src/core/operations.js';
import { KvNode } from '../../../src/node/node.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const keepsCopiesTooLong = inMethod(
  Dispatcher.prototype,
  'send',
  (send) =>
    function (this: Dispatcher, call, done) {
      const { request } = call;
      const isCached = request.kind === 'get' && request.maxStaleMs !== undefined;
      const longer = isCached
        ? { ...request, maxStaleMs: 10 * (request.maxStaleMs ?? 0) }
        : request;
      send.call(this, { ...call, request: longer }, done);
    },
);

const evictsNothing = inMethod(
  Dispatcher.prototype,
  'send',
  (send) =>
    function (this: Dispatcher, call, done) {
      if (isWrite(call.request)) runOperation(this.context, call, done);
      else send.call(this, call, done);
    },
);

const ignoresExpiry = inMethod(
  KvNode.prototype,
  'execute',
  (execute) =>
    function (this: KvNode, ...[request, remainingMs, done]) {
      execute.call(this, request, remainingMs, (result) => {
        const isRead = !(result instanceof KvError) && result.kind === 'read';
        done(isRead ? { ...result, lifeMs: undefined } : result);
      });
    },
);

describe('the simulator detects a cache that', () => {
  const run = {
    nodes: 3,
    clients: 16,
    routers: 1,
    hotKeys: true,
    faults: 'none',
    minutes: 0.3,
  } as const;

  it('keeps copies beyond their bound', async () => {
    const rule = 'acknowledged-write-lost';
    await expectCaught({ plant: keepsCopiesTooLong, rule, seeds: 8, ...run });
  });

  it("keeps a copy after its own client's write", async () => {
    await expectCaught({ plant: evictsNothing, rule: 'behind-own-history', seeds: 8, ...run });
  });

  it('returns a value that has expired', async () => {
    const rule = 'expired-value-returned';
    await expectCaught({ plant: ignoresExpiry, rule, seeds: 12, ...run, minutes: 1 });
  });
});
