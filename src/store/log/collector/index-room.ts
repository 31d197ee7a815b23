import type { Disk, Storage } from '../../../env/storage.js';
import { planCompaction, tableBytes, type CompactionPart } from '../../upkeep/compaction.js';

/** A compaction keeps a table and those that it overlaps until it has replaced them. */
const COMPACTED_TABLES = 12;
/**
 * That need is an upper bound, so moves leave only a share of it. Writes in flight can take more, and
 * then only a compaction brings the room back, so it is tried with less still.
 */
const NEED_SHARE = { moves: 7 / 8, compaction: 2 / 3 };
/** However much the index needs, upkeep may use the rest of the reserve. */
const MAX_RESERVE_SHARE = 3 / 4;
/** The shares of the free space at which new entries make a compaction worthwhile, and urgent. */
const NEW_SHARE = { worthwhile: 1 / 32, urgent: 1 / 4 };
/** An index of up to this many reserves is compacted in one go. Writes in between would repeat its work. */
const SMALL_RESERVES = 4;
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
  /** Levels 0 and 1, which LevelDB rewrites in one piece, and the bytes indexed when they were measured. */
  #top = { bytes: 0, indexedBytes: 0 };
  /** The bytes indexed when the disk became full, or when the last compaction began. */
  #since = { indexedBytes: 0, isCompacted: false };
  /** What the running evacuation will take, which other writes must leave to it. */
  #comingBytes = 0;
  #yields = false;
  /** The running compaction. */
  #run:
    | {
        readonly parts: CompactionPart[];
        readonly indexedBytes: number;
        readonly freeBytes: number;
      }
    | undefined;

  constructor(parts: IndexRoomParts) {
    this.#parts = parts;
  }

  /** The size of the index. It is 0 unless space is short. */
  get tableBytes(): number {
    return this.#tableBytes;
  }

  /**
   * The free space without which a compaction, ours or LevelDB's own, may fail the store. It rewrites
   * the top levels, and then a table with those below it.
   */
  get neededBytes(): number {
    const { reserveBytes, maxFileBytes, indexedBytes } = this.#parts;
    if (this.#tableBytes === 0) return 0;
    const topBytes = this.#top.bytes + indexedBytes() - this.#top.indexedBytes;
    const lowerBytes = Math.min(
      this.#tableBytes - this.#top.bytes,
      COMPACTED_TABLES * maxFileBytes,
    );
    return Math.min(topBytes + lowerBytes, MAX_RESERVE_SHARE * reserveBytes) + this.#comingBytes;
  }

  /** The free space that moves must leave. */
  get minBytes(): number {
    return NEED_SHARE.moves * this.neededBytes;
  }

  /**
   * Whether the next part goes before all other work, because the new entries could fill the disk.
   * A large index takes every second turn, so that it starves nothing.
   */
  takesTurn(): boolean {
    const yields = this.#yields;
    this.#yields = false;
    if (this.#run !== undefined && this.#isSmall && this.#hasNew(0)) return true;
    if (this.#freeBytes >= this.#parts.reserveBytes) return false;
    // A compaction moves nothing down if there is no lower level, so it needs new entries to go again.
    if (this.#top.bytes > NEW_SHARE.urgent * this.#freeBytes && this.isWorthwhile) return true;
    return !yields && this.#hasNew(NEW_SHARE.urgent);
  }

  get isWorthwhile(): boolean {
    if (this.#freeBytes >= ENOUGH_RESERVES * this.#parts.reserveBytes) return false;
    return this.#hasNew(this.#since.isCompacted ? NEW_SHARE.worthwhile : 0);
  }

  /** @throws KvError KV_STORE_FAILED */
  async measure(freeBytes: number, isShort: boolean): Promise<void> {
    const { index, indexedBytes, reserveBytes } = this.#parts;
    this.#freeBytes = freeBytes;
    this.#comingBytes = 0;
    const figures = isShort ? await index.figures() : { levels: [], memoryBytes: 0 };
    const levels = figures.levels.filter(({ level }) => level <= 1);
    this.#tableBytes = tableBytes(figures);
    this.#top = { bytes: tableBytes({ ...figures, levels }), indexedBytes: indexedBytes() };
    if (freeBytes < ENOUGH_RESERVES * reserveBytes) return;
    this.#since = { indexedBytes: indexedBytes(), isCompacted: false };
    this.#run = undefined;
  }

  /** Counts an evacuation's new entries into the need, until the next measurement. */
  expect(bytes: number): void {
    this.#comingBytes = Math.min(bytes, (1 - MAX_RESERVE_SHARE) * this.#parts.reserveBytes);
  }

  /** Compacts the next part, and returns the bytes that upkeep may now use. @throws KvError KV_STORE_FAILED */
  async compactPart(): Promise<number> {
    const { disk, index, indexedBytes } = this.#parts;
    const freeBytes = this.#freeBytes;
    if (this.#run === undefined) {
      const from = indexedBytes();
      await index.flush();
      const parts = await planCompaction(index, { namespaces: [], range: undefined, freeBytes });
      this.#run = { parts: parts.toReversed(), indexedBytes: from, freeBytes };
    }
    const run = this.#run;
    const part = run.parts.pop();
    if (part !== undefined) await index.compact(part);
    if (run.parts.length === 0) {
      this.#since = { indexedBytes: run.indexedBytes, isCompacted: true };
      this.#run = undefined;
    }
    const nowBytes = (await disk.freeBytes()) ?? freeBytes;
    this.#yields = !this.#isSmall;
    if (!this.#isSmall) return nowBytes - freeBytes;
    return run.parts.length === 0 ? nowBytes - run.freeBytes : 0;
  }

  get #isSmall(): boolean {
    return this.#tableBytes <= SMALL_RESERVES * this.#parts.reserveBytes;
  }

  #hasNew(share: number): boolean {
    const newBytes = this.#parts.indexedBytes() - this.#since.indexedBytes;
    const fits = this.#freeBytes >= NEED_SHARE.compaction * this.neededBytes;
    return this.#tableBytes > 0 && fits && newBytes >= share * this.#freeBytes;
  }
}
