import type { Storage } from '../../../env/storage.js';
import { planCompaction, type CompactionPart } from '../../upkeep/compaction.js';
import { hasSmallIndex, type CollectorState } from './next-work.js';
import type { SpaceAccount } from './space-account.js';

export interface IndexCompactionParts {
  readonly index: Storage;
  readonly account: SpaceAccount;
  /** Bytes written to the index since startup. */
  readonly indexedBytes: () => number;
}

/**
 * Gives back the index's space on a full disk. Every move, delete and removal adds an entry to the
 * index, and LevelDB drops the one that it replaces only when further writes push it down.
 */
export class IndexCompaction {
  readonly #parts: IndexCompactionParts;
  /** The bytes indexed when the disk became full, or when the last compaction began. */
  #since = { indexedBytes: 0, isCompacted: false };
  #run: { parts: CompactionPart[]; indexedBytes: number; freeBytes: number } | undefined;

  constructor(parts: IndexCompactionParts) {
    this.#parts = parts;
  }

  get state(): CollectorState['index'] {
    const { indexedBytes, isCompacted } = this.#since;
    const newBytes = this.#parts.indexedBytes() - indexedBytes;
    return { newBytes, isCompacted, isRunning: this.#run !== undefined };
  }

  /** Call it while the disk has room for writes. */
  reset(): void {
    this.#since = { indexedBytes: this.#parts.indexedBytes(), isCompacted: false };
    this.#run = undefined;
  }

  /** Compacts the next part, and repays upkeep what that has freed. @throws KvError KV_STORE_FAILED */
  async compactPart(): Promise<void> {
    const { account, index, indexedBytes } = this.#parts;
    const before = account.snapshot();
    const { freeBytes } = before;
    if (this.#run === undefined) {
      const from = indexedBytes();
      await index.flush();
      const parts = await planCompaction(index, { namespaces: [], range: undefined, freeBytes });
      this.#run = { parts: parts.toReversed(), indexedBytes: from, freeBytes };
    }
    const run = this.#run;
    const part = run.parts.pop();
    if (part !== undefined) await index.compact(part);
    await account.measure();
    const nowBytes = account.snapshot().freeBytes;
    if (!hasSmallIndex(before)) account.repay(nowBytes - freeBytes);
    if (run.parts.length > 0) return;
    if (hasSmallIndex(before)) account.repay(nowBytes - run.freeBytes);
    this.#since = { indexedBytes: run.indexedBytes, isCompacted: true };
    this.#run = undefined;
  }
}
