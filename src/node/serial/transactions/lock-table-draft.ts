import {
  decodeLockTable,
  encodeLockTable,
  type Intent,
  type AttemptOutcome,
} from '../../../core/serial/lock-table.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import { outcomeBytes } from '../../../core/serial/steps.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** The keys and the id that a command uses. */
interface Access {
  readonly reads: readonly Uint8Array[];
  readonly writes: readonly { readonly key: Uint8Array }[];
  readonly id?: Uint8Array | undefined;
}

interface Lock {
  readonly intent: Intent;
  readonly isWritten: boolean;
}

const ENTRY_BYTES = 128;
const KEY_BYTES = 16;

/** A partition's lock table while a batch runs, and the locks that its intents hold. */
export class LockTableDraft {
  #intents: readonly Intent[];
  #outcomes: readonly AttemptOutcome[];
  readonly #before: Uint8Array | undefined;
  /**
   * Intents never share a key. One that this batch resolves keeps its locks until the batch ends. Otherwise
   * a later command could replace its records before they reach a log.
   */
  readonly #locks = new Map<string, Lock>();
  /** The locked keys whose values have expired. They get their tombstones only when the intent is gone. */
  readonly #expired = new Set<string>();
  #isChanged = false;

  constructor(bytes: Uint8Array | undefined) {
    this.#before = bytes;
    ({ intents: this.#intents, outcomes: this.#outcomes } = decodeLockTable(bytes));
    for (const intent of this.#intents) this.#lock(intent);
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

  /** Returns whether an intent keeps an expired value from getting its tombstone. */
  delaysExpiry(key: Uint8Array): boolean {
    const name = byteText(key);
    if (this.#locks.get(name)?.intent.decider === undefined) return false;
    this.#expired.add(name);
    return true;
  }

  /** Returns an intent, other than a reservation, that a command must wait for. */
  blockerOf({ reads, writes, id }: Access): Intent | undefined {
    for (const key of reads) {
      const name = byteText(key);
      const lock = this.#locks.get(name);
      if (lock !== undefined && (lock.isWritten || this.#expired.has(name))) return lock.intent;
    }
    for (const { key } of writes) {
      const intent = this.#locks.get(byteText(key))?.intent;
      if (intent?.decider !== undefined) return intent;
    }
    return id && this.#intents.find((one) => one.id !== undefined && equalBytes(one.id, id));
  }

  /** Returns any intent or reservation on these keys, except the command's own reservation. */
  holderOf(keys: readonly Uint8Array[], turn: Version | undefined): Intent | undefined {
    for (const key of keys) {
      const intent = this.#locks.get(byteText(key))?.intent;
      if (intent !== undefined && !isReservationOf(intent, turn)) return intent;
    }
    return undefined;
  }

  /** Returns an intent that writes a key with this prefix. */
  writerOf(prefix: Uint8Array): Intent | undefined {
    const start = byteText(prefix);
    for (const [name, { intent, isWritten }] of this.#locks)
      if (isWritten && name.startsWith(start)) return intent;
    return undefined;
  }

  /** The largest entry is not counted, so that small ones cannot starve a large transaction. */
  hasRoomFor(entry: Intent | AttemptOutcome): boolean {
    const sizes = [entry, ...this.#intents, ...this.#outcomes].map(bytesOf);
    const bytes = sizes.reduce((sum, one) => sum + one) - Math.max(...sizes);
    return bytes <= SERIAL_LIMITS.lockTableBytes;
  }

  addIntent(intent: Intent): void {
    this.#intents = [...this.#intents, intent];
    this.#isChanged = true;
    this.#lock(intent);
  }

  removeIntent(intent: Intent): void {
    this.#intents = this.#intents.filter((one) => one !== intent);
    this.#isChanged = true;
    if (intent.decider === undefined)
      for (const key of intent.reads) this.#locks.delete(byteText(key));
  }

  /** Removes the reservations of a call. */
  endTurn(turn: Version | undefined): void {
    if (turn === undefined) return;
    for (const intent of this.#intents)
      if (isReservationOf(intent, turn)) this.removeIntent(intent);
  }

  addOutcome(outcome: AttemptOutcome): void {
    this.#outcomes = [...this.#outcomes, outcome];
    this.#isChanged = true;
  }

  removeOutcome(attempt: Version): void {
    const outcome = this.outcomeOf(attempt);
    this.#outcomes = this.#outcomes.filter((one) => one !== outcome);
    this.#isChanged ||= outcome !== undefined;
  }

  #lock(intent: Intent): void {
    for (const key of intent.reads) this.#locks.set(byteText(key), { intent, isWritten: false });
    for (const { key } of intent.writes)
      this.#locks.set(byteText(key), { intent, isWritten: true });
  }
}

/** Whether an intent is a reservation of the call with this turn. */
export function isReservationOf({ decider, age }: Intent, turn: Version | undefined): boolean {
  return decider === undefined && isSame(age, turn);
}

function bytesOf(entry: Intent | AttemptOutcome): number {
  if ('intents' in entry) return ENTRY_BYTES + outcomeBytes(entry);
  let bytes = ENTRY_BYTES + (entry.decider?.length ?? 0);
  for (const key of entry.reads) bytes += KEY_BYTES + key.length;
  for (const { key, value } of entry.writes) bytes += KEY_BYTES + key.length + (value?.length ?? 0);
  return bytes;
}
