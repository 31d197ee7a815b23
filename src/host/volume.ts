import { execFile } from 'node:child_process';
import { stat, statfs, unlink, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { errorCode } from '../stdx/as-error.js';

/** The size of a file system, and the part that an unprivileged process may still use. */
export interface Volume {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** What `statfs` reports. Only the newest releases of Node.js have `frsize`. */
interface Blocks {
  readonly bsize: number;
  readonly frsize?: number | undefined;
  readonly blocks: number;
  readonly bavail: number;
}

/** No file system uses a transfer size this small with another unit. */
const PAGE_BYTES = 4096;
const MIN_INODES = 16;
const STAT_TIMEOUT_MS = 5_000;

/** The unit of each device that needed asking. It never changes while the device is mounted. */
const units = new Map<number, Promise<number | undefined>>();

/** Measures the file system of a path. */
export async function volumeOf(path: string, counts = statfs(path)): Promise<Volume> {
  return await sizesOf(await counts, async () => {
    const { dev } = await stat(path);
    const unit = units.get(dev) ?? statFragmentSize(path);
    units.set(dev, unit);
    return await unit;
  });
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

/**
 * Converts block counts to bytes. They count fragments, but on Linux `bsize` is the preferred
 * transfer size, which virtiofs reports 256 times larger. Elsewhere the two are the same.
 */
export async function sizesOf(
  { bsize, frsize, blocks, bavail }: Blocks,
  fetchUnit: () => Promise<number | undefined>,
): Promise<Volume> {
  const isUncertain = !frsize && bsize > PAGE_BYTES;
  const unit = (isUncertain ? await fetchUnit() : frsize) || bsize;
  return { totalBytes: blocks * unit, freeBytes: bavail * unit };
}

/** Asks `stat` of coreutils or BusyBox. Undefined if neither is there. */
export async function statFragmentSize(path: string): Promise<number | undefined> {
  if (process.platform !== 'linux') return undefined;
  const pending = promisify(execFile)('stat', ['-f', '-c', '%S', resolve(path)], {
    timeout: STAT_TIMEOUT_MS,
  });
  return await pending.then(
    ({ stdout }) => (/^[1-9]\d*\n$/.test(stdout) ? Number(stdout) : undefined),
    () => undefined,
  );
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
