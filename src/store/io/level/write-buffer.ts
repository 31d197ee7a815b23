import type { ClassicLevel } from 'classic-level';
import type { KvError } from '../../../core/errors.js';
import { trackIo } from '../../../host/pending-io.js';
import { TaskQueue } from '../../../stdx/task-queue.js';
import type { Memtable } from './memtable.js';

export type Level = ClassicLevel<Uint8Array, Uint8Array>;

/** Unsynced changes are submitted at this size or age. */
const BUFFER = { bytes: 128 * 1024, ms: 50 };

/** No store has this key. */
const UNUSED_KEY = new Uint8Array(64);

export interface WriteBufferParts {
  readonly level: Level;
  /** The memtables that may not be in tables yet, newest first. The first takes the writes. */
  readonly memtables: () => readonly Memtable[];
  /** Reopens LevelDB and runs `rewrite`, if that can cure the error. Otherwise it throws. */
  readonly recover: (error: unknown, rewrite: () => Promise<void>) => Promise<void>;
  readonly describe: (cause: unknown) => KvError;
}

/**
 * Passes the memtable's changes to one LevelDB, in order. Unsynced changes go in bulk, and only the
 * last change to each key.
 */
export class WriteBuffer {
  readonly #parts: WriteBufferParts;
  /** Counts the times that all memtables were written again. That covers every earlier batch. */
  #rewrites = 0;
  #timer: NodeJS.Timeout | undefined;
  readonly #steps = new TaskQueue();
  #lastBatch: Promise<void> = Promise.resolve();
  /** Batches that are submitted but not yet applied by LevelDB. */
  #unapplied = 0;
  /**
   * The first write failure. LevelDB remembers a failed sync but not every failure, so a later
   * write could land after a gap.
   */
  #failed: KvError | undefined;

  constructor(parts: WriteBufferParts) {
    this.#parts = parts;
  }

  get failure(): KvError | undefined {
    return this.#failed;
  }

  /** Call it after an unsynced change. Returns a promise if the writer must wait for LevelDB. */
  changed(): Promise<void> | undefined {
    if (this.#parts.memtables()[0]!.changedBytes < BUFFER.bytes && this.#unapplied <= 1) {
      this.#timer ??= setTimeout(() => void this.submit(), BUFFER.ms);
      return undefined;
    }
    // Waiting only for earlier batches bounds memory, and lets this one overlap the next write.
    const earlier = this.#lastBatch;
    void this.submit();
    return earlier;
  }

  /**
   * Resolves when LevelDB has all changes so far. Callers may ignore the result, because a failure
   * also fails every later write.
   */
  submit(options = { sync: false }): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#parts.memtables()[0]!.changedBytes === 0) return this.#lastBatch;
    // While LevelDB is reopened, the changes stay for the rewrite that follows.
    const batch = this.#parts.level.status === 'open' ? this.#takeBatch() : undefined;
    const rewrites = this.#rewrites;
    this.#unapplied += 1;
    this.#lastBatch = this.inTurn(async () => {
      if (this.#failed !== undefined) throw this.#failed;
      if (batch !== undefined)
        await (rewrites === this.#rewrites ? this.#apply(batch.write(options)) : batch.close());
      this.#unapplied -= 1;
    });
    return this.#lastBatch;
  }

  /** Makes a dummy write, because only a write reports an error of LevelDB's background work. */
  check(unusedKey: Uint8Array = UNUSED_KEY): Promise<void> {
    return this.inTurn(async () => {
      if (this.#failed !== undefined) throw this.#failed;
      await this.#apply(this.#parts.level.del(unusedKey));
    });
  }

  async #apply(written: Promise<void>): Promise<void> {
    try {
      await trackIo(
        written.catch((error: unknown) => this.#parts.recover(error, () => this.#rewrite())),
      );
    } catch (error) {
      throw (this.#failed ??= this.#parts.describe(error));
    }
  }

  /** Writes all memtables to LevelDB again, because a reopening skips a log that it cannot open. */
  async #rewrite(): Promise<void> {
    const batch = this.#parts.level.batch();
    for (const memtable of [...this.#parts.memtables()].reverse()) memtable.takeAll(adderTo(batch));
    this.#rewrites += 1;
    await batch.write({ sync: true });
  }

  /** Runs a step between batches. Concurrent writes use separate threads and could be reordered. */
  inTurn<T>(step: () => Promise<T>): Promise<T> {
    return this.#steps.run(step);
  }

  /** Resolves when every write has been applied or has failed. */
  async drained(): Promise<void> {
    void this.submit();
    await this.#steps.settled;
  }

  /** Collects the changes into a batch. If that fails, it sets `#failed` and returns undefined. */
  #takeBatch(): ReturnType<Level['batch']> | undefined {
    try {
      // A chained batch passes operations straight to LevelDB. An array batch clones them and looks
      // up their properties by name, which takes five times as long.
      const batch = this.#parts.level.batch();
      this.#parts.memtables()[0]!.takeChanges(adderTo(batch));
      return batch;
    } catch (error) {
      this.#failed ??= this.#parts.describe(error);
      return undefined;
    }
  }
}

function adderTo(batch: ReturnType<Level['batch']>): Parameters<Memtable['takeChanges']>[0] {
  return (key, value) => {
    if (value === undefined) batch.del(key);
    else batch.put(key, value);
  };
}
