import { statSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import { KvError } from '../../core/errors.js';
import { makeDirectory, trySyncDirectory } from '../../host/directories.js';
import { uniqueDraft, writeViaDraft } from '../../host/draft-file.js';
import { isExposed, isPrivate } from '../../host/secret-file.js';
import { asError } from '../../stdx/as-error.js';

/**
 * Writes a file atomically, and as durably as the system allows. Only certificates are readable by
 * others.
 * @param how `create` fails if the file exists, or if it is a key that others could read
 * @throws KvError KV_IO_FAILED
 */
export async function saveFile(
  path: string,
  text: string,
  how: 'create' | 'replace' = 'replace',
): Promise<void> {
  const draft = uniqueDraft(path, 'new');
  const mustBeNew = how === 'create';
  const isPublic = path.endsWith('.crt');
  try {
    await makeDirectory(dirname(path), trySyncDirectory);
    const mode = isPublic ? 0o644 : 0o600;
    await writeViaDraft(path, { draft, mode, mustBeNew, sync: 'if-supported' }, async (file) => {
      if (mustBeNew && !isPublic && isExposed(await file.stat()))
        throw new Error(
          'this file system lets other users read it: mount it with umask=077, or choose another directory',
        );
      await file.writeFile(text);
      await keepOwner(file, path);
    });
    await trySyncDirectory(dirname(path));
  } catch (cause) {
    throw new KvError('KV_IO_FAILED', `cannot write ${path}: ${asError(cause).message}`, { cause });
  }
}

/** When root renews a node's files in place, the node's own user must still be able to read them. */
async function keepOwner(file: FileHandle, path: string): Promise<void> {
  const old = process.getuid?.() === 0 ? statSync(path, { throwIfNoEntry: false }) : undefined;
  if (old === undefined) return;
  // A mount with a fixed owner and mode may refuse even a change that changes nothing.
  const { uid, gid, mode } = await file.stat();
  if (uid !== old.uid || gid !== old.gid) await file.chown(old.uid, old.gid);
  if (mode !== old.mode && isPrivate(old, [old.gid])) await file.chmod(old.mode & 0o777);
}
