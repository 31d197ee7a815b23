import { KvError } from '../../../core/errors.js';
import { ballotAt, higherOf, isAbove, isSame } from '../../../core/serial/paxos-rules.js';
import {
  proposalBytes,
  type AcceptorState,
  type OpenProposal,
  type Receipt,
  type Vote,
} from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { Version } from '../../../core/version/version.js';
import { ByteMap } from '../../../stdx/byte-map.js';
import { byteText } from '../../../stdx/byte-text.js';
import { ChurnMap } from '../../../stdx/churn-map.js';
import type { DecidedRecord } from '../../../store/api/access.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** Returns a partition's key in a map. */
export function nameOf({ namespace, partition }: Omit<PartitionAddress, 'token'>): string {
  return `${namespace} ${byteText(partition)}`;
}

/** A register's votes, and the lock table of its head. */
interface RegisterState extends AcceptorState {
  readonly lockTable: Uint8Array | undefined;
}

/** The bytes that a lock table counts for. Even a small one keeps its whole register in memory. */
function chargeOf(lockTable: Uint8Array | undefined): number {
  return lockTable === undefined ? 0 : Math.max(1024, lockTable.length);
}

/** The Paxos state of one partition on a replica. Its mutex keeps a request from overtaking an unsynced accept. */
export class Register implements AcceptorState {
  readonly address: PartitionAddress;
  promised: Version;
  /** The last promised ballot that only deletes or shrinks values, and so may use the disk reserve. */
  freeing: Version | undefined = undefined;
  /** The newest commit, valid once `isLoaded` is set. Like `open`, it shows only durable state. */
  head: Vote | undefined = undefined;
  open: OpenProposal | undefined = undefined;
  /** The head's lock table, valid once `isLoaded` is set. */
  lockTable: Uint8Array | undefined = undefined;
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

  constructor(address: PartitionAddress, promised: Version) {
    this.address = address;
    this.promised = promised;
  }

