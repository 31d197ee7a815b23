import { AsyncLocalStorage } from 'node:async_hooks';
import { randomFillSync } from 'node:crypto';
import type { AsyncContext } from '../../env/async-context.js';
import type { Clock } from '../../env/clock.js';
import type { Random } from '../../env/random.js';
import { awakeClock } from './awake-clock.js';

/** The clock and randomness (for reconnect jitter) of a client that runs outside a node. */
export interface SystemEnv {
  readonly clock: Clock;
  readonly random: Random;
  /** @internal */
  readonly asyncContext?: (<T>() => AsyncContext<T>) | undefined;
}

/** Returns the system's clock and randomness. Timeouts exclude the time that the process stalls. */
export function systemEnv(): SystemEnv {
  return { clock: awakeClock(), random: systemRandom, asyncContext: () => new AsyncLocalStorage() };
}

const systemRandom: Random = {
  nextU32: () => randomFillSync(new Uint32Array(1))[0]!,
  // Used only for jitter and load spreading, so it need not be cryptographically secure.
  nextFloat: () => Math.random(),
  bytes: (length) => randomFillSync(new Uint8Array(length)),
};
