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
