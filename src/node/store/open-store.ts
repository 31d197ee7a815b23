import { assert } from '../../stdx/assert.js';
import { AbsenceCheck } from './absence-check.js';
import { HashTree } from './hash-tree/hash-tree.js';
import { Store, type StoreParts } from './store.js';

/** The records of a node, and the hashes by which they are compared. */
export interface OpenedStore {
  readonly store: Store;
  readonly grid: HashTree;
}

/** Opens a shard together with its hash grid; the grid must be stopped before the store is closed. @throws as `Store.open` */
export async function openStore(parts: Omit<StoreParts, 'derivations'>): Promise<OpenedStore> {
  const { env } = parts;
  const log = env.log.child('grid');
  const opened: HashTree[] = [];
  const store = await Store.open({
    ...parts,
    derivations: async (storage, last) => {
      const grid = await HashTree.open({ env: { ...env, log }, storage }, last);
      opened.push(grid);
      return opened;
    },
  });
  const [grid] = opened;
  assert(grid !== undefined, 'it was opened with the store');
  grid.start(store);
  const onDamage = (detail: string): void => {
    store.reportIndexDamage(detail);
  };
  store.checkAbsences(new AbsenceCheck({ clock: env.clock, grid, onDamage }));
  return { store, grid };
}
