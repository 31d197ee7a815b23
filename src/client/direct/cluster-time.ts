import type { ClientResult } from '../../core/operations.js';

/**
 * The time that the slowest replica of a direct operation has taken. The client's own clock also
 * runs while its program is busy, so it only caps that time: a part may have arrived late in a node's stall.
 */
export class ClusterTime {
  /** The length of the last wait, if all parts had left when it began. */
  lastWaitMs = 0;
  /** The shortest time that a part and its reply spent outside their node. */
  #transitMs = Infinity;
  #replicaMs = 0;

  recordReply({ tookMs, direct }: ClientResult, roundTripMs: number): void {
    this.#transitMs = Math.min(this.#transitMs, roundTripMs - tookMs);
    this.#replicaMs = Math.max(this.#replicaMs, tookMs + (direct?.stalledMs ?? 0));
  }

  /** The client has just read its sockets, so the replicas were silent for all of its last wait. */
  recordSilence(): void {
    this.#replicaMs = Math.max(this.#replicaMs, this.lastWaitMs);
  }

  /** Returns that time, once the client has waited for `waitedMs`. */
  after(waitedMs: number): number {
    return Math.max(0, Math.min(this.#replicaMs, waitedMs - Math.max(0, this.#transitMs)));
  }
}
