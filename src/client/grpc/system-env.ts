import type { Clock } from '../../env/clock.js';
import type { Random } from '../../env/random.js';

/** The clock and randomness (for reconnect jitter) of a client that runs outside a node. */
export interface SystemEnv {
  readonly clock: Clock;
  readonly random: Random;
}

/** Returns the real clock and the operating system's randomness. */
export function systemEnv(): SystemEnv {
  return { clock: systemClock, random: systemRandom };
}

const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after: (delayMs, run) => {
    const timer = setTimeout(run, delayMs);
    return {
      cancel: () => {
        clearTimeout(timer);
      },
    };
  },
};

const systemRandom: Random = {
  nextU32: () => crypto.getRandomValues(new Uint32Array(1))[0]!,
  // Used only for jitter and load spreading, so it need not be cryptographically secure.
  nextFloat: () => Math.random(),
  bytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
};
