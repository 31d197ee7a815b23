import type { Semaphore } from '../stdx/semaphore.js';
import type { Clock } from './clock.js';

/** Waits for `work`, or resolves to undefined after `ms`. The work itself continues. */
export function within<T>(clock: Clock, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(Math.max(0, ms), () => resolve(undefined));
    work.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** Like `within`, but rejects with the error of `late`. */
export async function withinOrFail<T>(
  clock: Clock,
  { ms, late }: { readonly ms: number; readonly late: () => Error },
  work: Promise<T>,
): Promise<T> {
  const ended = await within(
    clock,
    ms,
    work.then((value) => ({ value })),
  );
  if (ended === undefined) throw late();
  return ended.value;
}

/** Waits for a permit, and leaves the queue with the error of `late` after `ms`, which may be infinite. */
export async function acquireWithin(
  clock: Clock,
  { ms, late }: { readonly ms: number; readonly late: () => Error },
  semaphore: Semaphore,
): Promise<void> {
  const gaveUp = new AbortController();
  const timer = ms < Infinity ? clock.after(ms, () => gaveUp.abort(late())) : undefined;
  await semaphore.acquire(gaveUp.signal).finally(() => timer?.cancel());
}
