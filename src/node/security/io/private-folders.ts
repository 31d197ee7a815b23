import { chmod, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../../env/log.js';
import { isOpenToOthers } from '../../../host/directories.js';
import { errorMessage } from '../../../stdx/as-error.js';

/** The folders that hold keys, values, users or audit records. */
const PRIVATE = /^(meta|audit|shard-\d+|log-\d+)$/;
const BUT_OTHERS = 0o7770;

/**
 * Closes the node's folders to other accounts, as a copy may have left them open. The data directory
 * keeps its mode, because it may be a place that others use too.
 */
export async function closeFolders(dataDir: string, log: Logger): Promise<void> {
  if (!(await isOpenToOthers(dataDir))) return;
  try {
    const names = (await readdir(dataDir)).filter((name) => PRIVATE.test(name));
    for (const path of names.map((name) => join(dataDir, name))) {
      if (await isOpenToOthers(path)) await chmod(path, (await stat(path)).mode & BUT_OTHERS);
      // Some file systems accept a mode and ignore it.
      if (await isOpenToOthers(path)) throw new Error(`${path} keeps its mode`);
    }
  } catch (error) {
    log.warn(
      `other accounts on this machine can read the data (${errorMessage(error)}): make the node's user the owner of ${dataDir}, or mount it with umask=077`,
    );
  }
}
