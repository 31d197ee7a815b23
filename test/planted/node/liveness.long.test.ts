import { describe, it, vi } from 'vitest';
import type * as OperationModule from '../../../src/client/operations/operation.js';
import { KvError } from '../../../src/core/errors.js';
import { ByteBudget } from '../../../src/node/admission/byte-budget.js';
import type * as PhiAccrualModule from '../../../src/node/membership/phi-accrual.js';
import type * as SuspicionModule from '../../../src/node/membership/suspicion.js';
import { LogService } from '../../../src/node/metadata/metadata-service.js';
import type { Fault, ScheduledFault } from '../../../src/sim/faults/fault.js';
import { Store } from '../../../src/store/store.js';
import { expectCaught, inMethod, named, BUSY_SEEDS } from '../../support/sim/find-violation.js';

type Mistake = 'silence is death' | 'a failure is not told';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/membership/suspicion.js', async (importOriginal) => {
  const original = await importOriginal<typeof SuspicionModule>();
  const evaluate: typeof original.evaluate = (suspicion, evidence, nowMs) =>
    planted.mistake === 'silence is death' && evidence.kind === 'silence'
      ? original.evaluate(suspicion, { kind: 'left', how: 'stops' }, nowMs)
      : original.evaluate(suspicion, evidence, nowMs);
  return { ...original, evaluate };
});

vi.mock('../../../src/node/membership/phi-accrual.js', async (importOriginal) => {
  const original = await importOriginal<typeof PhiAccrualModule>();
  const forgotten = (): number => (planted.mistake === 'silence is death' ? 2.3026 : 1);
  const phiOf: typeof original.phiOf = (window, ageMs) =>
    original.phiOf(window, ageMs) * forgotten();
  const minSilenceMs: typeof original.minSilenceMs = (phi) =>
    original.minSilenceMs(phi) / forgotten();
  return { ...original, phiOf, minSilenceMs };
});

vi.mock('../../../src/client/operations/operation.js', async (importOriginal) => {
  const original = await importOriginal<typeof OperationModule>();
  const runOperation: typeof original.runOperation = (context, call, done) => {
    original.runOperation(context, call, (result) => {
      const lost = result instanceof KvError && result.code === 'KV_UNAVAILABLE';
      if (planted.mistake !== 'a failure is not told' || !lost) done(result);
    });
  };
  return { ...original, runOperation };
});

/** A network bad enough to lose heartbeats, but not to justify marking a node down. */
const DEGRADATION: Fault = {
  kind: 'network',
  loss: 0.05,
  duplicates: 0,
  latencyFactor: 5,
  bytesPerMs: undefined,
  forMs: 50_000,
};

const TWO_OF_THREE: readonly ScheduledFault[] = [
  { atMs: 3_000, fault: { kind: 'crash', node: 'n1', forMs: 5_000, underWay: 'lost' } },
  { atMs: 3_000, fault: { kind: 'crash', node: 'n2', forMs: 10_000, underWay: 'lost' } },
];

describe('the simulator detects a liveness bug or a leak when', () => {
  it('phi uses the wrong logarithm and a suspect is marked down without a probe', async () => {
    await expectCaught({
      plant: named(planted, 'silence is death'),
      rule: 'false-death',
      seeds: 5,
      minutes: 1,
      faults: [{ atMs: 3_000, fault: DEGRADATION }],
    });
  });

  it('a byte budget is never released', async () => {
    await expectCaught({
      plant: inMethod(ByteBudget.prototype, 'release', () => () => undefined),
      rule: 'queue-over-bound',
      seeds: 1,
      nodes: 3,
      minutes: 0.2,
      faults: 'none',
    });
  });

  it('a replica does not reply to a superseded write', async () => {
    await expectCaught({
      plant: inMethod(
        Store.prototype,
        'apply',
        (apply) =>
          function (this: Store, mutation, done) {
            apply.call(this, mutation, (outcome) => {
              if (outcome.kind !== 'superseded') done(outcome);
            });
          },
      ),
      rule: 'queue-over-bound',
      seeds: 5,
      nodes: 3,
      minutes: 0.4,
      faults: [{ atMs: 3_000, fault: { kind: 'clock-jump', machine: 'c1', byMs: 400 } }],
    });
  });

  it('a client never reports that an operation failed as unavailable', async () => {
    await expectCaught({
      plant: named(planted, 'a failure is not told'),
      rule: 'waits-for-ever',
      seeds: 5,
      nodes: 3,
      minutes: 0.4,
      faults: TWO_OF_THREE,
    });
  });

  it('a metadata change without a voter majority never gets a response', async () => {
    await expectCaught({
      plant: inMethod(
        LogService.prototype,
        'change',
        (change) =>
          function (this: LogService, decide, remainingMs) {
            return new Promise((resolve) => {
              change.call(this, decide, remainingMs).then(resolve, () => undefined);
            });
          },
      ),
      rule: 'waits-for-ever',
      seeds: BUSY_SEEDS,
      nodes: 3,
      minutes: 0.4,
      faults: TWO_OF_THREE,
    });
  });
});
