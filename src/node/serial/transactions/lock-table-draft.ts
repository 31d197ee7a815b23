import {
  decodeLockTable,
  encodeLockTable,
  type Intent,
  type AttemptOutcome,
} from '../../../core/serial/lock-table.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import { outcomeBytes } from '../../../core/serial/steps.js';
import type { Version } from '../../../core/version/version.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { keyLock, LockSet, locksOfIntent, type Lock } from './locks.js';

const ENTRY_BYTES = 128;
const KEY_BYTES = 16;

/** A partition's lock table while a batch runs, and the locks that its intents hold. */
export class LockTableDraft {
  #intents: readonly Intent[];
  #outcomes: readonly AttemptOutcome[];
  readonly #before: Uint8Array | undefined;
  /**
   * An intent that this batch resolves keeps its locks until the batch ends. Otherwise a later command
   * could replace its records before they reach a log.
   */
  readonly #locks = new LockSet<Intent>();
  /** The bytes of all entries and of the largest, once a command has asked. */
  #size: { bytes: number; largest: number } | undefined;
  #isChanged = false;

  constructor(bytes: Uint8Array | undefined) {
    this.#before = bytes;
    ({ intents: this.#intents, outcomes: this.#outcomes } = decodeLockTable(bytes));
    for (const intent of this.#intents) this.#locks.add(intent, locksOfIntent(intent));
  }

  get isChanged(): boolean {
    return this.#isChanged;
  }

  get oldestIntent(): Intent | undefined {
    return this.#intents[0];
  }

  encode(): Uint8Array | undefined {
    if (!this.#isChanged) return this.#before;
    return encodeLockTable({ intents: this.#intents, outcomes: this.#outcomes });
  }

  intentOf(attempt: Version): Intent | undefined {
    return this.#intents.find((one) => isSame(one.attempt, attempt));
  }

  outcomeOf(attempt: Version): AttemptOutcome | undefined {
    return this.#outcomes.find((one) => isSame(one.attempt, attempt));
  }

  /** Returns whether an intent keeps an expired value from getting its tombstone. Its readers then wait too. */
  delaysExpiry(key: Uint8Array): boolean {
    const expiry = [keyLock('write', key)];
    const intent = this.blockerOf(expiry);
    if (intent !== undefined) this.#locks.add(intent, expiry);
    return intent !== undefined;
  }

  /** Returns an intent, other than a reservation, that conflicts with these locks. */
  blockerOf(locks: readonly Lock[]): Intent | undefined {
    return this.#locks.conflictOf(locks, ({ decider }) => decider !== undefined)?.holder;
  }

  /** Like `blockerOf`, but without the intents that this batch has resolved. */
  unresolvedBlockerOf(locks: readonly Lock[]): Intent | undefined {
    const counts = (one: Intent): boolean =>
      one.decider !== undefined && this.#intents.includes(one);
    return this.#locks.conflictOf(locks, counts)?.holder;
  }

  /** Returns a reservation of another turn that conflicts with these locks. */
  reservationOf(locks: readonly Lock[], turn: Version | undefined): Intent | undefined {
    const counts = (one: Intent): boolean =>
      one.decider === undefined && !isSame(one.age, turn) && this.#intents.includes(one);
    return this.#locks.conflictOf(locks, counts)?.holder;
  }

  /** The largest entry is not counted, so that small ones cannot starve a large transaction. */
  hasRoomFor(entry: Intent | AttemptOutcome): boolean {
    if (this.#size === undefined) {
      this.#size = { bytes: 0, largest: 0 };
      for (const one of [...this.#intents, ...this.#outcomes]) this.#count(one);
    }
    const { bytes, largest } = this.#size;
    return bytes - Math.max(0, largest - bytesOf(entry)) <= SERIAL_LIMITS.lockTableBytes;
  }

  addIntent(intent: Intent): void {
    this.#intents = [...this.#intents, intent];
    this.#isChanged = true;
    this.#locks.add(intent, locksOfIntent(intent));
    this.#count(intent);
  }

  removeIntent(intent: Intent): void {
    this.#intents = this.#intents.filter((one) => one !== intent);
    this.#isChanged = true;
    this.#size = undefined;
  }

  /** Removes the reservations of a call. */
  endTurn(turn: Version | undefined): void {
    if (turn === undefined) return;
    for (const intent of this.#intents)
      if (intent.decider === undefined && isSame(intent.age, turn)) this.removeIntent(intent);
  }

  addOutcome(outcome: AttemptOutcome): void {
    this.#outcomes = [...this.#outcomes, outcome];
    this.#isChanged = true;
    this.#count(outcome);
  }

  removeOutcome(attempt: Version): void {
    const outcome = this.outcomeOf(attempt);
    if (outcome === undefined) return;
    this.#outcomes = this.#outcomes.filter((one) => one !== outcome);
    this.#isChanged = true;
    this.#size = undefined;
  }

  #count(entry: Intent | AttemptOutcome): void {
    if (this.#size === undefined) return;
    const bytes = bytesOf(entry);
    this.#size.bytes += bytes;
    this.#size.largest = Math.max(this.#size.largest, bytes);
  }
}

function bytesOf(entry: Intent | AttemptOutcome): number {
  if ('intents' in entry) return ENTRY_BYTES + outcomeBytes(entry);
  const { decider, reads, loanIds = [], ranges = [], writes } = entry;
  let bytes = ENTRY_BYTES + (decider?.length ?? 0);
  for (const key of reads.concat(loanIds)) bytes += KEY_BYTES + key.length;
  for (const { from, to } of ranges) bytes += KEY_BYTES + from.length + to.length;
  for (const { key, value } of writes) bytes += KEY_BYTES + key.length + (value?.length ?? 0);
  return bytes;
}
