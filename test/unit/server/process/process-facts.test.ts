import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../../src/host/system-clock.js';
import { createMeasures } from '../../../../src/measures/thread-sampler.js';
import { NodeProcessFacts } from '../../../../src/server/process/process-facts.js';

it('the real event loop is sampled', async () => {
  const { sampler } = createMeasures(new SystemClock());
  const facts = new NodeProcessFacts('1.2.3', sampler);
  onTestFinished(sampler.hold());
  await vi.waitFor(() => expect(facts.eventLoopDelayP99Ms()).toBeGreaterThan(0), 5_000);
});

it.each([
  { delaysMs: [0, 1], p99Ms: 1 },
  { delaysMs: [200, 1], p99Ms: 200 },
])('the p99 of the delays $delaysMs is $p99Ms ms', ({ delaysMs, p99Ms }) => {
  const facts = new NodeProcessFacts('1.2.3', {
    onDelay: (listener) => {
      for (const delayMs of delaysMs) listener(delayMs);
    },
  });
  expect(facts.eventLoopDelayP99Ms() / p99Ms).toBeCloseTo(1, 2);
});
