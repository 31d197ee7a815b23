import { constants } from 'node:os';
import { KvError } from '../core/errors.js';
import { asError, errorCode } from '../stdx/as-error.js';

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist',
  ENOTDIR: 'a part of the path is not a directory',
  EEXIST: 'a file is in the way',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the file system is read-only',
  ENOSPC: 'the disk is full',
  EMFILE: 'too many open files; raise `ulimit -n`',
  EDQUOT: 'the disk quota is used up',
};

/** Like `errorCode`, but also names the errors that Node.js calls "Unknown system error". */
export function systemErrorCode(error: unknown): string {
  const errno = error instanceof Error && 'errno' in error ? error.errno : undefined;
  const unnamed = ['EDQUOT', 'ESTALE'] as const;
  return unnamed.find((name) => errno === -constants.errno[name]) ?? errorCode(error);
}

/** Words a system error as `cannot ACTION: cause`. A coded error is returned as it is. */
export function fileFailure(action: string, cause: unknown): KvError {
  if (cause instanceof KvError) return cause;
  const why = CAUSES[systemErrorCode(cause)] ?? asError(cause).message;
  return new KvError('KV_IO_FAILED', `cannot ${action}: ${why}`, { cause });
}

/** Whether a file does not exist. NFS reports ESTALE for one that another host has just deleted. */
export function isMissing(error: unknown): boolean {
  return ['ENOENT', 'ESTALE'].includes(systemErrorCode(error));
}

/**
 * Resolves to undefined if the operation fails because its file does not exist. A path that leads
 * through a file is an error unless `also` allows it, or a misplaced directory would look empty.
 */
export async function unlessMissing<T>(
  operation: Promise<T>,
  also?: 'ENOTDIR',
): Promise<T | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (isMissing(error) || errorCode(error) === also) return undefined;
    throw error;
  }
}
