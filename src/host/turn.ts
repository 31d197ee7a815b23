import { setImmediate as nextImmediate } from 'node:timers/promises';

/** Resolves in the next event-loop turn, after all microtasks and ready I/O. */
export function nextTurn(): Promise<void> {
  return nextImmediate();
}

/**
 * Callbacks per event-loop turn. Batching amortises the I/O poll, which is most of a turn's cost.
 */
const CALLS_PER_TURN = 128;

/**
 * Calls `run` until it returns false, draining all microtasks between calls. Rejects if `run`
 * throws.
 */
export function eachTurn(run: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let ended = false;
    const call = (): void => {
      if (ended) return;
      try {
        if (run()) return;
        ended = true;
        resolve();
      } catch (error) {
        ended = true;
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    };
    // Node.js drains microtasks between the immediates of a single turn.
    const turn = (): void => {
      call();
      if (ended) return;
      for (let i = 1; i < CALLS_PER_TURN; i++) setImmediate(call);
      setImmediate(turn);
    };
    setImmediate(turn);
  });
}
