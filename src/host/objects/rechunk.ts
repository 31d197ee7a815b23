import { KvError } from '../../core/errors.js';
import type { Content } from './object-store.js';

/** Large enough to spread the cost of a message or a write, and small enough for a short turn. */
const BATCH_BYTES = 512 * 1024;

interface ChunkOptions {
  readonly size?: number;
  readonly firstSize?: number;
  /** Lets another thread read the chunks without a copy. */
  readonly isShared?: boolean;
}

/**
 * Yields the content in chunks of `size`, each valid until the next is asked for. The last may be
 * shorter, and comes only once the source has ended with the right length. Empty content has one.
 */
export async function* rechunk(
  { bytes, chunks }: Content,
  where: string,
  { size = BATCH_BYTES, firstSize = size, isShared = false }: ChunkOptions = {},
): AsyncGenerator<Buffer, undefined> {
  const buffer = Buffer.from(
    new (isShared ? SharedArrayBuffer : ArrayBuffer)(Math.min(bytes, size)),
  );
  let wanted = firstSize;
  let filled = 0;
  let total = 0;
  for await (const chunk of chunks) {
    total += chunk.length;
    if (total > bytes) break;
    for (let at = 0; at < chunk.length;) {
      if (filled === wanted) {
        yield buffer.subarray(0, filled);
        [wanted, filled] = [size, 0];
      }
      const part = chunk.subarray(at, at + wanted - filled);
      buffer.set(part, filled);
      filled += part.length;
      at += part.length;
    }
  }
  if (total !== bytes)
    throw new KvError('KV_IO_FAILED', `${where} should have ${bytes} bytes, but ${total} arrived`);
  yield buffer.subarray(0, filled);
}
