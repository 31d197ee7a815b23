import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { ErrorBudget } from '../../../../src/node/routing/error-budget.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';

/** Returns the good, brief and bad attempts. */
function counted(error: KvError | undefined, startsMs: readonly number[], tookMs = 1): number[] {
  const metrics = new MetricsRecorder();
  const budget = new ErrorBudget(metrics);
  for (const startMs of startsMs) budget.count(error, startMs, startMs + tookMs);
  return Object.values(metrics.series('kv_availability_attempts_total'));
}

function downFor(downMs: number): KvError {
  return new KvError('KV_UNAVAILABLE', '', { replicas: [{ node: 'n2', state: 'down', downMs }] });
}

describe('the error budget', () => {
  it('counts successes, and has all its series from the start', () => {
    expect(counted(undefined, [0])).toEqual([1, 0, 0]);
  });

  it.each([
    'KV_USAGE',
    'KV_CONDITION_FAILED',
    'KV_SUPERSEDED',
    'KV_NOT_READY',
    'KV_RATE_LIMITED',
  ] as const)('ignores %s', (code) =>
    expect(counted(new KvError(code, ''), [0])).toEqual([0, 0, 0]),
  );

  it('is not spent by a second without a quorum at each of many restarts', () => {
    const starts = Array.from({ length: 100 }, (_, i) =>
      [0, 500, 1_000].map((ms) => i * 5_000 + ms),
    );
    expect(counted(downFor(1_000), starts.flat())).toEqual([0, 300, 0]);
  });

  it('is spent once failures last nearly as long as a call', () => {
    const starts = Array.from({ length: 10 }, (_, i) => i * 1_000);
    expect(counted(downFor(1_000), starts)).toEqual([0, 4, 6]);
  });

  it('is spent by rare failures that a retry is unlikely to hide', () => {
    expect(counted(downFor(300_000), [0])).toEqual([0, 0, 1]);
    expect(counted(new KvError('KV_DISK_FULL', ''), [0])).toEqual([0, 0, 1]);
    expect(counted(new KvError('KV_READ_TIMEOUT', ''), [0], 2_000)).toEqual([0, 0, 1]);
  });
});
