import { LIMITS } from '../../core/limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import type { BatchOperation } from '../../env/storage.js';
import type { TaskGroup } from '../../env/task-group.js';
import { assert } from '../../stdx/assert.js';
import { readU32be, writeU32be } from '../../stdx/bytes.js';
import { sealU48 } from '../../store/api/format.js';
import type { SystemStore } from './system-store.js';

export interface DirtySlotsParts {
  readonly store: Pick<SystemStore, 'writeSystem' | 'scan'>;
  readonly tasks: TaskGroup;
  /** Wall-clock time stored in each marker. */
  readonly nowMs: () => number;
}

/**
 * Persists the set of slots that need repair because a hint for one of their keys was dropped.
 *
 * Each dirty slot has one marker, however many hints it lost. A failed marker write is retried
 * until it succeeds.
 */
export class DirtySlots {
  readonly #parts: DirtySlotsParts;
  readonly #durable = new Map<number, SlotBits>();
  /** Numbers of the slots whose markers are not yet written. Bounded by slots times namespaces. */
  readonly #unwritten = new Set<number>();
  /** Slots under repair that have not been dirtied again since `watch`. */
  #watched = new Set<number>();
  #recovered = false;
  #count = 0;
  #writing = false;

  constructor(parts: DirtySlotsParts) {
    this.#parts = parts;
  }

  /** Number of dirty slots, including those not yet persisted. */
  get count(): number {
    return this.#count + this.#unwritten.size;
  }

