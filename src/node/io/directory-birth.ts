import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { META_FOLDER } from '../wiring/open-directory.js';

/**
 * Returns when the file system created the `meta/` folder of an open data directory. A rename keeps
 * that time, and a copy does not. Undefined if the file system does not record it.
 */
export async function directoryBirth(dataDir: string): Promise<string | undefined> {
  const root = await stat(dataDir, { bigint: true });
  // Without birth times, Node.js reports zero or the time of the last change, which the start made.
  if (root.birthtimeNs === 0n || root.birthtimeNs === root.ctimeNs) return undefined;
  return String((await stat(join(dataDir, META_FOLDER), { bigint: true })).birthtimeNs);
}
