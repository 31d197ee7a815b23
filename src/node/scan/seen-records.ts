import { hashAt, NO_RECORDS, sameHash, xorOf } from '../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { RecordHead } from '../../core/version/record.js';
import type { Hash64 } from '../../stdx/hash64.js';
import type { HashTree } from '../store/hash-tree/hash-tree.js';
import { itemHash } from '../store/hash-tree/item-hash.js';

/**
 * Hashes the records that the index showed in one run of slots. LevelDB silently skips a damaged
 * block, and only the hash tree can tell that from an empty stretch.
 */
export class SeenRecords {
  readonly #bySlot = new Map<number, Hash64>();
  readonly #byPage = new Map<number, Hash64>();

  add(dataKey: Uint8Array, record: RecordHead): void {
    const slot = slotOf(tokenOfData(dataKey));
    const hash = itemHash(dataKey, record);
    this.#bySlot.set(slot, xorOf(this.#bySlot.get(slot) ?? NO_RECORDS, hash));
    this.#byPage.set(pageOf(slot), xorOf(this.#byPage.get(pageOf(slot)) ?? NO_RECORDS, hash));
  }

  /**
   * Returns the slots whose leaves differ from what was seen: because of damage, a concurrent
   * write, or because only part of the slot was read. As in a read, an unknown leaf is trusted.
   */
  async differing(
    tree: Pick<HashTree, 'roots' | 'leaves'>,
    namespace: number,
    run: SlotRun,
  ): Promise<readonly number[]> {
    const pieces = splitAtPages(run);
    const roots = await tree.roots(
      namespace,
      pieces.map((piece) => [piece]),
    );
    const slots: number[] = [];
    for (const [at, piece] of pieces.entries()) {
      const seen = this.#byPage.get(pageOf(piece.from)) ?? NO_RECORDS;
      if (roots !== undefined && sameHash(roots[at]!, seen)) continue;
      const leaves = await tree.leaves(namespace, [piece]);
      if (leaves === undefined) continue;
      for (let slot = piece.from; slot < piece.to; slot++)
        if (!sameHash(hashAt(leaves, slot - piece.from), this.#bySlot.get(slot) ?? NO_RECORDS))
          slots.push(slot);
    }
    return slots;
  }
}

function pageOf(slot: number): number {
  return Math.floor(slot / PAGE_LEAVES);
}

function splitAtPages({ from, to }: SlotRun): readonly SlotRun[] {
  const pieces: SlotRun[] = [];
  for (let start = from; start < to;) {
    const end = Math.min(to, (pageOf(start) + 1) * PAGE_LEAVES);
    pieces.push({ from: start, to: end });
    start = end;
  }
  return pieces;
}
