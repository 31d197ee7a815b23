import type { KvError } from '../core/errors.js';
import { highestOf } from '../core/version/hlc.js';
import { compareHeads, compareRecords } from '../core/version/reconcile.js';
import type { DecodedHead } from '../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../core/version/record.js';
import { compareVersions } from '../core/version/version.js';
import type { BatchOperation, RecordRemoval, SeenEntry, ValueHead } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { ByteMap } from '../stdx/byte-map.js';
import { mapped } from '../stdx/filled.js';
import type { KeptRecords } from './kept/kept-records.js';
import { isRecordKey } from './log/record-keys.js';
import type { BatchLoad } from './mutation-queue.js';
import type {
  ApplyOutcome,
  DecidedRecord,
  Mutation,
  PendingMerge,
  StaleEntry,
  PendingMutation,
  PendingSwap,
  PendingSystem,
  PendingUpdate,
} from './mutation.js';
import { isUpkeep } from './upkeep-gate.js';
import { decodeHead, type Raw } from './read-many.js';
import type { RecordCache } from './record-cache.js';
import type { RecordChange } from './record-change.js';
import { newerFormat } from './store-refusals.js';

/** A key's record while a batch is built. It is `unread` until the storage read completes. */
type Copy = StoredRecord | DecodedHead | 'unread' | undefined;

/** The store callbacks that a batch uses. */
export interface BatchRules {
  readonly cache?: RecordCache | undefined;
  readonly kept?: KeptRecords | undefined;
  /**
   * Returns the purge watermark of the key's slot. Records with timestamps up to it are not
   * applied.
   */
  readonly watermarkMsOf: (dataKey: Uint8Array) => number;
  /** Whether a record may have been purged. */
  readonly isPurgeable: (dataKey: Uint8Array, record: RecordHead) => boolean;
  /** Whether the storage still holds the record that a scan saw. */
  readonly isCurrent?: ((seen: SeenEntry) => boolean) | undefined;
  /** Called for an unreadable record, before any change to it is decided. */
  readonly onCorrupt: (dataKey: Uint8Array) => void;
}

/** One key in a batch, with its current record and pending changes. */
export interface Slot {
  readonly dataKey: Uint8Array;
  /** The record before the batch. */
  before: Copy;
  held: Copy;
  /** The last merge that changed the record. */
  merged: PendingMerge | undefined;
  /** Set by a swap that removes the record with its range. */
  removal: RecordRemoval | undefined;
  changed: boolean;
  /** Whether all its mutations are background work. */
  isCold: boolean;
  /**
   * The decision needs the full value. A record with a corrupt value has the same head as the
   * intact one, and would never be healed.
   */
  needsValue: boolean;
  waiting: (PendingMerge | PendingSwap | PendingUpdate)[];
}

const NONE_WAITING: Slot['waiting'] = [];

/**
 * The mutations of one atomic write. They are decided in order per key, as if written separately:
 * each sees the result of the previous one.
 */
export class WriteBatch implements BatchLoad {
  readonly #slots = new ByteMap<Slot>();
  readonly #decided: { readonly pending: PendingMutation; readonly outcome: ApplyOutcome }[] = [];
  readonly #rules: BatchRules;
  readonly #system: BatchOperation[] = [];
  #changes: RecordChange[] | undefined;
  #unread: Slot[] = [];
  #undecided: Slot[] = [];
  #sizeBytes = 0;
  #liveBytes = 0;
  #upkeepBytes = 0;
  #mutations = 0;
  #heldBytes = 0;
  #isWanted = false;

