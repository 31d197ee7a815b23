/** Registered callbacks, by signal. */
const waiting = new WeakMap<AbortSignal, Waiting>();

interface Waiting {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

/**
 * Calls `callback` when the signal aborts, and returns a function that unsubscribes. All callbacks
 * for a signal share one listener, because Node.js reports more than ten as a leak.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const { callbacks, listener } = waiting.get(signal) ?? listenTo(signal);
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    // A composite signal cannot be garbage-collected while it has a listener.
    if (callbacks.size > 0 || waiting.get(signal)?.callbacks !== callbacks) return;
    waiting.delete(signal);
    signal.removeEventListener('abort', listener);
  };
}

/** Waits for `work`, or resolves to undefined once the signal has aborted. The work continues. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) resolve(undefined);
    work.finally(onAbort(signal, () => resolve(undefined))).then(resolve, reject);
  });
}

function listenTo(signal: AbortSignal): Waiting {
  const callbacks = new Set<() => void>();
  const listener = (): void => {
    waiting.delete(signal);
    for (const callback of callbacks) callback();
  };
  const those = { callbacks, listener };
  waiting.set(signal, those);
  signal.addEventListener('abort', listener, { once: true });
  return those;
}
