import {
  decodeHint,
  decodeHintKey,
  encodeHint,
  encodeHintKey,
  HINT_KEYS,
  hintsFor,
  type Hint,
  type HintId,
} from '../../core/hints/hint.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { slotOf } from '../../core/ring/token.js';
import { isTombstoneRecord } from '../../core/version/record-codec.js';
import type { BatchOperation } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { keyAfter, type SpaceUse } from '../../store/api/access.js';
import type { DirtySlots, MarkedSlot } from './dirty-slots.js';
import { refusalOf, type HintBounds } from './hint-bounds.js';
import { HintTallies } from './hint-tallies.js';
import type { SystemStore } from './system-store.js';

export interface HintStoreParts {
  readonly store: SystemStore;
  readonly marks: DirtySlots;
  /** The clock used for hint expiry. */
  readonly nowMs: () => number;
  /** This node's boot count, which distinguishes new hints from those of earlier boots. */
  readonly boot: number;
  readonly bounds: () => HintBounds;
  /** Whether the disk is too full for a hint, which is then rejected. */
  readonly isDiskFull?: ((use: SpaceUse, bytes: number) => boolean) | undefined;
}

/** A record that replicas have missed. */
export interface MissedRecord extends Hint {
  readonly namespace: number;
  readonly token: number;
}

/** A hint as stored on disk. */
export interface StoredHint {
  readonly id: HintId;
  /** Undefined if the hint is corrupt. */
  readonly hint: Hint | undefined;
  readonly hintKey: Uint8Array;
  readonly sizeBytes: number;
}

/**
 * The outcome of storing a hint. `full`: a size limit was reached. `overloaded`: the store's queue
 * was full. `failed`: the store no longer accepts writes.
 */
export type KeepOutcome = 'kept' | 'full' | 'overloaded' | 'failed';

/** Bytes charged per hint on top of its key and value. */
const OVERHEAD_BYTES = 64;
const COUNTER_BITS = 24;
const COUNTERS = 1 << COUNTER_BITS;

/**
 * Stores this node's hints as durably as records, within size limits. A rejected or dropped hint
 * marks its slot dirty, so none is lost silently.
 */
export class HintStore {
  readonly #parts: HintStoreParts;
  readonly #tallies = new HintTallies();
  #counter = 0;
  #recovered = false;

  constructor(parts: HintStoreParts) {
    this.#parts = parts;
  }

  get tallies(): Omit<HintTallies, 'add' | 'remove' | 'setOldest'> {
    return this.#tallies;
  }

  /** Whether hints from earlier boots have been counted. Replay waits for this. */
  get recovered(): boolean {
    return this.#recovered;
  }

  /** Scans and counts the hints from earlier boots. Safe to retry after a failure. */
  async recover(): Promise<void> {
    const found = new HintTallies();
    for await (const { key, head } of this.#parts.store.scanHeads(HINT_KEYS)) {
      const { target, storedMs, sequence } = decodeHintKey(key);
      // Hints from this boot were counted when they were stored.
      if (bootOf(sequence) === this.#parts.boot % COUNTERS) continue;
      found.add(target, { count: 1, bytes: sizeOf(key, head), oldestMs: storedMs });
    }
    for (const [target, tally] of found.all()) this.#tallies.add(target, tally);
    this.#recovered = true;
  }

  /**
   * Stores a hint for each target. Their ids differ only in the target, so that the replay of one
   * can find the others. Calls `done` once per target, when its hint is durable or has been
   * rejected.
   */
  keep(
    targets: readonly NodeId[],
    missed: MissedRecord,
    done: (outcome: KeepOutcome, target: NodeId) => void,
  ): void {
    const { namespace, token } = missed;
    const storedMs = Math.max(0, this.#parts.nowMs());
    const sequence = this.#nextSequence();
    for (const target of targets)
      this.#keepOne({ target, storedMs, sequence, namespace, token }, missed, (outcome) => {
        done(outcome, target);
      });
  }

