import { open, realpath, stat, type FileHandle } from 'node:fs/promises';
import { uniqueDraft, writeViaDraft } from '../../host/draft-file.js';
import { unlessMissing } from '../../host/file-errors.js';
import { ReaderGone } from '../output/output.js';
import { fileError } from './file-errors.js';

/**
 * Writes a file under a temporary name and renames it when `fill` has finished, so the path never
 * holds part of the content. A device or named pipe is written directly. Only the owner can read the
 * file, unless it replaces one that was shared with a group and nobody else.
 * @throws KvError KV_IO_FAILED, ReaderGone, or what `fill` throws
 */
export async function writeAtomically<T>(
  path: string,
  fill: (write: (text: string | Uint8Array) => Promise<void>) => Promise<T>,
): Promise<T> {
  const fail = (cause: unknown): never => {
    if ((cause as NodeJS.ErrnoException).code === 'EPIPE') throw new ReaderGone();
    throw fileError(`write ${path}`, cause);
  };
  let fillError: unknown;
  const fillFile = (file: FileHandle): Promise<T> =>
    fill((text) => file.appendFile(text).catch(fail)).catch((error: unknown) => {
      fillError = error;
      throw error;
    });
  try {
    const old = await unlessMissing(stat(path));
    if (old?.isFile() === false) {
      const device = await open(path, 'w');
      return await fillFile(device).finally(() => device.close());
    }
    // Replace the target of a symbolic link, not the link.
    const target = old === undefined ? path : await realpath(path);
    const draft = uniqueDraft(target, 'partial');
    const mode = old !== undefined && (old.mode & 0o007) === 0 ? old.mode & 0o770 : 0o600;
    return await writeViaDraft(target, { draft, mode, sync: 'if-supported' }, fillFile);
  } catch (error) {
    if (error === fillError) throw error;
    return fail(error);
  }
}