  constructor(rules: BatchRules) {
    this.#rules = rules;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** The share of the batch that is upkeep. */
  get upkeepShare(): number {
    return this.#upkeepBytes / Math.max(1, this.#sizeBytes);
  }

  /** Number of keys still to be read. */
  get unread(): number {
    return this.#unread.length;
  }

  /** Bytes of records read for this batch, which stay in memory until it is durable. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get mutations(): number {
    return this.#mutations;
  }

  /** Whether a caller requested a batch, even one without changes. */
  get isWanted(): boolean {
    return this.#isWanted;
  }

  /**
   * Adds a mutation. `before` is the batch being synced, which may hold the key's latest record.
   */
  add(
    { pending, priority }: { pending: PendingMutation; priority: Mutation['priority'] },
    before: WriteBatch | undefined,
  ): void {
    assert(this.#changes === undefined, 'a batch does not grow after its changes are derived');
    this.#sizeBytes += pending.sizeBytes;
    if (pending.kind === 'update') this.#sizeBytes += pending.heldBytes;
    if (priority === 'live') this.#liveBytes += pending.sizeBytes;
    else if (isUpkeep(pending)) this.#upkeepBytes += pending.sizeBytes;
    this.#mutations += 1;
    if (pending.kind === 'system') this.#addSystem(pending, before);
    else this.#addToSlot(pending, before, priority === 'background');
  }

  #addToSlot(
    pending: PendingMerge | PendingSwap | PendingUpdate,
    before: WriteBatch | undefined,
    isCold = false,
  ): void {
    const { dataKey } = pending;
    let slot = this.#slots.get(dataKey);
    if (slot === undefined) {
      const earlier = before === undefined ? undefined : before.#slots.get(dataKey);
      const held = earlier === undefined ? this.#knownCopy(pending) : earlier.held;
      slot = {
        dataKey,
        before: held,
        held,
        merged: undefined,
        removal: undefined,
        changed: false,
        isCold,
        needsValue: false,
        waiting: NONE_WAITING,
      };
      this.#slots.set(dataKey, slot);
      if (held === 'unread') this.#unread.push(slot);
    }
    slot.isCold &&= isCold;
    if (pending.kind === 'merge') this.#rules.kept?.note(pending.record);
    if (!slot.needsValue && (this.#mayKeep(slot, pending) || isDecidedByValue(pending))) {
      slot.needsValue = true;
      if (isHeadOnly(slot.held)) {
        slot.held = 'unread';
        this.#unread.push(slot);
      }
    }
    if (slot.waiting !== NONE_WAITING) slot.waiting.push(pending);
    else {
      slot.waiting = [pending];
      this.#undecided.push(slot);
    }
  }

  /** Whether a snapshot may need the record that the mutation replaces. */
  #mayKeep({ dataKey, held }: Slot, pending: PendingMerge | PendingSwap | PendingUpdate): boolean {
    const { kept } = this.#rules;
    if (kept === undefined || kept.keepers.size === 0) return false;
    if (pending.kind === 'swap' && pending.removal !== undefined) return false;
    return kept.needsValue(dataKey, typeof held === 'object' ? held : undefined);
  }

  #knownCopy(pending: PendingMerge | PendingSwap | PendingUpdate): Copy {
    if (pending.kind === 'merge' && pending.isAbsent?.() === true) return undefined;
    const seen = pending.kind === 'swap' ? pending.removal?.seen : undefined;
    if (seen === undefined) return this.#rules.cache?.head(pending.dataKey) ?? 'unread';
    const copy =
      this.#rules.isCurrent?.(seen) === true ? decodeHead(seen.key, seen.head) : 'unread';
    // Only a read reports a corrupt record.
    return typeof copy === 'object' ? copy : 'unread';
  }

