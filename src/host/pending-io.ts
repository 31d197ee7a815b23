const LATE_MS = 1_000;

/** Counts the disk operations that began between two calls of `earlierIo`. */
class Period {
  readonly ended = Promise.withResolvers<void>();
  /** The period itself counts as one, until the next begins. */
  pending = 1;

  end(): void {
    if (--this.pending === 0) this.ended.resolve();
  }
}

/** The thread pool belongs to the process, so this state does too. */
let current = new Period();
let earlier: Promise<void> = Promise.resolve();
let lateWaits = 0;
let compactions = 0;

/** Counts an operation on the data directory until `end`. It reads no clock and allocates nothing. */
export function beginIo(): Pick<Period, 'end'> {
  current.pending += 1;
  return current;
}

export function trackIo<T>(work: Promise<T>): Promise<T> {
  const io = beginIo();
  return work.finally(() => io.end());
}

/** Resolves when every operation that has begun so far has ended. */
export async function earlierIo(): Promise<void> {
  const last = current;
  current = new Period();
  last.end();
  let late = 0;
  const timer = setTimeout(() => (lateWaits += late = 1), LATE_MS).unref();
  await (earlier = earlier.then(() => last.ended.promise));
  clearTimeout(timer);
  lateWaits -= late;
}

/** Whether the disk may hang, so that the main thread must not wait for it. */
export function isIoLate(): boolean {
  return lateWaits > 0;
}

/** Counts a compaction of a key range, which holds a thread of the pool until it ends. */
export function trackCompaction(work: Promise<void>): Promise<void> {
  compactions += 1;
  return work.finally(() => (compactions -= 1));
}

export function isCompacting(): boolean {
  return compactions > 0;
}
