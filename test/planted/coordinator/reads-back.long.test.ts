import { afterEach, describe, it, vi } from 'vitest';
import type * as ReadRepairModule from '../../../src/node/coordinator/write-back-plan.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { expectCaught, named } from '../../support/sim/find-violation.js';
import { keepNoHints } from '../keep-no-hints.js';

type Mistake = 'nothing is repaired';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/coordinator/write-back-plan.js', async (importOriginal) => {
  const original = await importOriginal<typeof ReadRepairModule>();
  const planReadRepair: typeof original.planReadRepair = (disagreement) => {
    if (planted.mistake === undefined) return original.planReadRepair(disagreement);
    const { requirement, reads } = disagreement;
    const holdings = reads.map((response) => (response === undefined ? 'unknown' : 'has'));
    return original.planWriteBack(requirement, holdings);
  };
  return { ...original, planReadRepair };
});

/** A write reaches one replica long before the other two, which form a quorum without it. */
const SLOW_DISKS = ['n2', 'n3'].map((node): ScheduledFault => ({
  atMs: 1_000,
  fault: { kind: 'disk-slow', node, stepMs: 400, forMs: 58_000 },
}));

afterEach(() => {
  vi.restoreAllMocks();
});

describe('the simulator detects non-monotonic quorum reads when', () => {
  it('a read returns the newest version without writing it back to stale replicas', async () => {
    keepNoHints();
    await expectCaught({
      plant: named(planted, 'nothing is repaired'),
      rule: 'read-went-back',
      seeds: 6,
      nodes: 3,
      clients: 12,
      minutes: 1,
      faults: SLOW_DISKS,
    });
  });
});
