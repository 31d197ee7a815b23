import { expect, it } from 'vitest';
import type { LatencyFigures, LatencyView } from '../../../src/core/latency/latency-views.js';
import { directText } from '../../../src/wording/direct-text.js';

const textOf = (...all: Partial<LatencyFigures>[]): string | undefined => {
  const nodes = all.map((one) => ({ node: 'n', figures: { writes: 0, ...one } }));
  return directText({ nodes } as unknown as LatencyView);
};

it('says nothing if no client tried a direct quorum', () => {
  expect(textOf({ reads: 9, indirect: [{ reason: 'client', operations: 9 }] })).toBeUndefined();
});

it('does not count an operation as direct if it fell back on another node', () => {
  const fellBack = { reads: 0, indirect: [{ reason: 'differ', operations: 25 }] };
  expect(textOf({ reads: 100, directOperations: 100 }, fellBack)).toMatch(
    /^75% .* direct; .* the replicas differ \(25%\)$/,
  );
});

it('does not take unexplained operations for direct ones', () => {
  const limited = { reads: 10, indirect: [{ reason: 'limit', operations: 10 }] };
  expect(textOf({ reads: 100 }, limited)).toMatch(/^0% .* rate limit/);
});