  /** Loads the persisted markers. */
  async recover(): Promise<void> {
    for await (const { key } of this.#parts.store.scan(REPAIR_MARKS))
      this.#note(decodeMarkKey(key));
    this.#recovered = true;
  }

  /**
   * Returns up to `limit` persisted dirty slots in order, starting at `number`. Returns none until
   * recovery finishes.
   */
  from(number: number, limit: number): readonly MarkedSlot[] {
    const found: MarkedSlot[] = [];
    if (!this.#recovered) return found;
    for (const namespace of [...this.#durable.keys()].sort((a, b) => a - b)) {
      const first = Math.max(0, number - namespace * SLOT_COUNT);
      const bits = this.#durable.get(namespace);
      for (let slot = bits?.next(first); slot !== undefined; slot = bits?.next(slot + 1)) {
        if (found.length === limit) return found;
        found.push({ namespace, slot });
      }
    }
    return found;
  }

  /** Starts tracking whether these slots are dirtied again, replacing the previous set. */
  watch(slots: readonly MarkedSlot[]): void {
    this.#watched = new Set(slots.map(slotNumber));
  }

  /**
   * Clears repaired slots, except those dirtied again since `watch`. Returns the number cleared.
   */
  async clear(slots: readonly MarkedSlot[]): Promise<number> {
    const gone = slots.filter((slot) => this.#watched.delete(slotNumber(slot)) && this.has(slot));
    if (gone.length === 0) return 0;
    // Clear in memory first. A concurrent new marker is then written after this delete, because
    // both use the same queue.
    for (const slot of gone) this.#forget(slot);
    const operations = gone.map((slot): BatchOperation => ({
      type: 'del',
      key: encodeMarkKey(slot),
    }));
    const isGone = await new Promise<boolean>((resolve) => {
      this.#parts.store.writeSystem({ operations, priority: 'background' }, ({ kind }) => {
        resolve(kind === 'written');
      });
    });
    if (isGone) return gone.length;
    this.noteDurable(gone);
    return 0;
  }

  has({ namespace, slot }: MarkedSlot): boolean {
    return this.#durable.get(namespace)?.has(slot) ?? false;
  }

  /** Marks a slot dirty and persists it asynchronously. */
  markDirty(marked: MarkedSlot): void {
    this.#watched.delete(slotNumber(marked));
    if (this.has(marked)) return;
    this.#unwritten.add(slotNumber(marked));
    this.#write();
  }

  /**
   * Returns operations that mark these slots dirty as part of a larger batch. Call `noted` once the
   * batch is durable.
   */
  operationsFor(slots: readonly MarkedSlot[]): readonly BatchOperation[] {
    for (const slot of slots) this.#watched.delete(slotNumber(slot));
    const missing = new Set(slots.filter((slot) => !this.has(slot)).map(slotNumber));
    return [...missing].map((number) => this.#put(slotOfNumber(number)));
  }

  noteDurable(slots: readonly MarkedSlot[]): void {
    for (const slot of slots) this.#note(slot);
  }

  #write(): void {
    if (this.#writing || this.#unwritten.size === 0) return;
    this.#writing = true;
    const numbers: number[] = [];
    for (const number of this.#unwritten) {
      numbers.push(number);
      if (numbers.length === REPAIR_LIMITS.marksAtOnce) break;
    }
    const operations = numbers.map((number) => this.#put(slotOfNumber(number)));
    this.#parts.store.writeSystem({ operations, priority: 'background' }, ({ kind }) => {
      this.#writing = false;
      if (kind !== 'written') {
        this.#parts.tasks.after(LIMITS.hintAgainMs, () => this.#write());
        return;
      }
      for (const number of numbers) this.#note(slotOfNumber(number));
      this.#write();
    });
  }

  #put(slot: MarkedSlot): BatchOperation {
    const key = encodeMarkKey(slot);
    return { type: 'put', key, value: sealU48(key, Math.max(0, this.#parts.nowMs())) };
  }

  #note(marked: MarkedSlot): void {
    const bits = this.#durable.getOrInsertComputed(marked.namespace, () => new SlotBits());
    if (bits.set(marked.slot)) this.#count += 1;
    this.#unwritten.delete(slotNumber(marked));
  }

  #forget({ namespace, slot }: MarkedSlot): void {
    if (this.#durable.get(namespace)?.delete(slot) === true) this.#count -= 1;
  }
}

/** One bit for each slot of the ring. */
class SlotBits {
  readonly #bytes = new Uint8Array(SLOT_COUNT / 8);
  /** The same bits as 32-bit words. */
  readonly #words = new Uint32Array(this.#bytes.buffer);

  has(slot: number): boolean {
    return (this.#bytes[slot >>> 3]! & (1 << (slot & 7))) !== 0;
  }

  /** Returns the first set slot at or after `from`, if any. */
  next(from: number): number | undefined {
    for (let slot = from; slot < SLOT_COUNT; slot++) {
      // Skip empty words.
      if ((slot & 31) === 0 && this.#words[slot >>> 5] === 0) slot += 31;
      else if (this.has(slot)) return slot;
    }
    return undefined;
  }

  /** Returns true if the bit was set. */
  delete(slot: number): boolean {
    if (!this.has(slot)) return false;
    this.#bytes[slot >>> 3]! &= ~(1 << (slot & 7));
    return true;
  }

  /** Returns true if the bit was clear. */
  set(slot: number): boolean {
    assert(slot < SLOT_COUNT, 'the ring has no such slot');
    if (this.has(slot)) return false;
    this.#bytes[slot >>> 3]! |= 1 << (slot & 7);
    return true;
  }
}

export function slotNumber({ namespace, slot }: MarkedSlot): number {
  return namespace * SLOT_COUNT + slot;
}

function slotOfNumber(number: number): MarkedSlot {
  return { namespace: Math.floor(number / SLOT_COUNT), slot: number % SLOT_COUNT };
}

const PREFIX = Uint8Array.of(0x6d, 0x72);
const KEY_BYTES = 10;

/** The key range of all dirty-slot markers: `m | r`. */
export const REPAIR_MARKS = { gte: PREFIX, lt: Uint8Array.of(0x6d, 0x73) } as const;

/**
 * A dirty slot: 4096 consecutive tokens in which replicas may have missed writes that only repair
 * can restore.
 */
export interface MarkedSlot {
  readonly namespace: number;
  readonly slot: number;
}

/** Encodes a marker key: `m | r | namespace u32be | slot u32be`. */
export function encodeMarkKey({ namespace, slot }: MarkedSlot): Uint8Array {
  const bytes = new Uint8Array(KEY_BYTES);
  bytes.set(PREFIX);
  writeU32be(bytes, 2, namespace);
  writeU32be(bytes, 6, slot);
  return bytes;
}

/** Decodes a marker key. Passing any other key is a bug. */
export function decodeMarkKey(bytes: Uint8Array): MarkedSlot {
  assert(bytes.length === KEY_BYTES, 'not a dirty-slot key');
  return { namespace: readU32be(bytes, 2), slot: readU32be(bytes, 6) };
}
