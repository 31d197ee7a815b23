import { KvError } from '../../core/errors.js';
import { ballotAt, higherOf, isAbove } from '../../core/serial/paxos-rules.js';
import {
  proposalBytes,
  type AcceptorState,
  type OpenProposal,
  type Receipt,
  type Vote,
} from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Version } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import type { DecidedRecord } from '../../store/api/access.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** Returns a partition's key in a map. */
export function nameOf({ namespace, partition }: Omit<PartitionAddress, 'token'>): string {
  return `${namespace} ${byteText(partition)}`;
}

/** A lane's votes, and the ledger of its head. */
interface LaneState extends AcceptorState {
  readonly ledger: Uint8Array | undefined;
}

/** A ledger keeps its lane in memory, so a small one counts for that. */
function chargeOf(ledger: Uint8Array | undefined): number {
  return ledger === undefined ? 0 : Math.max(1024, ledger.length);
}

/** One partition on a replica. Requests take turns, so none overtakes an unsynced accept. */
export class Lane implements AcceptorState {
  readonly name: string;
  readonly address: PartitionAddress;
  promised: Version;
  /** The last promised ballot that only deletes or shrinks values, and so may use the disk reserve. */
  freeing: Version | undefined = undefined;
  /** The newest commit, valid once `isLoaded` is set. Like `open`, it shows only durable state. */
  head: Vote | undefined = undefined;
  open: OpenProposal | undefined = undefined;
  /** The head's ledger, valid once `isLoaded` is set. */
  ledger: Uint8Array | undefined = undefined;
  isLoaded = false;
  /** The receipts that only the head stores. Undefined if the head must be read for them. */
  kept: readonly Receipt[] | undefined = undefined;
  /** Set while the stored state is unreadable. The unreadable ballots are below it. */
  damagedBelow: Version | undefined = undefined;
  /** The records of `open`, if they have been verified. */
  openRecords: readonly DecidedRecord[] | undefined = undefined;
  /** The last epoch in which this node was seen to own the partition. */
  ownedEpoch = -1;
  /** Set when the partition has moved away. */
  isDropped = false;
  #isBusy = false;
  #waiting: (() => void)[] | undefined;

  constructor(name: string, address: PartitionAddress, promised: Version) {
    this.name = name;
    this.address = address;
    this.promised = promised;
  }

