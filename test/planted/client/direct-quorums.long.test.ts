import { afterEach, describe, it, vi } from 'vitest';
import { RingCopy } from '../../../src/client/cluster/ring-copy.js';
import { DirectQuorums } from '../../../src/client/direct/direct-quorums.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import { isWrite, type ClientResult } from '../../../src/core/operations.js';
import { DirectReplica } from '../../../src/node/coordinator/direct-replica.js';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { both, expectCaught, inMethod } from '../../support/sim/find-violation.js';
import { keepNoHints } from '../keep-no-hints.js';

const SERVED = { declined: undefined, checksum: 0, needed: 0, nowMs: 0 };

const keepsFirstRing = both(
  inMethod(RingCopy.prototype, 'renew', () => () => undefined),
  inMethod(RingCopy.prototype, 'keepFresh', (right) => {
    return function (this: RingCopy) {
      if (this.map === undefined) right.call(this);
    };
  }),
);

/** A replica takes a part of any ring. It has no record of a stale ring's key, and keeps none. */
const servesAnyRing = inMethod(DirectReplica.prototype, 'serve', (right) => {
  const names = new WeakMap<DirectReplica, string>();
  return function (this: DirectReplica, ...[task, part, done]) {
    const { request } = task;
    const served = (result: ClientResult): ClientResult => {
      if (result.coordinator !== '') names.set(this, result.coordinator);
      const coordinator = names.get(this);
      if (result.direct?.declined !== 'ring' || coordinator === undefined) return result;
      const version = isWrite(request) ? request.version : undefined;
      const common = { coordinator, direct: SERVED };
      if (version === undefined) return { ...result, ...common };
      const written = { version, acks: [], warnings: [], tookMs: 0, trace: undefined };
      return { kind: 'written', ...written, ...common };
    };
    right.call(this, task, part, (result) => {
      done(result instanceof KvError ? result : served(result));
    });
  };
});

/** Plants a bug in the connections of each direct operation. `make` is called once for each. */
function inConnections(make: () => (right: ClientConnection) => ClientConnection['operate']) {
  return inMethod(DirectQuorums.prototype, 'plan', (right) => {
    return function (this: DirectQuorums, ...given) {
      const plan = right.apply(this, given);
      if (plan === undefined || 'reason' in plan) return plan;
      const wrong = make();
      const connections = plan.connections.map((one) => ({ ...one, operate: wrong(one) }));
      return { ...plan, connections };
    };
  });
}

/** Every reply to a read looks like the first one. */
const comparesNothing = inConnections(() => {
  let first: ClientResult | undefined;
  const sameAsFirst = (result: ClientResult): ClientResult =>
    result.direct?.declined === undefined
      ? { ...(first ??= result), coordinator: result.coordinator }
      : result;
  return (right) => (request, remainingMs, done) => {
    if (request.kind !== 'get' && request.kind !== 'exists')
      right.operate(request, remainingMs, done);
    else
      right.operate({ ...request, kind: 'get' }, remainingMs, (result) => {
        done(result instanceof KvError ? result : sameAsFirst(result));
      });
  };
});

const asksForNoHint = inConnections(() => (right) => (request, remainingMs, done) => {
  if (request.direct?.role === 'hint') done(new KvError('KV_INTERNAL', 'not sent'));
  else right.operate(request, remainingMs, done);
});

/** A replica reads a serial key by what it has committed. Only a direct read inspects without keys or a range. */
const ignoresOpenProposal = inMethod(Acceptor.prototype, 'handle', (right) => {
  return function (this: Acceptor, ...[register, request, done]) {
    const isDirect = request.kind === 'inspect' && request.keys.length === 0 && !request.range;
    right.call(this, register, request, (reply) => {
      const isState = !(reply instanceof KvError) && reply.kind === 'state';
      done(isDirect && isState ? { ...reply, open: undefined } : reply);
    });
  };
});

/** The nodes pause in turn, for longer than a part may take. */
const PAUSES = Array.from({ length: 6 }, (_, i): ScheduledFault => ({
  atMs: 20_000 + i * 6_000,
  fault: { kind: 'pause', machine: `n${1 + (i % 3)}`, forMs: 2_500 },
}));

afterEach(() => {
  vi.restoreAllMocks();
});

describe('the simulator detects a direct quorum', () => {
  it('that counts replicas of a stale ring', async () => {
    await expectCaught({
      plant: both(keepsFirstRing, servesAnyRing),
      rule: 'acknowledged-write-lost',
      seeds: 5,
      nodes: 4,
      minutes: 2,
      faults: 'none',
      ringChanges: true,
    });
  });

  it('that returns although the replies differ', async () => {
    keepNoHints();
    const options = { seeds: [2, 3, 4, 5, 6], nodes: 3, clients: 12, minutes: 1 };
    const rule = 'acknowledged-write-lost';
    await expectCaught({ plant: comparesNothing, rule, faults: 'none', ...options });
  });

  it('that reads a serial key without its open proposal', async () => {
    const options = { seeds: 5, nodes: 3, clients: 12, minutes: 1, faults: 'none' } as const;
    const rule = 'not-linearizable';
    await expectCaught({ plant: ignoresOpenProposal, rule, mode: 'serial', ...options });
  });

  it('that leaves a missed replica without a hint', async () => {
    const options = { seeds: 5, nodes: 3, clients: 12, minutes: 1, faults: PAUSES };
    await expectCaught({ plant: asksForNoHint, rule: 'missed-without-hint', ...options });
  });
});