  /** The lock table of the last vote. */
  get lastLockTable(): Uint8Array | undefined {
    const { open, head } = this;
    return open !== undefined && isAbove(open.ballot, head?.ballot)
      ? open.proposal.lockTable
      : this.lockTable;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Takes the mutex if it is free. The holder must call `leave`. */
  enter(): boolean {
    if (this.#isBusy) return false;
    this.#isBusy = true;
    return true;
  }

  /** Calls `entered` with the mutex, after all earlier requests. Returns an error if too many wait. */
  wait(entered: () => void): KvError | undefined {
    const waiting = (this.#waiting ??= []);
    if (waiting.length === SERIAL_LIMITS.registerWaiting)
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

  /** Runs `task` with the mutex. @throws KvError KV_OVERLOADED */
  async withMutex<T>(task: () => Promise<T>): Promise<T> {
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

/** A replica's registers: all that are busy, unsettled or have a lock table, and a cache of the others. */
export class Registers {
  readonly #registers = new ByteMap<Register>();
  readonly #unsettled = new ChurnMap<Register, number>();
  /**
   * The highest promise that an evicted register held only in memory. Every new register starts with it, so
   * eviction breaks no promise.
   */
  #evicted = ballotAt(0);
  #evictAt: number = SERIAL_LIMITS.registers;
  #openBytes = 0;
  /** The registers whose head has a lock table. */
  readonly #pending = new Set<Register>();
  #lockTableBytes = 0;
  /** Called after a change of a register whose last vote had a lock table. */
  onLockTable: ((register: Register) => void) | undefined;

  /** Counts the changes that may have dropped a decided write without committing it. See SNAPSHOTS.md. */
  skips = 0;
  /** Called after every change of a register. */
  readonly watchers = new Set<(register: Register) => void>();

  get lockTableBytes(): number {
    return this.#lockTableBytes;
  }

  /** Returns the registers that are unsettled or have a lock table. */
  unfinished(): Iterable<Register> {
    return new Set([...this.#unsettled.keys(), ...this.#pending]);
  }

  /** Records the lock table of a register's durable head. */
  setLockTable(register: Register, lockTable: Uint8Array | undefined): void {
    if (register.isDropped || lockTable === register.lockTable) return;
    this.#lockTableBytes += chargeOf(lockTable) - chargeOf(register.lockTable);
    register.lockTable = lockTable;
    if (lockTable === undefined) this.#pending.delete(register);
    else this.#pending.add(register);
  }

  /** The registers with an open proposal or damaged state, and since when, in monotonic time. */
  get unsettled(): Pick<ChurnMap<Register, number>, 'size' | 'get' | 'keys'> {
    return this.#unsettled;
  }

  get openBytes(): number {
    return this.#openBytes;
  }

  find(address: Omit<PartitionAddress, 'token'>): Register | undefined {
    return this.#registers.get(address.partition, address.namespace);
  }

  /** Returns a partition's register. Take its mutex before the next await, or it may be evicted. */
  of(address: PartitionAddress): Register {
    let register = this.find(address);
    if (register !== undefined) return register;
    if (this.#registers.size >= this.#evictAt) this.#evict();
    const { namespace, token, partition } = address;
    // The partition may be a view that keeps a whole frame alive.
    register = new Register(
      { namespace, token, partition: new Uint8Array(partition) },
      this.#evicted,
    );
    this.#registers.set(register.address.partition, register, namespace);
    return register;
  }

  /** Records a register's new durable state. */
  update(register: Register, { head, open, lockTable }: RegisterState, nowMs: number): void {
    if (register.isDropped) return;
    const hadLockTable = register.lastLockTable !== undefined;
    const before = register.open?.proposal.version;
    const isDropped = before !== undefined && !isSame(before, head?.version);
    if (isDropped || (hadLockTable && before === undefined)) this.skips += 1;
    this.setLockTable(register, lockTable);
    this.#openBytes += proposalBytes(open?.proposal) - proposalBytes(register.open?.proposal);
    if (open?.proposal !== register.open?.proposal) register.openRecords = undefined;
    register.head = head;
    register.open = open;
    // Sharing the ballot leaves less for the garbage collector to keep.
    if (head !== undefined && !isAbove(register.promised, head.ballot))
      register.promised = head.ballot;
    if (open === undefined && register.damagedBelow === undefined) this.#unsettled.delete(register);
    else this.#unsettled.set(register, nowMs);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher(register);
    if (hadLockTable) this.onLockTable?.(register);
  }

  /**
   * Releases the mutex. The register goes if its next write has to read the head anyway. A key that is written
   * once then leaves nothing for a full garbage collection.
   */
  leave(register: Register): void {
    register.leave();
    const isSpent =
      register.isLoaded &&
      register.kept === undefined &&
      register.promised === register.head?.ballot;
    if (isSpent && !register.isDropped && this.#isIdle(register)) this.#remove(register);
  }

  #isIdle(register: Register): boolean {
    return (
      !register.isBusy &&
      register.lockTable === undefined &&
      this.#unsettled.get(register) === undefined
    );
  }

  /**
   * Drops the registers of the partitions that this node does not own. Their stored state is about to
   * be cleared.
   */
  keepOnly(isOwned: (address: PartitionAddress) => boolean): void {
    for (const register of this.#registers.values()) {
      if (isOwned(register.address)) continue;
      this.#openBytes -= proposalBytes(register.open?.proposal);
      this.setLockTable(register, undefined);
      this.#unsettled.delete(register);
      this.#remove(register);
      register.isDropped = true;
    }
  }

  #remove({ address }: Register): void {
    this.#registers.delete(address.partition, address.namespace);
  }

  #evict(): void {
    const atOnce = SERIAL_LIMITS.registers / 16;
    for (const register of this.#registers.values()) {
      if (this.#registers.size <= SERIAL_LIMITS.registers - atOnce) break;
      if (!this.#isIdle(register)) continue;
      if (isAbove(register.promised, register.head?.ballot))
        this.#evicted = higherOf(register.promised, this.#evicted);
      this.#remove(register);
    }
    this.#evictAt = this.#registers.size + atOnce;
  }
}
