import { constants, lstat, open, rename, rm, stat } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { KvError } from '../../../core/errors.js';
import { BUDGET } from '../../../core/pace-limits.js';
import type { Transfer } from '../../../env/backup-files.js';
import { COPY_SUFFIX, PRIVATE_FILE } from '../../../host/backup/layout.js';
import { UncachedFile } from '../../../host/backup/uncached-file.js';
import { unlessMissing } from '../../../host/file-errors.js';
import { CHUNK_BYTES, SYNC_BYTES } from '../../../host/objects/directory-store.js';

interface Copy {
  readonly source: string;
  readonly target: string;
  readonly bytes: number;
}

/**
 * Copies a segment, syncs it and reads it back. The target's name appears only if the copy equals
 * the original. An existing target is replaced and never written to, because it may be a hard link.
 */
export async function copySegment(copy: Copy, transfer: Transfer): Promise<void> {
  const temporary = `${copy.target}${COPY_SUFFIX}`;
  const draft = { ...copy, target: temporary };
  const keptBytes = await resumableBytes(draft);
  // A power cut may have damaged the part that was kept.
  let isEqual = keptBytes > 0 && (await copyFrom(keptBytes, draft, transfer));
  if (!isEqual) {
    if (keptBytes > 0) transfer.count('copiedBytes', -copy.bytes);
    await rm(temporary, { force: true });
    isEqual = await copyFrom(0, draft, transfer);
  }
  if (!isEqual) {
    await rm(temporary);
    throw new KvError('KV_IO_FAILED', `${temporary} differs from its original: check that disk`);
  }
  await rename(temporary, copy.target);
}

/**
 * Returns how many bytes of an interrupted copy can be kept, in whole chunks. A file with other
 * hard links counts as empty, because writing to it would change them too.
 */
async function resumableBytes({ target, bytes }: Copy): Promise<number> {
  const found = await unlessMissing(lstat(target));
  if (found?.isFile() !== true || found.nlink > 1 || found.size > bytes) return 0;
  return found.size === bytes ? bytes : found.size - (found.size % CHUNK_BYTES);
}

/** Copies the bytes from a position on, and returns whether the whole file reads back the same. */
async function copyFrom(
  position: number,
  { source, target, bytes }: Copy,
  transfer: Transfer,
): Promise<boolean> {
  const flags =
    position === 0 ? 'wx' : constants.O_WRONLY | constants.O_NOFOLLOW | constants.O_APPEND;
  const file = await open(target, flags, PRIVATE_FILE);
  let original: number;
  let reading: ReadOptions;
  try {
    const isDataDisk = (await file.stat()).dev === (await stat(source)).dev;
    reading = { bytes, transfer, isDataDisk, newFrom: bytes };
    if (position > 0) await file.truncate(position);
    transfer.count('copiedBytes', position);
    let synced = position;
    original = await checksumOf(source, { ...reading, newFrom: position }, async (chunk, end) => {
      await file.writeFile(chunk);
      transfer.count('copiedBytes', chunk.length);
      // On the data disk, sync often while clients are served. A client's sync waits for all the
      // data that another sync on the same file system is writing.
      const chunks = isDataDisk ? transfer.pacer?.turnsIn(BUDGET.pageTurns) : undefined;
      if (end - synced < Math.min(SYNC_BYTES, Math.round(chunks ?? Infinity) * chunk.length))
        return;
      await file.datasync();
      synced = end;
    });
    await file.datasync();
  } finally {
    await file.close();
  }
  return (await checksumOf(target, reading)) === original;
}

interface ReadOptions {
  readonly bytes: number;
  /** The position from which chunks are written, and count towards the rate. */
  readonly newFrom: number;
  readonly transfer: Transfer;
  readonly isDataDisk: boolean;
}

/**
 * Checksums a file as its disk has it. It uses CRC-32, whereas the frames in the file use CRC-32C.
 * With the same polynomial, each frame and its checksum would cancel out.
 */
async function checksumOf(
  path: string,
  { bytes, newFrom, transfer, isDataDisk }: ReadOptions,
  write?: (chunk: Uint8Array, end: number) => Promise<void>,
): Promise<number> {
  let at = 0;
  let checksum = 0;
  const pacer = isDataDisk ? transfer.pacer : undefined;
  const file = await UncachedFile.open(path);
  try {
    while (at < bytes) {
      const isNew = at >= newFrom;
      // A step mostly waits for the disk, and leaves the thread to the clients meanwhile.
      const max = pacer?.step(CHUNK_BYTES, BUDGET.pageTurns) ?? CHUNK_BYTES;
      const length = Math.min(max, (isNew ? bytes : newFrom) - at);
      const step = async (): Promise<void> => {
        const chunk = await file.borrow(at, length);
        if (chunk.length === 0)
          throw new KvError('KV_IO_FAILED', `${path} is shorter than ${bytes} bytes`);
        checksum = crc32(chunk, checksum);
        at += chunk.length;
        if (isNew) await write?.(chunk, at);
      };
      await transfer.paced(isNew ? length : 0, step, isDataDisk && isNew);
    }
  } finally {
    await file.close();
  }
  return checksum;
}
