import { read, readSync } from 'node:fs';
import { promisify } from 'node:util';
import { unzeroedBytes } from '../../host/unzeroed-bytes.js';

const readInPool = promisify(read);
/** Longer reads always use the thread pool, which also lets signals and timers run. */
const INLINE_BYTES = 64 * 1024;
/** A slower read has probably missed the page cache. */
const CACHED_MS = 0.15;
/** After slow reads, the pool is used for this multiple of their duration. */
const POOLED_TIMES = 32;

let wasSlow = false;
let pooledUntilMs = 0;

/**
 * Reads from the page cache without the thread pool, which costs ten times the CPU. Reads that wait
 * for storage use the pool, so that they overlap. Only their time tells the two apart, because the
 * system does not count the reads of every network file system.
 */
export async function readExactly(
  descriptor: number,
  position: number,
  wanted: number | Uint8Array,
): Promise<Uint8Array> {
  const bytes = typeof wanted === 'number' ? unzeroedBytes(wanted) : wanted;
  const { length } = bytes;
  const startMs = performance.now();
  let at = 0;
  if (length <= INLINE_BYTES && startMs >= pooledUntilMs) {
    at = readSync(descriptor, bytes, 0, length, position);
    const tookMs = performance.now() - startMs;
    // A single slow read may have waited for a core.
    if (wasSlow && tookMs > CACHED_MS) pooledUntilMs = startMs + POOLED_TIMES * tookMs;
    wasSlow = tookMs > CACHED_MS;
  }
  while (at < length) {
    const { bytesRead } = await readInPool(descriptor, bytes, at, length - at, position + at);
    if (bytesRead === 0) throw new Error('the file is truncated');
    at += bytesRead;
  }
  return bytes;
}
