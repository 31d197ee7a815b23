/** One write or read of one key as its client saw it; times are virtual. */
export interface HistoryEvent {
  readonly kind: 'write' | 'read';
  readonly key: string;
  /** The value written (unique in the history) or read. Undefined if a read found nothing. */
  readonly value: string | undefined;
  readonly startMs: number;
  /** Infinite for a write that may still apply. */
  readonly endMs: number;
  readonly acknowledged: boolean;
}

/**
 * Finds reads that returned an overwritten value, each of which shows a lost write. A value is
 * overwritten if an acknowledged write ran entirely between the write of that value and the read.
 */
export function lostWrites(history: readonly HistoryEvent[]): readonly string[] {
  const writes = history.filter((event) => event.kind === 'write');
  return history
    .filter((event) => event.kind === 'read' && event.acknowledged)
    .flatMap((read) => {
      const found = writes.find((write) => write.key === read.key && write.value === read.value);
      const foundEndMs =
        found?.endMs ?? (read.value === undefined ? Number.NEGATIVE_INFINITY : NaN);
      const lost = writes.find(
        (write) =>
          write.acknowledged &&
          write.key === read.key &&
          write.startMs > foundEndMs &&
          write.endMs < read.startMs,
      );
      return lost === undefined
        ? []
        : [`${read.key} was ${String(read.value)} at ${read.startMs}, after ${String(lost.value)}`];
    });
}
