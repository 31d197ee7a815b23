import type { Disk, Storage } from '../../../env/storage.js';
import { planCompaction, tableBytes, type CompactionPart } from '../../upkeep/compaction.js';

/** A compaction keeps a table and those that it overlaps until it has replaced them. */
const COMPACTED_TABLES = 12;
/** The shares of the free space at which new entries make a compaction worthwhile, and urgent. */
const NEW_SHARE = { worthwhile: 1 / 32, urgent: 1 / 4 };
/** A part that frees less than this share of its size lets the log's work go first. */
const MIN_GAIN = 1 / 16;
/** The index is compacted until this many reserves are free, which is when writes resume. */
const ENOUGH_RESERVES = 1.25;

interface IndexRoomParts {
  readonly disk: Pick<Disk, 'freeBytes'>;
  readonly index: Storage;
  /** Bytes written to the index since startup. */
  readonly indexedBytes: () => number;
  readonly reserveBytes: number;
  /** The size of one table. */
  readonly maxFileBytes: number;
}

/**
 * Gives back the index's space on a full disk. Every move, delete and removal adds an entry to the
 * index, and LevelDB drops the one that it replaces only when further writes push it down.
 */
export class IndexRoom {
  readonly #parts: IndexRoomParts;
  #freeBytes = Infinity;
  #tableBytes = 0;
  /** The bytes indexed when the disk became full, or when the last compaction began. */
  #since = { indexedBytes: 0, isCompacted: false };
  #yields = false;
  /** The running compaction. */
  #run: { readonly parts: CompactionPart[]; readonly indexedBytes: number } | undefined;

  constructor(parts: IndexRoomParts) {
    this.#parts = parts;
  }

  /** The size of the index. It is kept current only while space is short. */
  get tableBytes(): number {
    return this.#tableBytes;
  }

  /** The free space without which a compaction may fail the store. */
  get neededBytes(): number {
    const { reserveBytes, maxFileBytes } = this.#parts;
    return Math.min(this.#tableBytes, COMPACTED_TABLES * maxFileBytes, reserveBytes / 2);
  }

  /**
   * Whether the next part goes before all other work, because the new entries could fill the disk.
   * After a part that has freed little, it says no once, so that a large index starves nothing.
   */
  takesTurn(): boolean {
    const yields = this.#yields;
    this.#yields = false;
    return !yields && this.#freeBytes < this.#parts.reserveBytes && this.#hasNew(NEW_SHARE.urgent);
  }

  get isWorthwhile(): boolean {
    if (this.#freeBytes >= ENOUGH_RESERVES * this.#parts.reserveBytes) return false;
    return this.#hasNew(this.#since.isCompacted ? NEW_SHARE.worthwhile : 0);
  }

  /** @throws KvError KV_STORE_FAILED */
  async measure(freeBytes: number, isShort: boolean): Promise<void> {
    const { index, indexedBytes, reserveBytes } = this.#parts;
    this.#freeBytes = freeBytes;
    if (isShort) this.#tableBytes = tableBytes(await index.figures());
    if (freeBytes < ENOUGH_RESERVES * reserveBytes) return;
    this.#since = { indexedBytes: indexedBytes(), isCompacted: false };
    this.#run = undefined;
  }

  /** Compacts the next part, and returns the bytes that came free. @throws KvError KV_STORE_FAILED */
  async compactPart(): Promise<number> {
    const { disk, index, indexedBytes } = this.#parts;
    const freeBytes = this.#freeBytes;
    if (this.#run === undefined) {
      const from = indexedBytes();
      await index.flush();
      const parts = await planCompaction(index, { namespaces: [], range: undefined, freeBytes });
      this.#run = { parts: parts.toReversed(), indexedBytes: from };
    }
    const run = this.#run;
    const part = run.parts.pop();
    if (part !== undefined) await index.compact(part);
    if (run.parts.length === 0) {
      this.#since = { indexedBytes: run.indexedBytes, isCompacted: true };
      this.#run = undefined;
    }
    const gainedBytes = ((await disk.freeBytes()) ?? freeBytes) - freeBytes;
    this.#yields = gainedBytes < MIN_GAIN * (part?.sizeBytes ?? 0);
    return gainedBytes;
  }

  #hasNew(share: number): boolean {
    const newBytes = this.#parts.indexedBytes() - this.#since.indexedBytes;
    const fits = this.#freeBytes > this.neededBytes / 2;
    return this.#tableBytes > 0 && fits && newBytes >= share * this.#freeBytes;
  }
}
