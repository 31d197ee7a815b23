import { afterEach, describe, it, vi } from 'vitest';
import type * as SuspicionModule from '../../../src/node/membership/suspicion.js';
import { LogPuller } from '../../../src/node/metadata/log-puller.js';
import { RepairCycle } from '../../../src/node/repair/repair-cycle.js';
import { Store } from '../../../src/store/store.js';
import { both, expectCaught, inMethod, named } from '../../support/sim/find-violation.js';
import { keepNoHints } from '../keep-no-hints.js';

type Mistake = 'down is for ever';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/membership/suspicion.js', async (importOriginal) => {
  const original = await importOriginal<typeof SuspicionModule>();
  const evaluate: typeof original.evaluate = (suspicion, evidence, nowMs) =>
    planted.mistake === 'down is for ever' && suspicion.kind === 'down'
      ? { next: suspicion, event: undefined }
      : original.evaluate(suspicion, evidence, nowMs);
  return { ...original, evaluate };
});

afterEach(() => {
  vi.restoreAllMocks();
});

describe('the simulator detects a failure to converge when', () => {
  it('a node does not pull the metadata log entries it missed', async () => {
    const sides = [['n3'], ['n1', 'n2']];
    await expectCaught({
      plant: inMethod(LogPuller.prototype, 'observe', () => () => undefined),
      rule: 'not-converged',
      seeds: 10,
      nodes: 3,
      minutes: 0.4,
      faults: [
        { atMs: 3_000, fault: { kind: 'partition', sides, direction: 'both', forMs: 20_000 } },
        { atMs: 12_000, fault: { kind: 'restart', node: 'n2', forMs: 1_000 } },
      ],
    });
  });

  it('replicas confirm repairs that they do not store', async () => {
    keepNoHints();
    await expectCaught({
      plant: both(
        inMethod(
          Store.prototype,
          'apply',
          (apply) =>
            function (this: Store, mutation, done) {
              const isRepair = mutation.repair || mutation.priority === 'background';
              if (isRepair) done({ kind: 'written' });
              else apply.call(this, mutation, done);
            },
        ),
        inMethod(
          Store.prototype,
          'applyRun',
          () => async (records) => records.map(() => ({ kind: 'written' })),
        ),
      ),
      rule: 'not-converged',
      seeds: 10,
      nodes: 3,
      minutes: 0.4,
      faults: [
        { atMs: 5_000, fault: { kind: 'crash', node: 'n1', forMs: 10_000, underWay: 'lost' } },
      ],
    });
  });

  it('background repair never runs and there are no hints', async () => {
    keepNoHints();
    await expectCaught({
      plant: inMethod(RepairCycle.prototype, 'start', () => () => undefined),
      rule: 'not-converged',
      seeds: 3,
      nodes: 3,
      minutes: 0.4,
      faults: [
        { atMs: 5_000, fault: { kind: 'crash', node: 'n1', forMs: 12_000, underWay: 'lost' } },
      ],
    });
  });

  it('a node that was marked down is never marked up again', async () => {
    await expectCaught({
      plant: named(planted, 'down is for ever'),
      rule: 'not-converged',
      seeds: 5,
      nodes: 3,
      minutes: 0.4,
      faults: [{ atMs: 2_000, fault: { kind: 'pause', machine: 'n1', forMs: 15_000 } }],
    });
  });
});
