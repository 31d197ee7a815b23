import type { KeyRange, Storage } from '../env/storage.js';

/** Whether the storage has no key in a range. */
export async function isEmpty(
  storage: Pick<Storage, 'iterate'>,
  { gte, lt }: Pick<KeyRange, 'gte' | 'lt'>,
): Promise<boolean> {
  for await (const _ of storage.iterate({ gte, lt, limit: 1 })) return false;
  return true;
}
