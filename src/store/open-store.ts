import { assert } from '../stdx/assert.js';
import { NoteLog } from './feed/note-log.js';
import { HashTree } from './hash-tree/hash-tree.js';
import type { StoreParts } from './opened-shard.js';
import { Store } from './store.js';

/** A node's records, and the hash tree used to compare them with other replicas. */
export interface OpenedStore {
  readonly store: Store;
  readonly hashTree: HashTree;
  readonly notes: NoteLog;
}

/**
 * Opens a shard and its hash tree. Stop the tree before closing the store.
 * @throws the same errors as `Store.open`
 */
export async function openStore(
  parts: Omit<StoreParts, 'derivations'> & { readonly treeCacheBytes?: number | undefined },
): Promise<OpenedStore> {
  const { env, treeCacheBytes: cacheBytes } = parts;
  const log = env.log.child('grid');
  let opened: Omit<OpenedStore, 'store'> | undefined;
  const store = await Store.open({
    ...parts,
    derivations: async (storage, last) => {
      const notes = await NoteLog.open(env, storage, last);
      const hashTree = await HashTree.open({ env: { ...env, log }, storage, cacheBytes }, last);
      opened = { hashTree, notes };
      return [hashTree, notes];
    },
  });
  assert(opened !== undefined, 'the hash tree was opened with the store');
  opened.hashTree.start(store);
  return { store, ...opened };
}
