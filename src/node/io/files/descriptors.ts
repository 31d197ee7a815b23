import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { descriptorLimit } from '../../../host/machine-limits.js';

/** How long to wait for a descriptor. Another replica can serve a read; a failed change stops the store. */
const MAX_WAIT_MS = { read: 100, change: 10 * 60_000 };
const RETRY_MS = { first: 1, max: 100 };
/** The descriptors that only short-lived files and LevelDB may use. It stops if it gets none. */
const SPARE = { share: 1 / 8, max: 1024 };

/** A cache of open files. */
export interface DescriptorCache {
  /** Closes some idle files. */
  shrink(): void;
}

/** Descriptors belong to the process, so this state does too. */
const caches = new Set<DescriptorCache>();
let shortages = 0;

/** Lets a shortage of descriptors shrink the cache, until the returned function is called. */
export function registerDescriptorCache(cache: DescriptorCache): () => void {
  caches.add(cache);
  return () => void caches.delete(cache);
}

/** Counts the times that a file had to wait for a descriptor, or a connection was refused. */
export function descriptorShortages(): number {
  return shortages;
}

/**
 * Runs `open`. While the process or the system has too many open files, it shrinks the caches and
 * runs `open` again.
 * @throws the last error of `open`
 */
export async function withDescriptor<T>(
  use: keyof typeof MAX_WAIT_MS,
  open: () => Promise<T>,
): Promise<T> {
  for (let waitedMs = 0; ;) {
    try {
      return await open();
    } catch (error) {
      if (!isOutOfDescriptors(error) || waitedMs >= MAX_WAIT_MS[use]) throw error;
    }
    shrinkCaches();
    const delayMs = Math.min(RETRY_MS.max, waitedMs + RETRY_MS.first);
    await sleep(delayMs);
    waitedMs += delayMs;
  }
}

/**
 * Whether a descriptor is one of the spare ones, which must not stay open. The system hands out the
 * lowest free number, so all lower ones were in use.
 */
export function isSpare(descriptor: number): boolean {
  const limit = descriptorLimit();
  return descriptor >= limit - Math.min(SPARE.max, limit * SPARE.share);
}

/** Whether a new connection may stay open. If not, the caches make room for its next attempt. */
export function hasRoomForConnection(): boolean {
  try {
    const next = openSync(devNull, 'r');
    closeSync(next);
    if (!isSpare(next)) return true;
  } catch (error) {
    if (!isOutOfDescriptors(error)) return true;
  }
  shrinkCaches();
  return false;
}

function shrinkCaches(): void {
  shortages += 1;
  for (const cache of caches) cache.shrink();
}

/** Recognises EMFILE and ENFILE. LevelDB reports them only as text. */
function isOutOfDescriptors(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code = 'code' in error ? error.code : undefined;
  return code === 'EMFILE' || code === 'ENFILE' || /too many open files/i.test(error.message);
}
