import { afterPrefix, rangeTurnKey } from '../../../core/range-condition.js';
import {
  pendingWriteOf,
  type Bounds,
  type FinalWrite,
  type Intent,
} from '../../../core/serial/lock-table.js';
import type { Part } from '../../../core/serial/steps.js';
import type { Transaction } from '../../../core/transaction.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { keysReadBy, keysReadIn, type Command, type Write } from '../paxos/commands.js';

type Mode = 'read' | 'write' | 'append' | 'reserve' | 'guard';

/** A key, a range of keys or an id, and how it is used. The texts sort like the keys. */
export interface Lock {
  readonly mode: Mode;
  /** The key, prefix or lower bound, for people. */
  readonly key: Uint8Array;
  readonly from: string;
  /** Exclusive. Undefined for a single key or id. */
  readonly to: string | undefined;
}

interface Held<T> {
  readonly lock: Lock;
  readonly holder: T;
}

/** The modes that a mode shares a key with. A reservation only keeps writers and other turns waiting. */
const SHARES: Readonly<Record<Mode, readonly Mode[]>> = {
  read: ['read', 'reserve', 'guard'],
  write: [],
  append: ['append'],
  reserve: ['read'],
  guard: ['read', 'guard'],
};
/** Sorts above all keys. It ends a range without an end, and begins the name of an id. */
const ABOVE_KEYS = '\u0100';

/** Locks and their holders. It is the only place that knows which locks conflict. */
export class LockSet<T> {
  readonly #points = new Map<string, Held<T>[]>();
  readonly #ranges: Held<T>[] = [];

  add(holder: T, locks: readonly Lock[]): void {
    for (const lock of locks)
      if (lock.to !== undefined) this.#ranges.push({ lock, holder });
      else this.#points.getOrInsertComputed(lock.from, () => []).push({ lock, holder });
  }

  /** Returns a lock that conflicts with one of these. Among those on one key, it is the last that was added. */
  conflictOf(locks: readonly Lock[], counts: (holder: T) => boolean): Held<T> | undefined {
    for (const wanted of locks) {
      const conflicts = ({ lock, holder }: Held<T>): boolean =>
        !SHARES[wanted.mode].includes(lock.mode) && overlaps(wanted, lock) && counts(holder);
      const found = this.#ranges.findLast(conflicts) ?? this.#findPoint(wanted, conflicts);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #findPoint({ from, to }: Lock, conflicts: (held: Held<T>) => boolean): Held<T> | undefined {
    if (to === undefined) return this.#points.get(from)?.findLast(conflicts);
    for (const held of this.#points.values()) {
      const found = held.findLast(conflicts);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}

export function keyLock(mode: Mode, key: Uint8Array): Lock {
  return { mode, key, from: byteText(key), to: undefined };
}

function idLock(id: Uint8Array): Lock {
  return { mode: 'write', key: id, from: ABOVE_KEYS + byteText(id), to: undefined };
}

export function isIdLock({ from }: Lock): boolean {
  return from >= ABOVE_KEYS;
}

export function exclusive(locks: readonly Lock[]): readonly Lock[] {
  return locks.map((lock) => ({ ...lock, mode: 'write' }));
}

/** Returns the locks that a command needs only to test its conditions and its id. */
export function onlyTests(locks: readonly Lock[]): readonly Lock[] {
  return locks.filter((lock) => lock.mode === 'read' || isIdLock(lock));
}

export function locksOfIntent(intent: Intent): readonly Lock[] {
  const { decider, reads, ranges = [], writes, id, loanIds = [], version } = intent;
  const locks = reads.map((key) =>
    decider === undefined ? reserveLock(key, intent) : keyLock('read', key),
  );
  for (const write of writes) locks.push(writeLock(write, version));
  for (const range of ranges) locks.push(rangeLock(range));
  for (const one of id === undefined ? loanIds : [id]) locks.push(idLock(one));
  return locks;
}

/**
 * Returns the locks that a command needs, or must at least find free.
 * @param version not above the version that the command's appends will get
 */
export function locksOfCommand(command: Command, version: Version): readonly Lock[] {
  if (command.kind === 'write') return [...locksOfPart(command, version), idLock(command.id)];
  if (command.kind === 'scan') {
    const { prefix } = command.range;
    return [rangeLock({ from: prefix, to: afterPrefix(prefix) })];
  }
  if (command.kind !== 'step' || !('part' in command.step))
    return keysReadBy(command).map((key) => keyLock('read', key));
  const { step } = command;
  if (step.kind === 'intend' && step.decider === undefined)
    return step.part.reads.map((key) => reserveLock(key, step));
  const { call } = step.part;
  const ids = (step.kind === 'intend' ? step.loanIds : undefined) ?? (call ? [call.id] : []);
  return [...locksOfPart(step.part, version), ...ids.map(idLock)];
}

/** Returns the bounds of a transaction's range conditions. */
export function rangesIn({ conditions }: Transaction): readonly Bounds[] {
  return conditions.filter((one) => one.kind === 'range').map(({ from, to }) => ({ from, to }));
}

function locksOfPart(part: Write | Part, version: Version): Lock[] {
  const locks = part.writes.map(({ kind, key }) =>
    kind === 'append' ? writeLock({ key, isAppend: true }, version) : keyLock('write', key),
  );
  for (const key of keysReadIn(part)) locks.push(keyLock('read', key));
  for (const range of rangesIn(part)) locks.push(rangeLock(range));
  return locks;
}

function writeLock(write: Pick<FinalWrite, 'key' | 'isAppend'>, version: Version): Lock {
  const { key, to } = pendingWriteOf(write, version);
  if (to === undefined) return keyLock('write', key);
  return { mode: 'append', key: write.key, from: byteText(key), to: byteText(to) };
}

/** A function that scans reserves one key, which stands for its whole partition. */
function reserveLock(key: Uint8Array, { isShared }: Pick<Intent, 'isShared'>): Lock {
  const mode = isShared === true ? 'guard' : 'reserve';
  if (!equalBytes(key, rangeTurnKey({ key }))) return keyLock(mode, key);
  return { mode, key: key.subarray(0, -1), from: '', to: ABOVE_KEYS };
}

function rangeLock({ from, to }: Bounds): Lock {
  const end = to.length === 0 ? ABOVE_KEYS : byteText(to);
  return { mode: 'read', key: from, from: byteText(from), to: end };
}

function overlaps(a: Lock, b: Lock): boolean {
  if (a.to === undefined) return covers(b, a.from);
  return b.to === undefined ? covers(a, b.from) : a.from < b.to && b.from < a.to;
}

/** The keys that one prefix gets from appends all have the same length. */
function covers({ mode, from, to }: Lock, key: string): boolean {
  if (to === undefined) return key === from;
  return from <= key && key < to && (mode !== 'append' || key.length === from.length);
}