  /** Changes to non-record keys are decided as soon as they are added. */
  #addSystem(pending: PendingSystem, before: WriteBatch | undefined): void {
    const error = pending.refuses?.();
    if (error === undefined) {
      this.#system.push(...pending.operations);
      for (const decided of pending.records ?? []) this.#addToSlot(mergeOf(decided), before);
      this.#isWanted = true;
    }
    const outcome = error === undefined ? WRITTEN : ({ kind: 'failed', error } as const);
    this.#decided.push({ pending, outcome });
  }

  /** Takes the keys that must be read from storage before `decide`. */
  takeUnread(): readonly Slot[] {
    const unread = this.#unread;
    this.#unread = [];
    return unread;
  }

  /** Supplies the read result for a key from `takeUnread`. */
  fill(slot: Slot, copy: Raw<ValueHead>): void {
    if (typeof copy === 'object') this.#heldBytes += copy.bytes.length;
    slot.held = copyOf(slot.dataKey, copy);
    slot.before = slot.held;
    if (slot.held === 'corrupt') this.#rules.onCorrupt(slot.dataKey);
  }

  /** Decides the mutations added since the last call. All their keys must have been read. */
  decide(): void {
    for (const slot of this.#undecided) {
      assert(slot.held !== 'unread', 'a record is read before a change to it is decided');
      for (const pending of slot.waiting) {
        const { held } = slot;
        this.#decided.push({ pending, outcome: this.#decideOne(slot, pending) });
        this.#keepLoser(slot, held, pending);
      }
      slot.waiting = NONE_WAITING;
    }
    this.#undecided = [];
  }

  /** Offers the open snapshots the record that a mutation has replaced, or that arrived after a newer one. */
  #keepLoser(slot: Slot, before: Copy, pending: PendingMerge | PendingSwap | PendingUpdate): void {
    const { kept, watermarkMsOf } = this.#rules;
    if (kept === undefined || kept.keepers.size === 0 || slot.removal !== undefined) return;
    const { dataKey, held } = slot;
    const winner = typeof held === 'object' ? held : undefined;
    if (held !== before) {
      // Only the head is known if no snapshot needed the record when the mutation arrived.
      if (before === 'corrupt' || (typeof before === 'object' && 'encoded' in before))
        this.#system.push(...kept.offer(dataKey, before, winner));
    } else if (pending.kind === 'merge' && winner !== undefined) {
      const { record } = pending;
      if (compareHeads(record, winner) < 0 && record.version.ms > watermarkMsOf(dataKey))
        this.#system.push(...kept.offer(dataKey, record, winner));
    }
  }

  #decideOne(slot: Slot, pending: PendingMerge | PendingSwap | PendingUpdate): ApplyOutcome {
    if (pending.kind === 'swap') {
      const { expected, refuses } = pending;
      if (typeof expected !== 'object' || !('entry' in expected))
        return swap(slot, pending, expected);
      const error = refuses?.();
      if (error !== undefined) return { kind: 'failed', error };
      return this.#decideEntry(slot, expected);
    }
    const watermarkMs = this.#rules.watermarkMsOf(slot.dataKey);
    return pending.kind === 'merge'
      ? merge(slot, pending, watermarkMs)
      : update(slot, pending, watermarkMs);
  }

  #decideEntry(slot: Slot, { entry, belongsTo, replace }: StaleEntry): ApplyOutcome {
    const { held } = slot;
    if (typeof held === 'string') return replace === undefined ? WRITTEN : { kind: 'corrupt' };
    // A later write in the same batch restores the entry, because derived operations come after
    // this deletion.
    if (held === undefined || !belongsTo(held)) this.#system.push({ type: 'del', key: entry });
    else if (replace !== undefined) {
      const by = replace(held);
      if (by === 'keep') return WRITTEN;
      slot.held = by;
      slot.changed = true;
    }
    return WRITTEN;
  }

  /**
   * Returns the operations to write. There are none if every mutation was superseded or already
   * applied.
   */
  operations(): BatchOperation[] {
    const operations = mapped(this.changes(), operationOf);
    for (const operation of this.#system) operations.push(operation);
    return operations;
  }

  /**
   * Returns the record changes. Call it only after the last mutation has been added and decided.
   */
  changes(): readonly RecordChange[] {
    return (this.#changes ??= this.#changesOf());
  }

  /**
   * The bytes that clients write in place of others: overwrites, deletes, hints and Paxos state. New
   * keys leave no garbage, and holding up background work would hold up the clients behind it.
   */
  churnBytes(): number {
    let bytes = 0;
    for (const { dataKey, before, after, isCold, within } of this.changes())
      if (before !== undefined && isCold !== true && within === undefined)
        bytes += dataKey.length + (after?.encodedBytes ?? 0);
    for (const operation of this.#system)
      if (operation.type === 'put' && isRecordKey(operation.key))
        bytes += operation.key.length + operation.value.length;
    return bytes;
  }

  #changesOf(): RecordChange[] {
    assert(this.#undecided.length === 0, 'a batch is written after all its changes are decided');
    const changes: RecordChange[] = [];
    for (const slot of this.#slots.values()) {
      const { changed, dataKey, before, held, merged, isCold, removal } = slot;
      if (!changed || typeof held === 'string') continue;
      assert(before !== 'unread', 'a changed record has been read');
      assert(held === undefined || 'encoded' in held, 'a written record has its value');
      const source = merged?.record === held ? merged : undefined;
      const compressed = source?.compressed;
      const within = source?.within;
      changes.push({ dataKey, before, after: held, isCold, compressed, within, removal });
    }
    return changes;
  }

  /** Reports each mutation's outcome. Call it once the batch is durable. */
  acknowledge(): void {
    for (const { pending, outcome } of this.#decided) pending.done(outcome);
  }

  /** Fails every mutation in the batch. */
  fail(error: KvError): void {
    for (const { pending } of this.#decided) pending.done({ kind: 'failed', error });
    for (const { waiting } of this.#undecided)
      for (const pending of waiting) pending.done({ kind: 'failed', error });
  }

  /**
   * Gives up a batch whose records could not be read. Callers of system writes take a failure to be
   * final, so they must retry.
   */
  abandon(error: KvError): void {
    const all = this.#decided.map(({ pending }) => pending);
    for (const { waiting } of this.#undecided) all.push(...waiting);
    for (const { kind, done } of all)
      done(kind === 'system' ? { kind: 'overloaded' } : { kind: 'failed', error });
  }
}

/** Sets `isNew` only for cold keys, because the log does not cache the location of a new key. */
function operationOf(change: RecordChange): BatchOperation {
  const { dataKey: key, before, after, isCold, compressed, within, removal } = change;
  if (after === undefined) return { type: 'del', key, removal };
  const isNew = isCold === true && before === undefined;
  return { type: 'put', key, value: after.encoded, isNew, compressed, within };
}

/** The system write that carries a decided record reports its size and outcome. */
function mergeOf({ dataKey, record, within }: DecidedRecord): PendingMerge {
  return {
    kind: 'merge',
    dataKey,
    record,
    within,
    repair: true,
    isDecision: true,
    deadlineMs: undefined,
    sizeBytes: 0,
    done: () => undefined,
  };
}

function copyOf(dataKey: Uint8Array, copy: Raw<ValueHead>): Copy {
  if (copy === undefined) return undefined;
  if (copy === 'unreadable') return 'corrupt';
  return decodeHead(dataKey, copy);
}

function isHeadOnly(held: Copy): boolean {
  return typeof held === 'object' && !('encoded' in held);
}

function isDecidedByValue(pending: PendingMerge | PendingSwap | PendingUpdate): boolean {
  if (pending.kind === 'update') return true;
  return pending.kind === 'merge'
    ? pending.repair && pending.isDecision !== true
    : pending.expected === 'corrupt';
}

const WRITTEN: ApplyOutcome = { kind: 'written' };
const NEWLY_WRITTEN: ApplyOutcome = { kind: 'written', isNew: true };

function merge(slot: Slot, pending: PendingMerge, watermarkMs: number): ApplyOutcome {
  const { record, repair, reportsNew } = pending;
  const { held } = slot;
  if (held === 'unknown-format') return { kind: 'failed', error: newerFormat() };
  // Only a repair may overwrite a corrupt record, which could be a newer acknowledged write.
  if (held === 'corrupt' && !repair) return { kind: 'corrupt' };
  if (typeof held === 'object') {
    const order = 'encoded' in held ? compareRecords(record, held) : compareHeads(record, held);
    if (order < 0 && !repair && !isSameWrite(held, record))
      return { kind: 'superseded', version: held.version };
    if (order <= 0) return WRITTEN;
  }
  if (record.version.ms <= watermarkMs) {
    // A record this old is already stored, overwritten or deleted, and its tombstone may be purged.
    // A client that still wants the write restamps it.
    return repair ? WRITTEN : { kind: 'superseded', version: highestOf(watermarkMs) };
  }
  assert(
    typeof held !== 'object' || compareVersions(record.version, held.version) >= 0,
    'a merge never lowers the version of a key',
  );
  slot.held = record;
  slot.merged = pending;
  slot.changed = true;
  return reportsNew === true && isOlder(held, record) ? NEWLY_WRITTEN : WRITTEN;
}

/** A record can also replace another attempt at its own write, which has the same version. */
function isOlder(held: Copy, { version }: StoredRecord): boolean {
  return typeof held === 'object' ? compareVersions(held.version, version) < 0 : held === undefined;
}

/**
 * Whether `held` is the swept form of this record, or another attempt at its write. A retry of the
 * write then counts as already applied.
 */
function isSameWrite(held: RecordHead, { version, expiresAtMs }: StoredRecord): boolean {
  if (held.expiresAtMs === undefined || compareVersions(held.version, version) !== 0) return false;
  return held.tombstone || held.expiresAtMs !== expiresAtMs;
}

function update(slot: Slot, pending: PendingUpdate, watermarkMs: number): ApplyOutcome {
  const { dataKey, held, before } = slot;
  if (held === 'unknown-format') return { kind: 'failed', error: newerFormat() };
  assert(
    held !== 'unread' && (typeof held !== 'object' || 'encoded' in held),
    'an update reads the whole record',
  );
  const result = pending.update.decide({
    dataKey,
    held,
    wasCorrupt: before === 'corrupt',
    watermarkMs,
  });
  if ('kind' in result) return result;
  slot.held = result;
  slot.changed = true;
  return WRITTEN;
}

function swap(
  slot: Slot,
  { by, refuses, removal }: PendingSwap,
  expected: Exclude<PendingSwap['expected'], StaleEntry>,
): ApplyOutcome {
  const { held } = slot;
  const error = refuses?.();
  if (error !== undefined) return { kind: 'failed', error };
  if (held === undefined) return WRITTEN;
  if (expected === 'corrupt') {
    // An intact record has replaced it in the meantime.
    if (held !== 'corrupt') return WRITTEN;
  } else if (expected !== 'any') {
    if (held === 'unknown-format') return { kind: 'failed', error: newerFormat() };
    if (typeof held === 'string') return { kind: 'corrupt' };
    const isExpected =
      held.checksum === expected.checksum && compareVersions(held.version, expected.version) === 0;
    if (!isExpected) return { kind: 'superseded', version: held.version };
  }
  slot.held = by;
  slot.removal = removal;
  slot.changed = true;
  return removal === undefined ? WRITTEN : NEWLY_WRITTEN;
}
