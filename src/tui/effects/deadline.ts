import { withinOrFail } from '../../env/within.js';
import { SystemClock } from '../../host/system-clock.js';
import { errorMessage } from '../../stdx/as-error.js';

/** Settles as the promise does, or rejects after `ms`, whichever is first. */
export function withDeadline<T>(promise: Promise<T>, ms: number, what: string): Promise<T> {
  return withinOrFail(new SystemClock(), { ms, late: () => new Error(what) }, promise);
}

/** Returns the first line of an error's message. */
export function messageOf(error: unknown): string {
  const text = errorMessage(error);
  return text.split('\n', 1)[0] ?? '';
}