  /** The ledger of the last vote. */
  get lastLedger(): Uint8Array | undefined {
    const { open, head } = this;
    return open !== undefined && isAbove(open.ballot, head?.ballot)
      ? open.proposal.ledger
      : this.ledger;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Takes the turn if the lane is free. The holder must call `leave`. */
  enter(): boolean {
    if (this.#isBusy) return false;
    this.#isBusy = true;
    return true;
  }

  /** Calls `entered` with the turn, after all earlier requests. Returns an error if too many wait. */
  wait(entered: () => void): KvError | undefined {
    const waiting = (this.#waiting ??= []);
    if (waiting.length === SERIAL_LIMITS.laneWaiting)
      return new KvError('KV_OVERLOADED', 'too many requests are waiting for one partition');
    waiting.push(entered);
    return undefined;
  }

  leave(): void {
    const next = this.#waiting?.shift();
    // A direct call would nest once for each waiting request that needs no I/O.
    if (next !== undefined) queueMicrotask(next);
    else {
      this.#isBusy = false;
      this.#waiting = undefined;
    }
  }

  /** Runs `task` with the turn. @throws KvError KV_OVERLOADED */
  async inTurn<T>(task: () => Promise<T>): Promise<T> {
    if (!this.enter())
      await new Promise<void>((resolve, reject) => {
        const refusal = this.wait(resolve);
        if (refusal !== undefined) reject(refusal);
      });
    try {
      return await task();
    } finally {
      this.leave();
    }
  }
}

/** A replica's lanes: all that are busy, unsettled or have a ledger, and a cache of the others. */
export class Lanes {
  readonly #lanes = new ChurnMap<string, Lane>();
  readonly #unsettled = new ChurnMap<Lane, number>();
  /**
   * The highest promise that an evicted lane held only in memory. Every new lane starts with it, so
   * eviction breaks no promise.
   */
  #evicted = ballotAt(0);
  #evictAt: number = SERIAL_LIMITS.lanes;
  #openBytes = 0;
  readonly #pending = new Set<Lane>();
  #ledgerBytes = 0;
  /** Called after a change of a lane whose last vote had a ledger. */
  onLedger: ((lane: Lane) => void) | undefined;

  /** Called after every change of a lane. */
  readonly watchers = new Set<(lane: Lane) => void>();

  /** The lanes whose head has a ledger. */
  get pending(): ReadonlySet<Lane> {
    return this.#pending;
  }

  get ledgerBytes(): number {
    return this.#ledgerBytes;
  }

  /** Returns the lanes that are unsettled or have a ledger. */
  unfinished(): Iterable<Lane> {
    return new Set([...this.#unsettled.keys(), ...this.#pending]);
  }

  /** Records the ledger of a lane's durable head. */
  setLedger(lane: Lane, ledger: Uint8Array | undefined): void {
    if (lane.isDropped || ledger === lane.ledger) return;
    this.#ledgerBytes += chargeOf(ledger) - chargeOf(lane.ledger);
    lane.ledger = ledger;
    if (ledger === undefined) this.#pending.delete(lane);
    else this.#pending.add(lane);
  }

  /** The lanes with an open proposal or damaged state, and since when, in monotonic time. */
  get unsettled(): Pick<ChurnMap<Lane, number>, 'size' | 'get' | 'keys'> {
    return this.#unsettled;
  }

  get openBytes(): number {
    return this.#openBytes;
  }

  find(address: Omit<PartitionAddress, 'token'>): Lane | undefined {
    return this.#lanes.get(nameOf(address));
  }

  /** Returns a partition's lane. Take a turn before the next await, or it may be evicted. */
  of(address: PartitionAddress): Lane {
    const name = nameOf(address);
    let lane = this.#lanes.get(name);
    if (lane !== undefined) return lane;
    if (this.#lanes.size >= this.#evictAt) this.#evict();
    const { namespace, token, partition } = address;
    // The partition may be a view that keeps a whole frame alive.
    lane = new Lane(
      name,
      { namespace, token, partition: new Uint8Array(partition) },
      this.#evicted,
    );
    this.#lanes.set(name, lane);
    return lane;
  }

  /** Records a lane's new durable state. */
  update(lane: Lane, { head, open, ledger }: LaneState, nowMs: number): void {
    if (lane.isDropped) return;
    const hadLedger = lane.lastLedger !== undefined;
    this.setLedger(lane, ledger);
    this.#openBytes += proposalBytes(open?.proposal) - proposalBytes(lane.open?.proposal);
    if (open?.proposal !== lane.open?.proposal) lane.openRecords = undefined;
    lane.head = head;
    lane.open = open;
    // Sharing the ballot leaves less for the garbage collector to keep.
    if (head !== undefined && !isAbove(lane.promised, head.ballot)) lane.promised = head.ballot;
    if (open === undefined && lane.damagedBelow === undefined) this.#unsettled.delete(lane);
    else this.#unsettled.set(lane, nowMs);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher(lane);
    if (hadLedger) this.onLedger?.(lane);
  }

  /**
   * Ends a turn. The lane goes if its next write has to read the head anyway. A key that is written
   * once then leaves nothing for a full garbage collection.
   */
  leave(lane: Lane): void {
    lane.leave();
    const isSpent = lane.isLoaded && lane.kept === undefined && lane.promised === lane.head?.ballot;
    if (isSpent && !lane.isDropped && this.#isIdle(lane)) this.#lanes.delete(lane.name);
  }

  #isIdle(lane: Lane): boolean {
    return !lane.isBusy && lane.ledger === undefined && this.#unsettled.get(lane) === undefined;
  }

  /**
   * Drops the lanes of the partitions that this node does not own. Their stored state is about to
   * be cleared.
   */
  keepOnly(isOwned: (address: PartitionAddress) => boolean): void {
    for (const [name, lane] of this.#lanes) {
      if (isOwned(lane.address)) continue;
      this.#openBytes -= proposalBytes(lane.open?.proposal);
      this.setLedger(lane, undefined);
      this.#unsettled.delete(lane);
      this.#lanes.delete(name);
      lane.isDropped = true;
    }
  }

  #evict(): void {
    const step = SERIAL_LIMITS.lanes / 16;
    for (const [name, lane] of this.#lanes) {
      if (this.#lanes.size <= SERIAL_LIMITS.lanes - step) break;
      if (!this.#isIdle(lane)) continue;
      if (isAbove(lane.promised, lane.head?.ballot))
        this.#evicted = higherOf(lane.promised, this.#evicted);
      this.#lanes.delete(name);
    }
    this.#evictAt = this.#lanes.size + step;
  }
}
