import { chmod, mkdir, open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from '../stdx/as-error.js';

/** Errors that mean a system cannot sync directories: EPERM on Windows, EINVAL on some mounts. */
const UNSUPPORTED: readonly unknown[] = ['EPERM', 'EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF', 'EISDIR'];

const OTHERS = 0o007;
const SET_GROUP_ID = 0o2000;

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

/**
 * Like `makeDirectory`, but closes a new directory to other accounts. Its group keeps the access
 * that an operator has arranged: by a umask that shuts others out, as the systemd unit does, or by
 * the parent's set-group-ID bit, as Kubernetes does for an `fsGroup`.
 */
export async function makePrivateDirectory(path: string, sync = syncDirectory): Promise<void> {
  if ((await stat(path).catch(() => undefined))?.isDirectory() === true) return;
  await makeDirectory(path, sync);
  await closeToOthers(path);
}

/** Gives a directory that is open to other accounts the mode of `makePrivateDirectory`. */
export async function closeToOthers(path: string): Promise<void> {
  const { mode } = await stat(path);
  if ((mode & OTHERS) === 0) return;
  await chmod(path, mode & ((mode & SET_GROUP_ID) === 0 ? 0o700 : 0o2770)).catch(
    (error: unknown) => {
      // FAT and some shared folders have no modes. A node warns of its open directory.
      if (!UNSUPPORTED.includes(errorCode(error))) throw error;
    },
  );
}

/** Whether accounts other than the owner and the group have any access. False if it is missing. */
export async function isOpenToOthers(path: string): Promise<boolean> {
  const { mode = 0 } = (await stat(path).catch(() => undefined)) ?? {};
  return process.platform !== 'win32' && (mode & OTHERS) !== 0;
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
