import { readdir } from 'node:fs/promises';
import { errorCode } from '../../../stdx/as-error.js';

const FIRST_MANIFEST = 'MANIFEST-000001';
const STORE_FILE = /^(?:\d+\.(?:log|ldb|sst)|MANIFEST-\d+)$/;

/**
 * Whether a store has lost its CURRENT file. LevelDB would treat it as new and delete its tables.
 * Set `mustExist` if the store is known to exist, whatever the folder contains.
 */
export async function isHeadless(path: string, mustExist = false): Promise<boolean> {
  const names = await readdir(path).catch((error: unknown): string[] => {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  });
  if (names.includes('CURRENT')) return false;
  const files = names.filter((name) => STORE_FILE.test(name));
  // A process killed during its first start can leave just the first MANIFEST, with no data
  // written.
  return mustExist || files.some((name) => name !== FIRST_MANIFEST);
}
