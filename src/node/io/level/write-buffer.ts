import type { ChainedBatch, ClassicLevel } from 'classic-level';
import type { KvError } from '../../../core/errors.js';
import type { BatchOperation } from '../../../env/storage.js';
import { transientBytes } from '../../../stdx/transient-bytes.js';

export type Level = ClassicLevel<Uint8Array, Uint8Array>;

interface Buffered {
  readonly batch: ChainedBatch<Level, Uint8Array, Uint8Array>;
  readonly timer: NodeJS.Timeout;
  sizeBytes: number;
}

/** Buffered writes are submitted at this size or age. */
const BUFFER = { bytes: 128 * 1024, ms: 50 };

/**
 * Orders the writes to one LevelDB. Unsynced writes resolve when they are buffered and reach LevelDB
 * together, which saves a thread hop for each.
 */
export class WriteBuffer {
  readonly #level: Level;
  readonly #describe: (cause: unknown) => KvError;
  #buffered: Buffered | undefined;
  /** Resolves when the last queued step has finished or failed. */
  #turn: Promise<unknown> = Promise.resolve();
  #lastBatch: Promise<void> = Promise.resolve();
  /** Batch numbers: the last one submitted, and the last one applied by LevelDB. */
  #submitted = 0;
  #applied = 0;
  /**
   * The first write failure. LevelDB remembers a failed sync but not every failure, so a later
   * write could land after a gap.
   */
  #failed: KvError | undefined;

  constructor(level: Level, describe: (cause: unknown) => KvError) {
    this.#level = level;
    this.#describe = describe;
  }

  get failure(): KvError | undefined {
    return this.#failed;
  }

  async write(
    operations: readonly BatchOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    const { sizeBytes } = this.#buffer(operations);
    if (options.sync) {
      await this.submit(options);
      return;
    }
    if (sizeBytes < BUFFER.bytes && this.#submitted <= this.#applied + 1) return;
    // Waiting only for earlier batches bounds memory, and lets this one overlap the next write.
    const earlier = this.#lastBatch;
    void this.submit();
    await earlier;
  }

  /**
   * Resolves when LevelDB has all writes so far. Callers may ignore the result, because a failure
   * also fails every later write.
   */
  submit(options = { sync: false }): Promise<void> {
    const buffered = this.#buffered;
    if (buffered === undefined) return this.#lastBatch;
    this.#buffered = undefined;
    clearTimeout(buffered.timer);
    this.#submitted += 1;
    this.#lastBatch = this.inTurn(async () => {
      if (this.#failed !== undefined) throw this.#failed;
      try {
        await buffered.batch.write(options);
      } catch (error) {
        throw this.#fail(error);
      }
      this.#applied += 1;
    });
    return this.#lastBatch;
  }

  /** Runs a step between batches. Concurrent writes use separate threads and could be reordered. */
  inTurn<T>(step: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(step);
    // The caller gets the error from `done`. The next step still runs.
    this.#turn = done.catch(() => undefined);
    return done;
  }

  /** Resolves when every write has been applied or has failed. */
  async drained(): Promise<void> {
    void this.submit();
    await this.#turn;
  }

  #buffer(operations: readonly BatchOperation[]): Buffered {
    try {
      // A chained batch passes operations straight to LevelDB. An array batch clones them and looks
      // up their properties by name, which takes five times as long.
      const buffered = (this.#buffered ??= {
        batch: this.#level.batch(),
        sizeBytes: 0,
        timer: setTimeout(() => void this.submit(), BUFFER.ms),
      });
      for (const operation of operations) {
        const key = offHeap(operation.key);
        if (operation.type === 'put') buffered.batch.put(key, offHeap(operation.value));
        else buffered.batch.del(key);
        buffered.sizeBytes += key.length + (operation.type === 'put' ? operation.value.length : 0);
      }
      return buffered;
    } catch (error) {
      throw this.#fail(error);
    }
  }

  #fail(cause: unknown): KvError {
    return (this.#failed ??= this.#describe(cause));
  }
}

const ON_HEAP_BYTES = 64;

/** V8 keeps short arrays on its heap, and would allocate a buffer for each one passed to LevelDB. */
function offHeap(bytes: Uint8Array): Uint8Array {
  if (bytes.length > ON_HEAP_BYTES || bytes.byteOffset > 0) return bytes;
  const copy = transientBytes(bytes.length);
  for (let i = 0; i < bytes.length; i++) copy[i] = bytes[i]!;
  return copy;
}
