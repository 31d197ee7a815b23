import { createHash } from 'node:crypto';
import { open, rename, rm } from 'node:fs/promises';
import { KvError } from '../../../core/errors.js';
import type { Transfer } from '../../../env/backup-files.js';
import { COPY_SUFFIX, PRIVATE_FILE } from './layout.js';
import { UncachedFile } from './uncached-file.js';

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
export async function copySegment(
  { source, target, bytes }: Copy,
  transfer: Transfer,
): Promise<void> {
  const temporary = `${target}${COPY_SUFFIX}`;
  await rm(temporary, { force: true });
  const file = await open(temporary, 'wx', PRIVATE_FILE);
  let original: string;
  try {
    original = await digestOf(source, bytes, async (length, end, read) => {
      await transfer.paced(length, async () => {
        await file.writeFile(await read());
        transfer.count('copiedBytes', length);
        if (end % SYNC_BYTES === 0 || end === bytes) await file.datasync();
      });
    });
  } finally {
    await file.close();
  }
  const copied = await digestOf(temporary, bytes, (_length, _end, read) =>
    transfer.paced(0, async () => {
      await read();
    }),
  );
  if (copied !== original)
    throw new KvError('KV_IO_FAILED', `${temporary} differs from its original: check that disk`);
  await rename(temporary, target);
}

/** Hashes the start of a file as its disk has it. `step` must call `read` once for each chunk. */
async function digestOf(
  path: string,
  bytes: number,
  step: (length: number, end: number, read: () => Promise<Uint8Array>) => Promise<void>,
): Promise<string> {
  const hash = createHash('sha256');
  const file = await UncachedFile.open(path);
  try {
    for (let at = 0; at < bytes; at += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, bytes - at);
      await step(length, at + length, async () => {
        const chunk = await file.read(at, length);
        if (chunk.length < length)
          throw new KvError('KV_IO_FAILED', `${path} is shorter than ${bytes} bytes`);
        hash.update(chunk);
        return chunk;
      });
    }
  } finally {
    await file.close();
  }
  return hash.digest('hex');
}
