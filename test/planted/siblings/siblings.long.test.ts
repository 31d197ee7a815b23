import { describe, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { decodeSiblingWrite, recordOfSet, setOf } from '../../../src/core/siblings/set-codec.js';
import { applyWrite, EMPTY_SET } from '../../../src/core/siblings/sibling-set.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { ReplicaRouter } from '../../../src/node/routing/replica-router.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import {
  DotAssignment,
  SetMerge,
  SIBLING_LIMITS,
} from '../../../src/store/siblings/set-changes.js';
import { Store } from '../../../src/store/store.js';
import { both, CUT_OFF, expectCaught, inMethod } from '../../support/sim/find-violation.js';

const HUNT = { mode: 'siblings', seeds: [1], nodes: 3, minutes: 0.4, faults: CUT_OFF } as const;
const ROT = Array.from({ length: 30 }, (_, i): ScheduledFault => ({
  atMs: 4_000 + i * 600,
  fault: { kind: 'rot', node: 'n1' },
}));

describe('the simulator catches lost or resurrected siblings when', () => {
  it('a node that does not hold the set assigns the dot', async () => {
    const plant = inMethod(
      ReplicaRouter.prototype,
      'send',
      (right) =>
        function (this: ReplicaRouter, ...[nodeId, envelope, done]) {
          const { request, remainingMs } = envelope;
          const write = request.kind === 'assign' ? decodeSiblingWrite(request.write) : undefined;
          if (write === undefined) {
            right.call(this, nodeId, envelope, done);
            return;
          }
          const { epoch, namespace, key } = request;
          const stamp = { ms: 0, logical: 0 };
          const clock = { kind: 'read', mode: 'digest', epoch, namespace, key, stamp } as const;
          right.call(this, nodeId, { request: clock, remainingMs }, (reply) => {
            if (reply.kind !== 'digest') {
              done(reply);
              return;
            }
            const set = applyWrite(EMPTY_SET, write, { writerHi: 0, writerLo: 1, ...reply.stamp });
            const dataKey = encodeDataKey({ namespace, token: tokenOf(key), key });
            done({ kind: 'value', record: recordOfSet(dataKey, set).encoded, stamp });
          });
        },
    );
    await expectCaught({ ...HUNT, plant, rule: 'acknowledged-write-lost' });
  });

  it('an unreadable set counts as empty', async () => {
    const plant = both(
      inMethod(
        Store.prototype,
        'readHead',
        (right) =>
          function (this: Store, query, done) {
            right.call(this, query, (head) => {
              done(head.kind === 'corrupt' ? { kind: 'missing' } : head);
            });
          },
      ),
      inMethod(
        DotAssignment.prototype,
        'decide',
        (right) =>
          function (this: DotAssignment, state) {
            const held = state.held === 'corrupt' ? undefined : state.held;
            return right.call(this, { ...state, held, wasCorrupt: false });
          },
      ),
    );
    // A cached head would hide the corrupt record from the planted bug.
    await expectCaught({
      ...HUNT,
      seeds: 8,
      cacheBytes: 0,
      faults: ROT,
      plant,
      rule: 'acknowledged-write-lost',
    });
  });

  it('merges are capped', async () => {
    const plant = inMethod(
      SetMerge.prototype,
      'decide',
      (right) =>
        function (this: SetMerge, state) {
          const result = right.call(this, state);
          const isOver = 'encoded' in result && setOf(result).values.length > SIBLING_LIMITS.values;
          return isOver ? { kind: 'written' } : result;
        },
    );
    const sides = [['n1'], ['n2', 'n3']];
    const fault = { kind: 'partition', sides, direction: 'both', forMs: 34_000 } as const;
    await expectCaught({
      ...HUNT,
      clients: 30,
      minutes: 0.6,
      faults: [{ atMs: 2_000, fault }],
      plant,
      rule: 'not-converged',
    });
  });

  it('a delete keeps the values that it saw', async () => {
    const plant = inMethod(
      DotAssignment.prototype,
      'decide',
      (right) =>
        function (this: DotAssignment, state) {
          const result = right.call(this, state);
          if ('kind' in result || typeof state.held !== 'object' || !result.tombstone)
            return result;
          const record = recordOfSet(state.dataKey, {
            ...setOf(result),
            values: setOf(state.held).values,
          });
          Object.defineProperty(this, 'result', { value: record });
          return record;
        },
    );
    await expectCaught({ ...HUNT, seeds: 8, plant, rule: 'read-went-back' });
  });
});
