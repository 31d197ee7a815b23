/** Once the queueing delay reaches `fromMs`, a message waits. A longer wait adds latency for little gain. */
const LINGER = { fromMs: 0.4, forMs: 1 };
/** One long pause must not cause waiting long after it. */
const SAMPLE_MS_MAX = 4;
/** Waiting is pointless unless operations for this node overlapped this recently. */
const OVERLAP_MS = 200;
/** An idle time must not prevent waiting long after it. */
const GAP_MS_MAX = 32;
/** Weight of a new sample in the average, and in the minimum, which must follow a slower route. */
const AVERAGE_SHARE = 1 / 32;
const MINIMUM_SHARE = 1 / 4096;

/**
 * Decides how long a message to one node waits for more operations.
 *
 * A message costs more CPU time than an operation in it, so a busy node answers sooner if it gets
 * fewer messages. The signal is the round trip without the node's own time for the operation, above
 * its minimum. Distance and slow disks do not raise it, and an idle node causes no waiting.
 * Nor does a message wait unless another operation is likely to come in that time.
 */
export class Linger {
  #minMs = Infinity;
  #queueingMs = 0;
  #overlappedMs = -Infinity;
  #startedMs = -Infinity;
  /** The average time between two operations. */
  #gapMs = LINGER.forMs;

  /** Records an operation, and whether another was pending on the same node. */
  started(nowMs: number, overlaps: boolean): void {
    this.#gapMs += (Math.min(nowMs - this.#startedMs, GAP_MS_MAX) - this.#gapMs) * AVERAGE_SHARE;
    this.#startedMs = nowMs;
    if (overlaps) this.#overlappedMs = nowMs;
  }

  recordReply(transitMs: number): void {
    this.#minMs = Math.min(this.#minMs, transitMs);
    const queueingMs = transitMs - this.#minMs;
    this.#minMs += queueingMs * MINIMUM_SHARE;
    this.#queueingMs += (Math.min(queueingMs, SAMPLE_MS_MAX) - this.#queueingMs) * AVERAGE_SHARE;
  }

  delayMs(nowMs: number): number {
    if (nowMs - this.#overlappedMs > OVERLAP_MS || this.#queueingMs < LINGER.fromMs) return 0;
    return this.#gapMs < LINGER.forMs ? LINGER.forMs : 0;
  }
}
