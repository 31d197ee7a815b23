import { randomBytes } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { link, open, rename, rm, type FileHandle } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorCode } from '../stdx/as-error.js';

/** Errors of `sync` that mean the file system has no such operation. */
const NO_SYNC = ['EINVAL', 'ENOTSUP', 'ENOSYS'];
/** Errors of `link` on FAT, Android, and shared folders. Windows reports FAT as EISDIR. */
const NO_LINKS = ['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EINVAL', 'EISDIR', 'EXDEV', 'EMLINK'];
/** Windows refuses a rename while a virus scanner or an indexer has either file open. */
const IN_USE = ['EPERM', 'EACCES', 'EBUSY'];
const RENAME_WAITS_MS = [10, 20, 50, 100, 200, 400, 800];

interface DraftOptions {
  /**
   * A temporary name that must be free, and is removed after a failure. The default, `PATH.new`, is
   * overwritten instead, and so suits only a file with one writer.
   */
  readonly draft?: string;
  readonly mode?: number;
  /** Whether to sync the content. The name is durable only once the caller syncs the directory. */
  readonly sync: 'always' | 'if-supported' | 'never';
  /** Fail with EEXIST instead of replacing a file. It needs a `draft`. */
  readonly mustBeNew?: boolean;
}

/**
 * Writes a file under a temporary name and then renames it, so the path never holds a part.
 * @throws a system error, or what `fill` throws
 */
export async function writeViaDraft<T>(
  path: string,
  options: DraftOptions,
  fill: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const { draft = `${path}.new`, mode, sync, mustBeNew = false } = options;
  const isReused = options.draft === undefined;
  const file = await open(draft, isReused ? 'w' : 'wx', mode);
  try {
    const result = await fill(file);
    if (sync !== 'never')
      await file.sync().catch((error: unknown) => {
        if (sync === 'always' || !NO_SYNC.includes(errorCode(error))) throw error;
      });
    // Shared folders cannot rename an open file, and NFS may report a lost write only now.
    await file.close();
    await (mustBeNew ? createFrom : replaceWith)(draft, path);
    if (mustBeNew) await rm(draft, { force: true });
    return result;
  } catch (error) {
    await file.close().finally(() => (isReused ? undefined : rm(draft, { force: true })));
    throw error;
  }
}

/** Replaces a small JSON file before it returns, atomically but without a sync. */
export function replaceJsonNow(path: string, value: object, draft = `${path}.new`): void {
  writeFileSync(draft, `${JSON.stringify(value, null, 2)}\n`);
  renameSync(draft, path);
}

/** A temporary name beside `path` that no other writer uses. */
export function uniqueDraft(path: string, suffix: string): string {
  return `${path}.${randomBytes(4).toString('hex')}.${suffix}`;
}

/** Moves a closed file to its place, replacing any file there. */
async function replaceWith(draft: string, path: string): Promise<void> {
  for (const waitMs of process.platform === 'win32' ? RENAME_WAITS_MS : []) {
    try {
      await rename(draft, path);
      return;
    } catch (error) {
      if (!IN_USE.includes(errorCode(error))) throw error;
    }
    await sleep(waitMs);
  }
  await rename(draft, path);
}

/** Puts a closed file in its place, or fails with EEXIST. The caller then removes `draft`. */
async function createFrom(draft: string, path: string): Promise<void> {
  try {
    await link(draft, path);
    return;
  } catch (error) {
    if (!NO_LINKS.includes(errorCode(error))) throw error;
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
