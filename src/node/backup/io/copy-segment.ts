import { constants, lstat, open, rename, rm } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { KvError } from '../../../core/errors.js';
import type { Transfer } from '../../../env/backup-files.js';
import { unlessMissing } from '../../../host/backup/file-errors.js';
import { COPY_SUFFIX, PRIVATE_FILE } from '../../../host/backup/layout.js';
import { UncachedFile } from '../../../host/backup/uncached-file.js';

const CHUNK_BYTES = 512 * 1024;
/** Syncing a whole segment at once would stall the store's syncs on a shared disk. */
const SYNC_BYTES = 16 * CHUNK_BYTES;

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

/** Returns the whole chunks that an interrupted copy left in a file with no other name. */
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
  let original: readonly number[];
  try {
    if (position > 0) await file.truncate(position);
    transfer.count('copiedBytes', position);
    original = await checksumsOf(source, bytes, async (length, end, read) => {
      const isNew = end > position;
      await transfer.paced(isNew ? length : 0, async () => {
        const chunk = await read();
        if (isNew) await file.writeFile(chunk);
        if (isNew) transfer.count('copiedBytes', length);
        if (end % SYNC_BYTES === 0 || end === bytes) await file.datasync();
      });
    });
  } finally {
    await file.close();
  }
  const copied = await checksumsOf(target, bytes, (_length, _end, read) =>
    transfer.paced(0, async () => {
      await read();
    }),
  );
  return copied.every((checksum, at) => checksum === original[at]);
}

/**
 * Checksums each chunk of a file as its disk has it. `step` must call `read` once for each chunk.
 * The polynomial differs from that of the frames, whose own checksums would cancel out.
 */
async function checksumsOf(
  path: string,
  bytes: number,
  step: (length: number, end: number, read: () => Promise<Uint8Array>) => Promise<void>,
): Promise<readonly number[]> {
  const checksums: number[] = [];
  const file = await UncachedFile.open(path);
  try {
    for (let at = 0; at < bytes; at += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, bytes - at);
      await step(length, at + length, async () => {
        const chunk = await file.read(at, length);
        if (chunk.length < length)
          throw new KvError('KV_IO_FAILED', `${path} is shorter than ${bytes} bytes`);
        checksums.push(crc32(chunk));
        return chunk;
      });
    }
  } finally {
    await file.close();
  }
  return checksums;
}
