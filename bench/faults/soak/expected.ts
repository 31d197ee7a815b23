/** The nodes read the same wall clock as the benchmark, so this only covers its adjustments. */
const CLOCK_MARGIN_MS = 1_000;

/** The wall times between which a call ran. */
export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Write extends Span {
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly ttlMs: number | undefined;
}

/** What a key may hold. Its calls never overlap, so the last acknowledged write decides. */
export interface Expected {
  last: Write | undefined;
  /** Writes with an unknown outcome, which may take effect at any later time. */
  readonly doubtful: Write[];
}

/** Whether a read may return these values. More than one are siblings. */
export function isRight(key: Expected, values: readonly Uint8Array[], read: Span): boolean {
  const writes = [...(key.last === undefined ? [] : [key.last]), ...key.doubtful];
  const mayBeGone = ({ value, startMs, ttlMs = Infinity }: Write): boolean =>
    value === undefined || read.endMs >= startMs + ttlMs - CLOCK_MARGIN_MS;
  const mayLive = ({ endMs, ttlMs = Infinity }: Write): boolean =>
    read.startMs <= endMs + ttlMs + CLOCK_MARGIN_MS;
  if (values.length === 0) return key.last === undefined || writes.some(mayBeGone);
  const isWritten = (found: Uint8Array): boolean =>
    writes.some((one) => one.value && mayLive(one) && Buffer.compare(one.value, found) === 0);
  return values.length <= writes.length && values.every(isWritten);
}
