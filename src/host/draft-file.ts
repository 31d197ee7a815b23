import { link, open, rename, rm, type FileHandle } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemCode } from './file-errors.js';

/** Errors of `sync` that mean the file system has no such operation. */
const NO_SYNC = ['EINVAL', 'ENOTSUP', 'ENOSYS'];
/** Errors of `link` on FAT, Android, and shared folders. Windows reports FAT as EISDIR. */
const NO_LINKS = ['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EINVAL', 'EISDIR', 'EXDEV', 'EMLINK'];
/** Windows refuses a rename while a virus scanner or an indexer has either file open. */
const IN_USE = ['EPERM', 'EACCES', 'EBUSY'];
const RENAME_WAITS_MS = [10, 20, 50, 100, 200, 400, 800];

/**
 * Syncs and closes a file that was written under a temporary name. Shared folders cannot rename an
 * open file, and network file systems may report a lost write only when it is closed.
 */
export async function closeDraft(file: FileHandle): Promise<void> {
  await file.sync().catch((error: unknown) => {
    if (!NO_SYNC.includes(systemCode(error))) throw error;
  });
  await file.close();
}

/** Moves a closed file to its place, replacing any file there. */
export async function replaceWith(draft: string, path: string): Promise<void> {
  for (const waitMs of process.platform === 'win32' ? RENAME_WAITS_MS : []) {
    try {
      await rename(draft, path);
      return;
    } catch (error) {
      if (!IN_USE.includes(systemCode(error))) throw error;
    }
    await sleep(waitMs);
  }
  await rename(draft, path);
}

/** Puts a closed file in its place, or fails with EEXIST. The caller then removes `draft`. */
export async function createFrom(draft: string, path: string): Promise<void> {
  try {
    await link(draft, path);
    return;
  } catch (error) {
    if (!NO_LINKS.includes(systemCode(error))) throw error;
  }
  // Without hard links, an empty file reserves the name until the rename.
  const reserved = await open(path, 'wx', 0o600);
  try {
    await reserved.close();
    await replaceWith(draft, path);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}
