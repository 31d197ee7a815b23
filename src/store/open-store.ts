import { assert } from '../stdx/assert.js';
import { HashTree } from './hash-tree/hash-tree.js';
import { Store, type StoreParts } from './store.js';

/** A node's records, and the hash tree used to compare them with other replicas. */
export interface OpenedStore {
  readonly store: Store;
  readonly hashTree: HashTree;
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
  const opened: HashTree[] = [];
  const store = await Store.open({
    ...parts,
    derivations: async (storage, last) => {
      const hashTree = await HashTree.open({ env: { ...env, log }, storage, cacheBytes }, last);
      opened.push(hashTree);
      return opened;
    },
  });
  const [hashTree] = opened;
  assert(hashTree !== undefined, 'the hash tree was opened with the store');
  hashTree.start(store);
  return { store, hashTree };
}
