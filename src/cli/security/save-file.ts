import { link, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { KvError } from '../../core/errors.js';
import { makeDirectory, syncDirectory } from '../../node/io/files/directories.js';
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
