import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Shortage } from '../env/storage.js';
import { lackedRoom } from './full-disk.js';
import { descriptorLimit } from './machine-limits.js';
import { beginIo, trackIo } from './pending-io.js';

/** Another replica can serve a read. A failed change would stop the store, so it waits and is reported. */
const MAX_WAIT_MS = { read: 100, change: Infinity };
const RETRY_MS = { first: 1, max: 100 };
/** The descriptors that only short-lived files and LevelDB may use. */
const SPARE = { share: 1 / 8, max: 1024 };

/** A cache of open files. */
export interface DescriptorCache {
  /** Closes some idle files. */
  shrink(): void;
}

/** Descriptors belong to the process, so this state does too. */
const caches = new Set<DescriptorCache>();
const waits = new Set<ShortageWait>();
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
 * Runs `open` again while descriptors or inodes have run out.
 * @throws the last error of `open`
 */
export function withDescriptor<T>(
  use: keyof typeof MAX_WAIT_MS,
  open: () => Promise<T>,
): Promise<T> {
  return outlast(
    (error) => isOutOfDescriptors(error) || cannotCreate(error),
    MAX_WAIT_MS[use],
    open,
  );
}

/** Runs `write` again while the disk or its quota is full. It must write the same bytes to the same place. */
export function withRoom<T>(write: () => Promise<T>): Promise<T> {
  return outlast((error) => lackedRoom(error) !== undefined, MAX_WAIT_MS.change, write);
}

async function outlast<T>(
  isShort: (error: unknown) => boolean,
  maxWaitMs: number,
  attempt: () => Promise<T>,
): Promise<T> {
  const wait = new ShortageWait();
  try {
    for (;;) {
      try {
        return await trackIo(attempt());
      } catch (error) {
        if (!isShort(error) || wait.waitedMs >= maxWaitMs) throw error;
        await wait.pause(error);
      }
    }
  } finally {
    wait.end();
  }
}

/** An operation that waits for descriptors, inodes or space, and so explains a stall until `end`. */
export class ShortageWait {
  waitedMs = 0;
  cause: unknown;
  #io: ReturnType<typeof beginIo> | undefined;

  async pause(cause: unknown): Promise<void> {
    this.cause = cause;
    waits.add(this);
    if (isOutOfDescriptors(cause)) shrinkCaches();
    // On a full disk a node rejects writes and still serves reads, so that wait alone is no stall.
    if (lackedRoom(cause) === undefined) this.#io ??= beginIo();
    const delayMs = Math.min(RETRY_MS.max, this.waitedMs + RETRY_MS.first);
    await sleep(delayMs);
    this.waitedMs += delayMs;
  }

  end(): void {
    waits.delete(this);
    this.#io?.end();
  }
}

/** Says what the longest of the waiting operations lacks. */
export function awaitedShortage(): Shortage | undefined {
  const [wait] = waits;
  return wait && (lackedRoom(wait.cause) ?? 'descriptors');
}

/** @throws EMFILE or ENFILE unless the process can open this many more files */
export function requireDescriptors(count: number): void {
  const opened: number[] = [];
  try {
    while (opened.length < count) opened.push(openSync(devNull, 'r'));
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

/** Unlike a failed write, a file that was not created leaves nothing in doubt. */
function cannotCreate(error: unknown): boolean {
  return lackedRoom(error) !== undefined && (error as NodeJS.ErrnoException).syscall === 'open';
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
export function isOutOfDescriptors(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code = 'code' in error ? error.code : undefined;
  return code === 'EMFILE' || code === 'ENFILE' || /too many open files/i.test(error.message);
}
