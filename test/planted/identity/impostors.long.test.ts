import { describe, it, vi } from 'vitest';
import type * as PeerAdmissionModule from '../../../src/node/identity/peer-admission.js';
import type * as PeerMemoryModule from '../../../src/node/identity/peer-memory.js';
import { StartLog } from '../../../src/node/identity/start-log.js';
import { Introduction } from '../../../src/node/wiring/introduction.js';
import { rollBackUnwitnessed } from '../../../src/sim/faults/disk-mixes.js';
import type { Fault, ScheduledFault } from '../../../src/sim/faults/fault.js';
import { SchedulePlan } from '../../../src/sim/faults/schedule-plan.js';
import { both, expectCaught, inMethod, named } from '../../support/sim/find-violation.js';

type Mistake = 'every start is plausible';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/identity/peer-memory.js', async (importOriginal) => {
  const original = await importOriginal<typeof PeerMemoryModule>();
  class PeerMemory extends original.PeerMemory {
    override observe(claim: PeerMemoryModule.StartClaim): PeerMemoryModule.StartVerdict {
      return planted.mistake === undefined ? super.observe(claim) : 'plausible';
    }
    override seen(nodeId: string): PeerMemoryModule.SeenStart | undefined {
      return planted.mistake === undefined ? super.seen(nodeId) : undefined;
    }
  }
  return { ...original, PeerMemory };
});

vi.mock('../../../src/node/identity/peer-admission.js', async (importOriginal) => {
  const original = await importOriginal<typeof PeerAdmissionModule>();
  class PeerAdmission extends original.PeerAdmission {
    override onBootClaim(claim: PeerMemoryModule.StartClaim): void {
      if (planted.mistake === undefined) super.onBootClaim(claim);
    }
  }
  return { ...original, PeerAdmission };
});

const FAULTS: readonly Fault[] = [
  { kind: 'rollback', node: 'n2', ageMs: 10_000, forMs: 15_000 },
  { kind: 'clone', node: 'n2', forMs: 15_000 },
];

/** Another node restarts while the impostor runs, which causes metadata updates to vote on. */
const RESTARTS = [16_000, 20_000, 24_000].map((atMs): ScheduledFault => ({
  atMs,
  fault: { kind: 'restart', node: 'n3', forMs: 1_000 },
}));

describe('the simulator detects a vote from a copied disk when', () => {
  it.each(FAULTS)('peers do not check the boot record of a node: $kind', async (fault) => {
    await expectCaught({
      plant: both(
        named(planted, 'every start is plausible'),
        // A clone would learn that the original is running, and exit.
        inMethod(Introduction.prototype, 'onRefused', () => () => undefined),
      ),
      rule: 'impostor-voted',
      seeds: 5,
      nodes: 3,
      minutes: 0.5,
      faults: [{ atMs: 12_000, fault }, ...RESTARTS],
    });
  });
});

describe('the simulator detects a stale read when', () => {
  it('a node forgets that its disk image was refused', async () => {
    const plan = new SchedulePlan({
      seed: 1,
      nodes: 3,
      clients: 1,
      dcs: 1,
      endMs: 60_000,
      graceMs: Infinity,
    });
    rollBackUnwitnessed(plan, 0);
    await expectCaught({
      plant: inMethod(StartLog.prototype, 'noteRefusal', () => () => Promise.resolve()),
      rule: 'acknowledged-write-lost',
      seeds: 2,
      nodes: 3,
      minutes: 1,
      faults: plan.schedule(),
    });
  });
});
