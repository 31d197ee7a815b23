import { LIMITS } from '../../core/limits.js';
import { memoize } from '../../stdx/memoize.js';
import type { Attempt } from '../operations/stall-detector.js';
import type { ClientConnection } from '../transport.js';

const historyOf = memoize((_: ClientConnection) => ({
  /** The size of all values that the replica has returned. */
  bytes: 0,
  /** When the newest of those reads was sent. */
  newestMs: -Infinity,
  /** When its first late reply came, or Infinity if a reply in time has followed. */
  delayEndedMs: Infinity,
}));

/**
 * A direct read of a replica in the client's rack. Passing over that replica costs money, so this
 * tells a slow one from one that is busy with the client's own values, or was delayed once.
 */
export class RackRead {
  readonly #attempt: Attempt;
  readonly #history: ReturnType<typeof historyOf>;
  readonly #bytesBefore: number;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
    this.#history = historyOf(attempt.connection);
    this.#bytesBefore = this.#history.bytes;
  }

  /** How much longer to wait before asking again. A read that later ones have overtaken is stuck, not queued. */
  graceMs(nowMs: number): number {
    const { sentMs, replyTime } = this.#attempt;
    if (this.#history.newestMs > sentMs + replyTime.slowMs / 2) return 0;
    return Math.min(replyTime.slowMs, this.#dueMs() - nowMs);
  }

  /**
   * Records the reply. Returns true if the replica is slow: it is late again, with a read that was
   * sent after its first late reply. Reads that were in flight together count as one delay.
   */
  recordReply(bytes: number, nowMs: number): boolean {
    const history = this.#history;
    const { sentMs } = this.#attempt;
    history.bytes += bytes;
    history.newestMs = Math.max(history.newestMs, sentMs);
    history.delayEndedMs = nowMs > this.#dueMs() ? Math.min(history.delayEndedMs, nowMs) : Infinity;
    return sentMs >= history.delayEndedMs;
  }

  /** The usual limit, plus the transfer of the values that the replica has returned meanwhile. */
  #dueMs(): number {
    const { sentMs, replyTime } = this.#attempt;
    const transferMs = (this.#history.bytes - this.#bytesBefore) / LIMITS.lateReplicaBytesPerMs;
    return sentMs + replyTime.slowMs + transferMs;
  }
}
