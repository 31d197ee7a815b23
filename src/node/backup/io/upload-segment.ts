import type { BackupSegment } from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import type { Transfer } from '../../../env/backup-files.js';
import type { BackupFolder } from '../../../host/backup/backup-target.js';
import { segmentPath } from '../../../host/backup/layout.js';
import { CHUNK_BYTES, DirectoryStore } from '../../../host/objects/directory-store.js';
import { forwardReads } from '../../../host/objects/object-reader.js';
import type { Content } from '../../../host/objects/object-store.js';

interface Upload {
  readonly source: string;
  readonly folder: BackupFolder;
  readonly segment: BackupSegment;
  readonly isOnDataDisk: boolean;
}

/**
 * Streams a segment into a bucket or into an encrypted file. A bucket checks what it receives. A
 * file is read back, which authenticates every byte.
 */
export async function uploadSegment(
  { source, folder, segment, isOnDataDisk }: Upload,
  { paced, pacer, count, signal }: Transfer,
): Promise<void> {
  const { store } = folder;
  const { bytes } = segment;
  const name = segmentPath(folder.name, segment);
  /** A step lasts until the next chunk is asked for, so it includes encrypting and writing. */
  async function* inSteps({ chunks }: Content): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks)
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, (at += pacer?.step(CHUNK_BYTES) ?? CHUNK_BYTES));
        const taken = Promise.withResolvers<void>();
        const rested = paced(part.length, () => taken.promise, isOnDataDisk);
        yield part;
        taken.resolve();
        await rested;
        count('copiedBytes', part.length);
      }
  }
  const send = (content: Content): Promise<boolean> =>
    store.write(name, { bytes, chunks: inSteps(content) }, signal).then(() => true);
  if (!(await new DirectoryStore('').read(source, send, { isUncached: true, maxBytes: bytes })))
    throw new KvError('KV_IO_FAILED', `${source} was deleted during the backup`);
  if (!folder.isDirectory) return;
  const readBack = async (content: Content): Promise<void> => {
    const read = forwardReads(content);
    for (let at = 0; at < bytes; at += CHUNK_BYTES)
      await paced(0, async () => {
        await read(Math.min(at + CHUNK_BYTES, bytes) - 1, 1);
      });
  };
  await store.read(name, readBack, { isUncached: true }).catch(async (error: unknown) => {
    await store.remove([name]);
    throw error;
  });
}
