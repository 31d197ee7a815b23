import { expect, it } from 'vitest';
import type { CleanupWork } from '../../../../src/node/cleanup/cleanup-progress.js';
import { CleanupJobs } from '../../../../src/node/views/cleanup-jobs.js';
import { defined } from '../../../support/defined.js';

const RECORDS = 1_000_000;

/** Returns a function that gives the seconds left, once a share of half a node's records is removed. */
function removal(recordBytes: number, isYielding: boolean) {
  const bytes = RECORDS * recordBytes;
  let now = { seconds: 0, share: 0 };
  const work = (): CleanupWork => ({
    kind: 'unowned',
    namespace: 0,
    name: undefined,
    startedAtMs: 0,
    stage: 'removing',
    removedRecords: 1 + now.share * RECORDS,
    leftRecords: (1 - now.share) * RECORDS,
    freedBytes: 0,
    leftBytes: bytes,
    garbageBytes: now.share * bytes,
  });
  const jobs = new CleanupJobs({
    name: 'n1',
    clock: { monotonicMs: () => 1000 * now.seconds },
    metadata: { current: () => undefined },
    tasks: { repeat: () => undefined },
    background: { isYielding },
    progress: { work: () => [work()] },
    liveBytesBeside: () => (2 - now.share) * bytes,
  });
  jobs.view();
  return (seconds: number, share: number): number => {
    now = { seconds, share };
    return defined(jobs.view().rows[0]?.leftMs) / 1000;
  };
}

// The seconds of both steps are from runs of `npm run bench -- life`.
it.each([
  { bytes: 600, hasClients: false, removing: 16, collecting: 44 },
  { bytes: 600, hasClients: true, removing: 90, collecting: 100 },
  { bytes: 10_000, hasClients: false, removing: 2.1, collecting: 16 },
  { bytes: 10_000, hasClients: true, removing: 8.6, collecting: 40 },
])('foresees the time of collecting while it removes: %o', (run) => {
  const left = removal(run.bytes, run.hasClients)(run.removing / 2, 0.5);
  expect(Math.abs(left / (run.removing / 2 + run.collecting) - 1)).toBeLessThan(0.15);
});

it('does not raise the time left while the index is compacted', () => {
  const leftAt = removal(600, false);
  const before = leftAt(99, 0.99);
  expect(leftAt(150, 1)).toBeLessThanOrEqual(before);
});
