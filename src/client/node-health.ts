import { LIMITS } from '../core/limits.js';

/**
 * Detects a node that accepts requests but does not reply. A paused process keeps its connections
 * open, so every operation sent to it would wait until its deadline.
 */
export class NodeHealth {
  /** When the wait for a reply started. Only a reply resets it; a timeout does not. */
  #owedSinceMs: number | undefined;
  #waiting = 0;
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  /** Records a sent request. Follow it with `answered` or `expired`. */
  sent(nowMs: number): void {
    this.#waiting += 1;
    this.#owedSinceMs ??= nowMs;
  }

  /** Records a reply, which may be an error. */
  answered(nowMs: number): void {
    this.#waiting -= 1;
    this.heard(nowMs);
  }

  /** Records a request that timed out. */
  expired(): void {
    this.#waiting -= 1;
  }

  /** Records a reply to an untracked request, such as a probe. */
  heard(nowMs: number): void {
    this.#owedSinceMs = this.#waiting > 0 ? nowMs : undefined;
  }

  /**
   * Records that the node rejects clients: it is drained, starting or stopping, or its store has
   * failed.
   */
  declined(nowMs: number): void {
    this.#restsUntilMs = nowMs + LIMITS.notReadyRestMs;
  }

  /** True during the backoff that follows `declined`. */
  rests(nowMs: number): boolean {
    return nowMs < this.#restsUntilMs;
  }

  /** True while a reply is overdue. */
  silent(nowMs: number): boolean {
    return this.#owedSinceMs !== undefined && nowMs - this.#owedSinceMs > LIMITS.silentNodeMs;
  }
}
