import { randomBytes } from 'node:crypto';
import { open, realpath, rm, stat } from 'node:fs/promises';
import { closeDraft, replaceWith } from '../../host/draft-file.js';
import { ReaderGone } from '../output/output.js';
import { fileError, unlessMissing } from './file-errors.js';

/**
 * Writes a file under a temporary name and renames it when `fill` has finished, so the path never
 * holds part of the content. A device or named pipe is written directly.
 * @throws KvError KV_IO_FAILED, ReaderGone, or what `fill` throws
 */
export async function writeAtomically<T>(
  path: string,
  fill: (write: (text: string) => Promise<void>) => Promise<T>,
): Promise<T> {
  const fail = (cause: unknown): never => {
    if ((cause as NodeJS.ErrnoException).code === 'EPIPE') throw new ReaderGone();
    throw fileError(`write ${path}`, cause);
  };
  const old = await unlessMissing(stat(path)).catch(fail);
  const isDirect = old?.isFile() === false;
  // Replace the target of a symbolic link, not the link.
  const target = old?.isFile() === true ? await realpath(path).catch(fail) : path;
  const draft = isDirect ? path : `${target}.${randomBytes(4).toString('hex')}.partial`;
  const file = await open(draft, isDirect ? 'w' : 'wx', (old?.mode ?? 0o666) & 0o777).catch(fail);
  try {
    const result = await fill((text) => file.appendFile(text).catch(fail));
    if (isDirect) return result;
    await closeDraft(file).catch(fail);
    await replaceWith(draft, target).catch(fail);
    return result;
  } finally {
    await file
      .close()
      .finally(() => (isDirect ? undefined : rm(draft, { force: true })))
      .catch(fail);
  }
}
