import { KvError } from '../../core/errors.js';
import {
  proposalBytes,
  type AcceptorState,
  type OpenProposal,
  type Vote,
} from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Version } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { ballotAt, higherOf, isAbove } from './paxos-rules.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** Returns a partition's key in a map. */
export function nameOf({ namespace, partition }: PartitionAddress): string {
  return `${namespace} ${byteText(partition)}`;
}

/** One partition on a replica. Requests take turns, so none overtakes an unsynced accept. */
export class Lane implements AcceptorState {
  readonly address: PartitionAddress;
  promised: Version;
  /** Valid once `isLoaded` is set. Like `open`, it shows only durable state. */
  head: Vote | undefined = undefined;
  open: OpenProposal | undefined = undefined;
  isLoaded = false;
  /** Set while the stored state is unreadable. The unreadable ballots are below it. */
  damagedBelow: Version | undefined = undefined;
  /** Undefined while the lane is free. */
  #waiting: (() => void)[] | undefined;

  constructor(address: PartitionAddress, promised: Version) {
    this.address = address;
    this.promised = promised;
  }

  get isBusy(): boolean {
    return this.#waiting !== undefined;
  }

  /** Runs `task` after all earlier ones, immediately if there are none. @throws KvError KV_OVERLOADED */
  async inTurn<T>(task: () => Promise<T>): Promise<T> {
    const waiting = this.#waiting;
    if (waiting === undefined) this.#waiting = [];
    else if (waiting.length < SERIAL_LIMITS.laneWaiting)
      await new Promise<void>((resolve) => waiting.push(resolve));
    else throw new KvError('KV_OVERLOADED', 'too many requests are waiting for one partition');
    try {
      return await task();
    } finally {
      const next = this.#waiting?.shift();
      if (next === undefined) this.#waiting = undefined;
      else next();
    }
  }
}

/** A replica's lanes: all that are busy or unsettled, and a cache of the others. */
export class Lanes {
  readonly #lanes = new Map<string, Lane>();
  readonly #unsettled = new Map<Lane, number>();
  readonly #dropped = new WeakSet<Lane>();
  /** The highest promise of any evicted lane. New lanes inherit it. */
  #evicted = ballotAt(0);
  #evictAt: number = SERIAL_LIMITS.lanes;
  #openBytes = 0;

  /** The lanes with an open proposal or damaged state, and since when, in monotonic time. */
  get unsettled(): ReadonlyMap<Lane, number> {
    return this.#unsettled;
  }

  get openBytes(): number {
    return this.#openBytes;
  }

  /** Returns a partition's lane. Take a turn before the next await, or it may be evicted. */
  of(address: PartitionAddress): Lane {
    const name = nameOf(address);
    let lane = this.#lanes.get(name);
    if (lane !== undefined) return lane;
    if (this.#lanes.size >= this.#evictAt) this.#evict();
    const { namespace, token, partition } = address;
    // The partition may be a view that keeps a whole frame alive.
    lane = new Lane({ namespace, token, partition: new Uint8Array(partition) }, this.#evicted);
    this.#lanes.set(name, lane);
    return lane;
  }

  /** Records a lane's new durable state. */
  update(lane: Lane, { head, open }: AcceptorState, nowMs: number): void {
    if (this.#dropped.has(lane)) return;
    this.#openBytes += proposalBytes(open?.proposal) - proposalBytes(lane.open?.proposal);
    lane.head = head;
    lane.open = open;
    if (open === undefined && lane.damagedBelow === undefined) this.#unsettled.delete(lane);
    else this.#unsettled.set(lane, nowMs);
  }

  /** Drops the other lanes, whose stored state is about to be cleared. */
  keepOnly(isOwned: (address: PartitionAddress) => boolean): void {
    for (const [name, lane] of this.#lanes) {
      if (isOwned(lane.address)) continue;
      this.#openBytes -= proposalBytes(lane.open?.proposal);
      this.#unsettled.delete(lane);
      this.#lanes.delete(name);
      this.#dropped.add(lane);
    }
  }

  #evict(): void {
    const step = SERIAL_LIMITS.lanes / 16;
    for (const [name, lane] of this.#lanes) {
      if (this.#lanes.size <= SERIAL_LIMITS.lanes - step) break;
      if (lane.isBusy || this.#unsettled.has(lane)) continue;
      if (isAbove(lane.promised, lane.head?.ballot))
        this.#evicted = higherOf(lane.promised, this.#evicted);
      this.#lanes.delete(name);
    }
    this.#evictAt = this.#lanes.size + step;
  }
}
