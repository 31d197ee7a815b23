import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { NodeProcessFacts } from '../../../../src/server/process/process-facts.js';

let facts: NodeProcessFacts;

beforeEach(() => {
  facts = new NodeProcessFacts('1.2.3');
});

afterEach(() => {
  facts.close();
});

it('the delay of an idle event loop is less than the sampling interval', async () => {
  await vi.waitFor(() => {
    const delayMs = facts.eventLoopDelayP99Ms();
    expect(delayMs).toBeGreaterThan(0);
    expect(delayMs).toBeLessThan(10);
  });
});

it('the recent delay covers the time since the previous query', async () => {
  const someSamples = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 60));
  await someSamples();
  const untilMs = performance.now() + 200;
  while (performance.now() < untilMs);
  await someSamples();
  expect(facts.recentLoopDelayMs()).toBeGreaterThan(100);
  await someSamples();
  expect(facts.recentLoopDelayMs()).toBeLessThan(100);
});
