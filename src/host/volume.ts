import { statfs, unlink, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { errorCode } from '../stdx/as-error.js';

/** The size of a file system, and the part that an unprivileged process may still use. */
export interface Volume {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

const MIN_INODES = 16;

/**
 * Measures the file system of a path. Its counts are of fragments. `bsize` is only the preferred
 * transfer size, which virtiofs reports 256 times larger.
 */
export async function volumeOf(path: string, counts = statfs(path)): Promise<Volume> {
  const { bsize, frsize, blocks, bavail } = await counts;
  const unit = frsize || bsize;
  return { totalBytes: blocks * unit, freeBytes: bavail * unit };
}

/** Measures the file system on which a path is or would be created. Undefined if that fails. */
export async function volumeFor(path: string): Promise<Volume | undefined> {
  const absolute = resolve(path);
  const parent = dirname(absolute);
  return await volumeOf(absolute).catch((error: unknown) => {
    const isMissing = errorCode(error) === 'ENOENT';
    return isMissing && parent !== absolute ? volumeFor(parent) : undefined;
  });
}

/** Whether a directory's file system has too few inodes for a store to work. False if unknown. */
export async function lacksInodes(directory: string, counts = statfs(directory)): Promise<boolean> {
  const trial = join(directory, 'inode.new');
  try {
    const { files, ffree } = await counts;
    if (files === 0 || ffree !== 0) return files > 0 && ffree > 0 && ffree < MIN_INODES;
    // Some network file systems always report none.
    await writeFile(trial, '');
    await unlink(trial);
    return false;
  } catch (error) {
    return errorCode(error) === 'ENOSPC';
  }
}
