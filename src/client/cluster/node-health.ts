import { LIMITS } from '../../core/limits.js';

/**
 * What a client knows about one node's responsiveness. A paused process keeps its connections open,
 * so only its silence shows that it is stalled.
 */
export class NodeHealth {
  /** When the node last replied. */
  #lastReplyMs = Number.NEGATIVE_INFINITY;
  #stalledSinceMs = Infinity;
  #catchesUpUntilMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #starvedUntilMs = Number.NEGATIVE_INFINITY;

  get lastReplyMs(): number {
    return this.#lastReplyMs;
  }

  /** When the current stall began, or Infinity. Only a reply ends a stall; a timeout does not. */
  get stalledSinceMs(): number {
    return this.#stalledSinceMs;
  }

  get isStalled(): boolean {
    return this.#stalledSinceMs !== Infinity;
  }

  /** Records a reply, which may be an error or answer a probe. */
  recordReply(nowMs: number): void {
    this.#lastReplyMs = nowMs;
    if (!this.isStalled) return;
    // A node that wakes up first works through what has queued for it.
    this.#catchesUpUntilMs = Math.max(
      this.#catchesUpUntilMs,
      nowMs + Math.min(nowMs - this.#stalledSinceMs, LIMITS.catchUpMaxMs),
    );
    this.#stalledSinceMs = Infinity;
  }

  /** Records that the node has had a request pending since `sinceMs`, unless it replied later. */
  stalled(sinceMs: number): void {
    if (sinceMs >= this.#lastReplyMs)
      this.#stalledSinceMs = Math.min(this.#stalledSinceMs, sinceMs);
  }

  /**
   * Records that the node rejects clients: it is drained, starting or stopping, or its store has
   * failed.
   */
  declined(nowMs: number): void {
    this.#pausedUntilMs = nowMs + LIMITS.notReadyRestMs;
  }

  /** Records that the node lacks processor time. */
  starved(nowMs: number): void {
    this.#starvedUntilMs = nowMs + LIMITS.starvedMemoryMs;
  }

  /** A starved node is often silent. Hedges and probes would take the time that its work needs. */
  isStarved(nowMs: number): boolean {
    return nowMs < this.#starvedUntilMs;
  }

  /** True during the backoff that follows `declined`. */
  isBackingOff(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }

  /** True unless the node is in backoff, or is still catching up after a stall. */
  isSettled(nowMs: number): boolean {
    return nowMs >= this.#catchesUpUntilMs && !this.isBackingOff(nowMs);
  }
}
