import { mkdir, open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from '../stdx/as-error.js';

/** Errors that mean a system cannot sync directories: EPERM on Windows, EINVAL on some mounts. */
const UNSUPPORTED: readonly unknown[] = ['EPERM', 'EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF', 'EISDIR'];

/** Thrown where a directory cannot be synced at all, as opposed to a sync that failed. */
export class SyncUnsupported extends Error {
  override readonly name = 'SyncUnsupported';

  constructor(path: string, cause: unknown) {
    const code = errorCode(cause);
    super(`this system cannot sync ${path} (${code}), so a power cut could lose files`, { cause });
  }
}

/**
 * Creates a directory and its ancestors durably. Syncs each parent, so that files later synced in
 * the directory survive a crash. Avoids Node's recursive mkdir, which loops forever on file systems
 * such as /proc.
 */
export async function makeDirectory(path: string, sync = syncDirectory): Promise<void> {
  const parent = dirname(path);
  try {
    await mkdir(path);
  } catch (error) {
    const isMissing = errorCode(error) === 'ENOENT';
    // For the root of a drive, Windows reports EPERM instead of EEXIST.
    if (!isMissing && (await stat(path).catch(() => undefined))?.isDirectory() === true) return;
    if (!isMissing || parent === path) throw error;
    await makeDirectory(parent, sync);
    await mkdir(path).catch((again: unknown) => {
      // Nodes that share a backup directory create it at the same time.
      if (errorCode(again) !== 'EEXIST') throw again;
    });
  }
  await sync(parent);
}

/** Makes a directory's entries durable. @throws SyncUnsupported, or a system error */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    await directory.sync().finally(() => directory.close());
  } catch (error) {
    throw UNSUPPORTED.includes(errorCode(error)) ? new SyncUnsupported(path, error) : error;
  }
}

/** Syncs a directory if the system can, and this user may read it. Never use it for a node's data. */
export async function trySyncDirectory(path: string): Promise<void> {
  await syncDirectory(path).catch((error: unknown) => {
    if (!(error instanceof SyncUnsupported) && errorCode(error) !== 'EACCES') throw error;
  });
}
