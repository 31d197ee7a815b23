import { describe, expect, it } from 'vitest';
import { StallDetector } from '../../../src/client/operations/stall-detector.js';
import { RetryBudget } from '../../../src/core/retry/retry-budget.js';
import { HedgeDelay } from '../../../src/node/routing/reply-times.js';
import {
  expectHedgesWithinBudget,
  expectQuickThroughRouters,
  expectRecoveryAfterOverload,
} from '../../support/client/slow-nodes.js';
import { both, inMethod } from '../../support/sim/find-violation.js';

const hasNoBudget = inMethod(RetryBudget.prototype, 'take', () => () => true);

/** Enough for healthy disks. After an overload every read is late, so the hedges sustain it. */
const hasFixedDelay = (): (() => void) => {
  const right = Object.getOwnPropertyDescriptors(HedgeDelay.prototype).ms;
  Object.defineProperty(HedgeDelay.prototype, 'ms', { get: () => 30 });
  return () => Object.defineProperty(HedgeDelay.prototype, 'ms', right);
};

const ignoresStalls = inMethod(
  StallDetector.prototype,
  'watch',
  (watch) =>
    function (this: StallDetector, connection, request) {
      return watch.call(this, connection, request, { onStall: () => false });
    },
);

describe('the checks of slow nodes detect', () => {
  it.each([
    ['hedges without a budget', hasNoBudget, expectHedgesWithinBudget, /less than or equal/],
    [
      'hedges that keep an overload going',
      both(hasFixedDelay, hasNoBudget),
      expectRecoveryAfterOverload,
      /deeply equal/,
    ],
    [
      'a router that never hedges',
      ignoresStalls,
      () => expectQuickThroughRouters('n3', false),
      /less than 10/,
    ],
    [
      'a client that waits for a paused router',
      ignoresStalls,
      () => expectQuickThroughRouters('r1'),
      /less than 10/,
    ],
  ])('%s', async (_, ...[plant, check, failure]) => {
    const takeOut = plant();
    await expect(check().finally(takeOut)).rejects.toThrow(failure);
  });
});
