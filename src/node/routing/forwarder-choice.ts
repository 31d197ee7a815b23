import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { tokenOf } from '../../core/ring/token.js';
import type { LivenessService } from '../services.js';
import type { ReplicaMonitor } from './replica-monitor.js';

/** What a coordinator has seen of one node as a forwarder. Times are monotonic. */
export class ForwarderHistory {
  #slowUntilMs = -Infinity;
  #incompleteUntilMs = -Infinity;
  #repliedAtMs = -Infinity;
  /** When the newest write that has a reply was sent. */
  #newestSentMs = -Infinity;

  /** The node itself was slow or silent, which delays every replica behind it. */
  markSlow(nowMs: number): void {
    this.#slowUntilMs = nowMs + LIMITS.forwarderMemoryMs;
  }

  /** A replica behind the node did not reply, which may be the fault of either. */
  markIncomplete(nowMs: number): void {
    this.#incompleteUntilMs = nowMs + LIMITS.forwarderMemoryMs;
  }

  noteReply(sentMs: number, nowMs: number): void {
    this.#repliedAtMs = nowMs;
    this.#newestSentMs = Math.max(this.#newestSentMs, sentMs);
  }

  /**
   * Returns since when a write has waited without progress. Replies to earlier writes show that it
   * is queued on a busy link, where another copy would only add to the queue.
   */
  stalledSinceMs(sentMs: number): number {
    return this.#newestSentMs > sentMs ? sentMs : Math.max(sentMs, this.#repliedAtMs);
  }

  penalty(nowMs: number): number {
    if (nowMs < this.#slowUntilMs) return PENALTY.slow;
    return nowMs < this.#incompleteUntilMs ? PENALTY.incomplete : 0;
  }
}

/** What counts against a node as a forwarder. The penalties add up, and the lowest sum wins. */
const PENALTY = { incomplete: 1, slow: 2, late: 2, suspect: 8 };

/** Chooses the replica that forwards a write in its data centre. */
export class ForwarderChoice {
  readonly #monitor: ReplicaMonitor;
  readonly #liveness: Pick<LivenessService, 'stateOf'>;
  readonly #histories = new Map<NodeId, ForwarderHistory>();

  constructor(monitor: ReplicaMonitor, liveness: Pick<LivenessService, 'stateOf'>) {
    this.#monitor = monitor;
    this.#liveness = liveness;
  }

  /**
   * Returns one of the healthiest replicas. The key decides among them, so the work spreads evenly,
   * and the writes of one key take one path and stay in order.
   */
  choose<T extends { readonly nodeId: NodeId }>(
    replicas: readonly T[],
    key: Uint8Array,
    nowMs: number,
  ): T {
    const sorted = replicas.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    const first = tokenOf(key) % sorted.length;
    let best = sorted[first]!;
    let lowest = Infinity;
    for (let step = 0; step < sorted.length; step++) {
      const replica = sorted[(first + step) % sorted.length]!;
      const penalty = this.#penaltyOf(replica.nodeId, nowMs);
      if (penalty === 0) return replica;
      if (penalty < lowest) [best, lowest] = [replica, penalty];
    }
    return best;
  }

  historyOf(nodeId: NodeId): ForwarderHistory {
    return this.#histories.getOrInsertComputed(nodeId, () => new ForwarderHistory());
  }

  /** Forgets all nodes, so that former members are not kept. */
  clear(): void {
    this.#histories.clear();
  }

  #penaltyOf(nodeId: NodeId, nowMs: number): number {
    return (
      this.historyOf(nodeId).penalty(nowMs) +
      (this.#monitor.lateForMs(nodeId, 'write', nowMs) === undefined ? 0 : PENALTY.late) +
      (this.#liveness.stateOf(nodeId) === 'up' ? 0 : PENALTY.suspect)
    );
  }
}
