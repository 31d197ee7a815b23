import type { KeyRange, StorageOptions } from '../../../env/storage.js';
import { volumeFor } from '../../../host/volume.js';
import { compareBytes } from '../../../stdx/bytes.js';
import type { LiveTables } from './tables/live-tables.js';
import type { ListedTable } from './tables/manifest.js';

type Range = Pick<KeyRange, 'gte' | 'lt'>;

/** A reserve of fewer tables has room for only one compaction at a time. */
const ROOMY_TABLES = 40;
/** Besides the largest table, a compaction rewrites up to this many. */
const OTHER_TABLES = 11;
/** Above this many reserves, the disk has room for the compactions that LevelDB starts by itself. */
const ROOMY_RESERVES = 4;
/** Half of the size at which LevelDB starts on level 1. The other half is for writes in the meantime. */
const TOP_BYTES = 5 * 1024 * 1024;
/** Only a flush, or a node with other sizes, writes a table of this many times the usual size. */
const OVERSIZE = 2;
/** No store has a key this long. */
const UNUSED_KEY_BYTES = 16 * 1024;

export interface CompactionStepsParts {
  readonly path: string;
  readonly options: StorageOptions;
  readonly tables: LiveTables;
  readonly closing: AbortSignal;
  /** Runs one `CompactRange`, and switches to its tables. */
  readonly compact: (gte: Uint8Array, lt: Uint8Array) => Promise<void>;
  /** Writes the deletion of a key that does not exist. */
  readonly touch: (key: Uint8Array) => Promise<void>;
}

/**
 * Keeps compactions within the reserve. The tables that one replaces stay open until they are
 * verified, but LevelDB starts the next at once. A tight reserve therefore gets one at a time.
 */
export class CompactionSteps {
  readonly #parts: CompactionStepsParts;
  readonly #isTight: boolean;

  constructor(parts: CompactionStepsParts) {
    const { reserveBytes = 0, maxFileBytes } = parts.options;
    this.#parts = parts;
    this.#isTight = reserveBytes > 0 && reserveBytes < ROOMY_TABLES * maxFileBytes;
  }

  /** Compacts a range through all levels. */
  async compact(range: Range): Promise<void> {
    const deepest = this.#parts.tables.current.runs.at(-1)?.level ?? 0;
    if (this.#isTight)
      for (let level = 0; level < Math.max(2, deepest); level++) await this.#pushDown(level, range);
    if (!this.#isTight || deepest > 2) await this.#parts.compact(range.gte, range.lt);
    await this.#splitOversized(range);
  }

  /** On a nearly full disk, empties the top levels before LevelDB starts a series of compactions. */
  async forestall(): Promise<void> {
    if (!this.#isTight) return;
    const topBytes = bytesOf([...this.#listedIn(0), ...this.#listedIn(1)]);
    if (topBytes < TOP_BYTES) return;
    const { options, tables } = this.#parts;
    const { reserveBytes = 0, maxFileBytes } = options;
    const indexBytes = bytesOf(this.#listedIn());
    const freeBytes = await this.#freeBytes();
    if (freeBytes >= Math.min(ROOMY_RESERVES * reserveBytes, reserveBytes + 2 * indexBytes)) return;
    const stepBytes = topBytes + tables.current.largestBytes + OTHER_TABLES * maxFileBytes;
    if (freeBytes < Math.min(indexBytes, stepBytes)) return;
    for (const level of [0, 1]) await this.#pushDown(level);
  }

  async #pushDown(level: number, range?: Range): Promise<void> {
    for (const table of this.#listedIn(level)) {
      if (range !== undefined && !overlaps(table, range)) continue;
      const key = range && compareBytes(table.firstKey, range.gte) < 0 ? range.gte : table.firstKey;
      // Each step merges new writes into level 1, so another table may hold the key by now.
      const holds = ({ firstKey, lastKey }: ListedTable): boolean =>
        compareBytes(firstKey, key) <= 0 && compareBytes(lastKey, key) >= 0;
      if (this.#parts.closing.aborted) return;
      if (this.#listedIn(level).some(holds)) await this.#parts.compact(key, key);
    }
  }

  /** LevelDB rewrites a table of the deepest level only if a newer key falls into it. */
  async #splitOversized(range: Range): Promise<void> {
    const { options, closing, touch, compact } = this.#parts;
    const maxBytes = OVERSIZE * options.maxFileBytes;
    if (options.reserveBytes === undefined) return;
    const ofLevel0 = new Set(this.#listedIn(0));
    for (const table of this.#listedIn()) {
      if (table.bytes <= maxBytes || ofLevel0.has(table) || !overlaps(table, range)) continue;
      if (closing.aborted || (await this.#freeBytes()) < table.bytes + maxBytes) return;
      const key = new Uint8Array(table.firstKey.length + UNUSED_KEY_BYTES);
      key.set(table.firstKey);
      await touch(key);
      await compact(key, key);
    }
  }

  /** The tables of one level, or of all. */
  #listedIn(level?: number): readonly ListedTable[] {
    return this.#parts.tables.current.runs
      .flatMap((run) => (level === undefined || run.level === level ? run.tables : []))
      .map(({ listed }) => listed);
  }

  async #freeBytes(): Promise<number> {
    return (await volumeFor(this.#parts.path))?.freeBytes ?? Infinity;
  }
}

function overlaps({ firstKey, lastKey }: ListedTable, { gte, lt }: Range): boolean {
  return compareBytes(firstKey, lt) < 0 && compareBytes(lastKey, gte) >= 0;
}

function bytesOf(tables: readonly ListedTable[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0);
}
