import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { TraceView } from '../../../../src/core/views/trace-views.js';
import { decodeError, encodeError } from '../../../../src/rpc/wire/error-message.js';

it('keeps the end of a long trace, so that the error fits a trailer', () => {
  const step = { node: 'n1', what: 'prepare', tookMs: 1, note: 'rejected for a higher ballot' };
  const trace: TraceView = {
    operation: 'put',
    coordinator: 'n1',
    coordinatorIsReplica: true,
    level: 'serial',
    needed: 2,
    replicas: 3,
    tookMs: 500,
    outcome: 'not_applied',
    readRepair: 'none',
    steps: Array.from({ length: 500 }, (_, startMs) => ({ startMs, ...step })),
  };
  const encoded = encodeError(new KvError('KV_CONDITION_FAILED', 'it exists', { trace }));

  expect(encoded.length).toBeLessThan(4096);
  expect(decodeError(encoded).trace).toEqual({ ...trace, steps: trace.steps.slice(-32) });
});