  #keepOne(id: HintId, missed: MissedRecord, done: (outcome: KeepOutcome) => void): void {
    const { target, storedMs } = id;
    const key = encodeHintKey(id);
    const value = encodeHint(key, missed);
    const sizeBytes = sizeOf(key, value);
    const use = isTombstoneRecord(missed.record) ? 'delete' : 'write';
    if (this.#parts.isDiskFull?.(use, sizeBytes) === true || this.#isFull(target, sizeBytes)) {
      this.#parts.marks.markDirty(markOf(id));
      done('full');
      return;
    }
    // Count the hint before it is durable, so that the limits include writes in flight.
    this.#tallies.add(target, { count: 1, bytes: sizeBytes, oldestMs: storedMs });
    const operations: BatchOperation[] = [{ type: 'put', key, value }];
    this.#parts.store.writeSystem({ operations, priority: 'live' }, ({ kind }) => {
      if (kind !== 'written') this.#tallies.remove(target, { count: 1, bytes: sizeBytes });
      if (kind === 'overloaded') this.#parts.marks.markDirty(markOf(id));
      done(kind === 'written' ? 'kept' : kind === 'overloaded' ? 'overloaded' : 'failed');
    });
  }

  /**
   * Returns up to `sizeBytes` of a target's hints, oldest first, following `after`. Returns at
   * least one if any remain.
   */
  async page(
    target: NodeId,
    {
      after,
      sizeBytes,
      limit = LIMITS.hintPage,
    }: Readonly<{ after: StoredHint | undefined; sizeBytes: number; limit?: number }>,
  ): Promise<readonly StoredHint[]> {
    const range = hintsFor(target);
    const gte = after === undefined ? range.gte : keyAfter(after.hintKey);
    const page: StoredHint[] = [];
    let left = sizeBytes;
    for await (const { key, value } of this.#parts.store.scan({ gte, lt: range.lt, limit })) {
      const size = sizeOf(key, value);
      if (page.length > 0 && size > left) break;
      left -= size;
      page.push(storedHintOf(key, value));
    }
    const [oldest] = page;
    if (after === undefined && oldest !== undefined)
      this.#tallies.setOldest(target, oldest.id.storedMs);
    return page;
  }

  /** Reads hints by id. The result is undefined for one that does not exist or is unreadable. */
  async read(ids: readonly HintId[]): Promise<readonly (StoredHint | undefined)[]> {
    const keys = ids.map(encodeHintKey);
    const values = await this.#parts.store.readSystem(keys);
    return values.map((value, i) =>
      value instanceof Uint8Array ? storedHintOf(keys[i]!, value) : undefined,
    );
  }

  /**
   * Deletes hints for one target. With `mark`, also marks their slots dirty in the same batch.
   * Returns false if the write failed.
   */
  async remove(hints: readonly StoredHint[], mark: boolean): Promise<boolean> {
    const [first] = hints;
    if (first === undefined) return true;
    const { target } = first.id;
    assert(
      hints.every(({ id }) => id.target === target),
      'hints removed together have the same target',
    );
    const slots = mark ? hints.map(({ id }) => markOf(id)) : [];
    const marks = this.#parts.marks.operationsFor(slots);
    const gone = hints.map(({ hintKey }): BatchOperation => ({ type: 'del', key: hintKey }));
    const operations = [...marks, ...gone];
    const written = await new Promise<boolean>((resolve) => {
      this.#parts.store.writeSystem({ operations, priority: 'background' }, ({ kind }) => {
        resolve(kind === 'written');
      });
    });
    if (!written) return false;
    this.#parts.marks.noteDurable(slots);
    const bytes = hints.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    this.#tallies.remove(target, { count: hints.length, bytes });
    return true;
  }

  #isFull(target: NodeId, sizeBytes: number): boolean {
    const load = {
      targetBytes: this.#tallies.of(target)?.bytes ?? 0,
      totalBytes: this.#tallies.bytes,
    };
    return refusalOf(load, sizeBytes, this.#parts.bounds()) !== undefined;
  }

  #nextSequence(): number {
    this.#counter = (this.#counter + 1) % COUNTERS;
    return (this.#parts.boot % COUNTERS) * COUNTERS + this.#counter;
  }
}

function storedHintOf(hintKey: Uint8Array, value: Uint8Array): StoredHint {
  const sizeBytes = sizeOf(hintKey, value);
  return { id: decodeHintKey(hintKey), hint: decodeHint(hintKey, value), hintKey, sizeBytes };
}

function bootOf(sequence: number): number {
  return Math.floor(sequence / COUNTERS);
}

function markOf({ namespace, token }: HintId): MarkedSlot {
  return { namespace, slot: slotOf(token) };
}

function sizeOf(key: Uint8Array, value: { readonly length: number }): number {
  return key.length + value.length + OVERHEAD_BYTES;
}
