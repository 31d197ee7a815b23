import type { ErrorCode, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Clock } from '../../env/clock.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { nameOf } from './paxos/registers.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** Failures that another owner may not have. KV_OVERLOADED is left out, so that clients slow down. */
const OWN_FAULTS: ReadonlySet<ErrorCode> = new Set([
  'KV_NOT_READY',
  'KV_STORE_FAILED',
  'KV_CLOCK_SKEW',
  'KV_UNAVAILABLE',
  'KV_READ_TIMEOUT',
  'KV_WRITE_TIMEOUT',
]);

/** A request that runs out of less time than this says nothing about its owner. */
const FAIR_MS = LIMITS.requestMs / 2;

/**
 * The owners that have just failed to coordinate for this node. Gossip shows them as up,
 * but they may be drained, or cut off from the other owners.
 */
export class FailedOwners {
  readonly #clock: Clock;
  /** When each entry expires, in monotonic time. It names a node, or a node and one partition. */
  readonly #untilMs = new LruCache<string, number>({ maxEntries: SERIAL_LIMITS.failedOwners });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes the failure of a request that was sent to a home at `sentMs`. Returns whether it counts. */
  note(
    nodeId: NodeId,
    { code }: KvError,
    { sentMs, deadlineMs }: { readonly sentMs: number; readonly deadlineMs: number },
  ): boolean {
    const nowMs = this.#clock.monotonicMs();
    const wasHasty = code.endsWith('_TIMEOUT') && deadlineMs - sentMs < FAIR_MS;
    if (!OWN_FAULTS.has(code) || wasHasty) return false;
    this.#untilMs.set(nodeId, nowMs + SERIAL_LIMITS.failedOwnerMs);
    return true;
  }

  /** Notes that an owner reaches no quorum of one partition. Its other partitions keep their lines there. */
  noteCutOff(nodeId: NodeId, address: PartitionAddress): void {
    const untilMs = this.#clock.monotonicMs() + SERIAL_LIMITS.failedOwnerMs;
    this.#untilMs.set(`${nodeId} ${nameOf(address)}`, untilMs);
  }

  has(nodeId: NodeId, address: PartitionAddress): boolean {
    return (
      this.#untilMs.size > 0 && (this.#has(nodeId) || this.#has(`${nodeId} ${nameOf(address)}`))
    );
  }

  #has(name: string): boolean {
    const untilMs = this.#untilMs.get(name);
    if (untilMs === undefined) return false;
    const isCurrent = untilMs > this.#clock.monotonicMs();
    if (!isCurrent) this.#untilMs.delete(name);
    return isCurrent;
  }
}
