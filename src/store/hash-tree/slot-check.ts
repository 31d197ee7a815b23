import { hashAt, NO_RECORDS, sameHash } from '../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { hex32 } from '../../stdx/bytes.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { dataOfSlots } from '../data-range.js';
import type { PageScanner } from './page-scanner.js';
import { pageIdOf, slotIdOf, slotOfId, type SlotId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

/** How a slot's records compare with its leaf. `corrupt`: a record is unreadable. `unknown`: the leaf is still being computed. */
export type SlotState = 'intact' | 'differs' | 'corrupt' | 'unknown';

export interface SlotCheckParts {
  readonly pages: TreePages;
  readonly scanner: PageScanner;
}

/** Compares one leaf with the heads of its records. Concurrent writes neither hide nor cause a difference. @throws KvError */
export async function compareSlot(
  { pages, scanner }: SlotCheckParts,
  namespace: number,
  slot: number,
): Promise<SlotState> {
  const range = dataOfSlots(namespace, { from: slot, to: slot + 1 });
  const place = slot % PAGE_LEAVES;
  const state = await scanner.scan({ id: pageIdOf(namespace, slot), range }, (scan) =>
    withLeaf(pages, slotIdOf(namespace, slot), (leaf): SlotState => {
      if (scan.watch.isBroken) return 'unknown';
      if (scan.isUnreadable(place)) return 'corrupt';
      return sameHash(leaf, hashAt(scan.now(), place)) ? 'intact' : 'differs';
    }),
  );
  return state ?? 'unknown';
}

/** Describes a slot whose records do not add up to its leaf. */
export function hiddenRecordsText(id: SlotId): string {
  const { namespace, slot } = slotOfId(id);
  return `The index hides records of namespace ${namespace} near token ${hex32(slot * SLOT_SIZE)}`;
}

/** Calls `use` with the current leaf. Returns undefined if its page is unknown. */
export async function withLeaf<T>(
  pages: TreePages,
  slotId: SlotId,
  use: (leaf: Hash64) => T,
): Promise<T | undefined> {
  const { namespace, slot } = slotOfId(slotId);
  const id = pageIdOf(namespace, slot);
  if (!pages.isKnown(id)) return undefined;
  const loaded = await pages.loader.load([id]);
  pages.loader.release(loaded);
  const [page] = loaded;
  if (page?.isLoaded !== true || !pages.isKnown(id)) return undefined;
  return use(page.leaves === undefined ? NO_RECORDS : hashAt(page.leaves, slot % PAGE_LEAVES));
}
