import type { Clock } from '../../../src/env/clock.js';

/** Time stands still and timers run in the next turn, so only the count of steps ends a turn. */
export const STILL_CLOCK: Clock = {
  wallMs: () => 0,
  monotonicMs: () => 0,
  after: (_, run) => {
    const immediate = setImmediate(run);
    return { cancel: () => clearImmediate(immediate) };
  },
};
