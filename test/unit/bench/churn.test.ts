import { describe, expect, it } from 'vitest';
import { PurgeWatch } from '../../../bench/storage/churn/purge-watch.js';
import { problemsOf, type Outcome } from '../../../bench/storage/churn/verdict.js';

const HINT_WINDOW_MS = 120_000;

/** An hour in which the second node's tombstones follow the curve. */
function samplesOf(tombstones: (minute: number) => number): Outcome['samples'] {
  return Array.from({ length: 360 }, (_, at) => ({
    seconds: 10 * (at + 1),
    tombstones: [100, tombstones((at + 1) / 6)],
    diskMiB: [100, 100],
    memoryMiB: [100, 100],
  }));
}

const GOOD: Outcome = {
  samples: samplesOf((minute) => 1000 * (2 + (minute % 1))),
  ...{ puts: 1000, failedCalls: 0, slowedSamples: 0, p99Ms: 6, cpuMicros: 1, writtenBytes: 1 },
  ...{ purgedKeys: 300, medianPurgeMs: 200_000, longestPurgeMs: 300_000 },
};

describe('the verdict of the churn benchmark', () => {
  it.each<[Partial<Outcome>, string[]]>([
    [{}, []],
    [{ samples: samplesOf((minute) => minute) }, ['n2 tombstones is not level']],
    [{ purgedKeys: 0 }, ['no watched key was purged']],
    [{ longestPurgeMs: 300_001 }, ['a key outlasted its expiry by more than 300 s']],
    [{ failedCalls: 2 }, ['2 calls failed']],
    [{ slowedSamples: 2 }, ['writers were slowed in 2 samples']],
    [{ p99Ms: 6.1 }, ["the p99 is more than 1.5 times the control's"]],
  ])('names only the rule that run %# breaks', (change, problems) => {
    const control = { ...GOOD, p99Ms: 4 };
    expect(problemsOf({ ...GOOD, ...change }, control, HINT_WINDOW_MS)).toEqual(problems);
  });

  it('counts the wait of a key that is never purged', async () => {
    const watch = new PurgeWatch((key) => Promise.resolve(key === 'purged'));
    watch.add('kept', 1000);
    watch.add('purged', 2000);
    await watch.look(1500);
    await watch.look(5000);
    await watch.look(9000);
    expect(watch).toMatchObject({ delaysMs: [3000], longestMs: 8000 });
  });
});
