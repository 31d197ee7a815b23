import { DATA_KEYS } from '../../core/version/data-key.js';
import type { Storage } from '../../env/storage.js';
import { isEmpty } from '../is-empty.js';
import { unseal } from '../system-keys.js';
import { decodeDelta } from './tree-delta.js';
import * as keys from './tree-keys.js';
import { TreePages, type FoundTree, type TreePagesParts } from './tree-pages.js';
import { decodeState, type TreeState } from './tree-state.js';

export interface RecoveredTree {
  readonly pages: TreePages;
  /** The state or a delta was unreadable, so the whole tree is rebuilt. */
  readonly isGivenUp: boolean;
}

/**
 * Recovers the hash tree of a storage whose last batch was `last`, by replaying deltas onto the
 * stored pages. A missing or damaged tree is set up to be rebuilt from the records.
 */
export async function recoverTree(parts: TreePagesParts, last: number): Promise<RecoveredTree> {
  const { storage } = parts;
  const found = await readState(storage, last + 1);
  if (found !== 'damaged') {
    const pages = new TreePages(parts, found);
    if (await replayDeltas(storage, pages, last)) return { pages, isGivenUp: false };
  }
  const state = { since: last + 1, next: 0 };
  const pages = new TreePages(parts, { state, isNew: true, unknown: [] });
  for await (const { key, value } of storage.iterate(keys.DELTAS))
    pages.log.add(keys.sequenceOfDelta(key), key.length + value.length);
  return { pages, isGivenUp: true };
}

async function readState(storage: Storage, since: number): Promise<FoundTree | 'damaged'> {
  const stored = await storage.get(keys.STATE_KEY);
  if (stored === undefined) {
    const state = { since, next: (await isEmpty(storage, DATA_KEYS)) ? Infinity : 0 };
    return { state, isNew: true, unknown: [] };
  }
  const state: TreeState | undefined = decodeState(stored);
  if (state === undefined) return 'damaged';
  const unknown: keys.PageId[] = [];
  for await (const { key } of storage.iterate(keys.UNKNOWN_PAGES))
    if (keys.pageIdOfKey(key) < state.next) unknown.push(keys.pageIdOfKey(key));
  return { state, isNew: false, unknown };
}

/** Applies each delta to the pages that are older than it. Returns false if a delta is damaged. */
async function replayDeltas(storage: Storage, pages: TreePages, last: number): Promise<boolean> {
  for await (const { key, value } of storage.iterate(keys.DELTAS)) {
    const sequence = keys.sequenceOfDelta(key);
    pages.log.add(sequence, key.length + value.length);
    if (sequence < pages.since) continue;
    const body = unseal(key, value);
    const deltas = body && decodeDelta(body);
    if (deltas === undefined) return false;
    const ids = new Set(deltas.map(({ namespace, leaf }) => keys.pageIdOf(namespace, leaf)));
    const loaded = await pages.loader.load([...ids].filter((id) => pages.isKnown(id)));
    pages.replay(deltas, sequence);
    pages.loader.release(loaded);
    pages.cache.trim(last);
  }
  return true;
}
