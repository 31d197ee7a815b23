import { statSync } from 'node:fs';
import { link, open, rename, rm, type FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import { KvError } from '../../core/errors.js';
import { makeDirectory, syncDirectory } from '../../node/io/files/directories.js';
import { isPrivate } from '../../node/io/files/secret-file.js';
import { asError } from '../../stdx/as-error.js';

/**
 * Writes a file durably and atomically. Only certificates are readable by others.
 * @param how `create` fails if the file exists
 * @throws KvError KV_IO_FAILED
 */
export async function saveFile(
  path: string,
  text: string,
  how: 'create' | 'replace' = 'replace',
): Promise<void> {
  const temporary = `${path}.${process.pid}.new`;
  try {
    await makeDirectory(dirname(path));
    const file = await open(temporary, 'wx', path.endsWith('.crt') ? 0o644 : 0o600);
    try {
      await file.writeFile(text);
      await keepOwner(file, path);
      await file.sync();
      await (how === 'create' ? link : rename)(temporary, path);
    } finally {
      await file.close();
      await rm(temporary, { force: true });
    }
    await syncDirectory(dirname(path));
  } catch (cause) {
    throw new KvError('KV_IO_FAILED', `cannot write ${path}: ${asError(cause).message}`, { cause });
  }
}

/** When root renews a node's files in place, the node's own user must still be able to read them. */
async function keepOwner(file: FileHandle, path: string): Promise<void> {
  const old = process.getuid?.() === 0 ? statSync(path, { throwIfNoEntry: false }) : undefined;
  if (old === undefined) return;
  await file.chown(old.uid, old.gid);
  if (isPrivate(old, [old.gid])) await file.chmod(old.mode & 0o777);
}
