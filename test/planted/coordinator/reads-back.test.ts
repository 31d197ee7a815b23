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

const NODES = ['n1', 'n2', 'n3'];

/**
 * Slows the disks and cuts power to the nodes in turn, so that failed writes reach only some
 * replicas. Each node has time to restart before the next cut.
 */
const CRASHES: readonly ScheduledFault[] = [
  ...NODES.map((node): ScheduledFault => ({
    atMs: 2_000,
    fault: { kind: 'disk-slow', node, stepMs: 120, forMs: 66_000 },
  })),
  ...[...NODES, ...NODES, ...NODES].map((node, i): ScheduledFault => ({
    atMs: 4_000 + i * 7_000,
    fault: { kind: 'crash', node, forMs: 1_500, underWay: 'lost' },
  })),
];

afterEach(() => {
  vi.restoreAllMocks();
});

describe('the simulator detects non-monotonic quorum reads when', { timeout: 120_000 }, () => {
  it('a read returns the newest version without writing it back to stale replicas', async () => {
    keepNoHints();
    await expectCaught({
      plant: named(planted, 'nothing is repaired'),
      rule: 'read-went-back',
      seeds: 12,
      nodes: 3,
      minutes: 1.2,
      faults: CRASHES,
    });
  });
});
