import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeProcessFacts } from '../../../../src/server/process/process-facts.js';

function stage() {
  const histograms: RecordableHistogram[] = [];
  const facts = new NodeProcessFacts('1.2.3', () => {
    const histogram = createHistogram();
    histograms.push(histogram);
    return Object.assign(histogram, { disable: () => true });
  });
  const sampleAfter = (ms: number): void => {
    for (const histogram of histograms) histogram.record(ms * 1e6);
  };
  return { facts, sampleAfter };
}

it('the real event loop is sampled', async () => {
  const facts = new NodeProcessFacts('1.2.3');
  onTestFinished(() => facts.close());
  await vi.waitFor(() => expect(facts.eventLoopDelayP99Ms()).toBeGreaterThan(0));
});

it('the delay of the event loop excludes the sampling interval', () => {
  const { facts, sampleAfter } = stage();
  sampleAfter(11);
  expect(facts.eventLoopDelayP99Ms()).toBeCloseTo(1, 1);
});

it('the recent delay covers the time since the previous query', () => {
  const { facts, sampleAfter } = stage();
  sampleAfter(210);
  expect(facts.recentLoopDelayMs()).toBeCloseTo(200, 0);
  sampleAfter(11);
  expect(facts.recentLoopDelayMs()).toBeCloseTo(1, 1);
  expect(facts.eventLoopDelayP99Ms()).toBeCloseTo(200, 0);
});
