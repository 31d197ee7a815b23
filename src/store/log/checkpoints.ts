import type { Clock } from '../../env/clock.js';
import type { Storage } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { TaskQueue } from '../../stdx/task-queue.js';
import type { LogLimits } from './log-limits.js';
import { CHECKPOINT_KEY, encodeCheckpoint, type Checkpoint } from './own-keys.js';
import type { RecordLog } from './record-log.js';
import type { SegmentTable } from './segment-table.js';

/** A replay writes the index's entries again, so they may take only this share of the reserve. */
const REPLAYED = { share: 1 / 4, minBytes: 4 * 1024 * 1024 };

interface CheckpointsParts {
  readonly env: { readonly clock: Clock };
  readonly index: Storage;
  readonly table: SegmentTable;
  readonly log: RecordLog;
  readonly limits: LogLimits;
  readonly reserveBytes: number;
  /** Calls `run` when the index has caught up with the log and no write is in flight. */
  readonly atRest: (run: () => void) => Promise<void>;
}

/** Records how much of the log is in synced index tables, which bounds the replay after a crash. */
export class Checkpoints {
  readonly #parts: CheckpointsParts;
  readonly #turns = new TaskQueue();
  #queued = 0;
  /** The byte count and time at the last checkpoint, and the operations and index entries since. */
  #since = { writtenBytes: 0, operations: 0, indexedBytes: 0, ms: 0 };
  /** The segments of the last two checkpoints. */
  #checkpointed = { last: 0, previous: 0 };

  constructor(parts: CheckpointsParts) {
    this.#parts = parts;
    this.#since.ms = parts.env.clock.monotonicMs();
  }

  /**
   * Recovery replays no segment below this one. It is that of the last checkpoint but one, because
   * the last is only in LevelDB's log, where damage can silently undo it.
   */
  get safeSegment(): number {
    return this.#checkpointed.previous;
  }

  count(operations: number, indexedBytes: number): void {
    this.#since.indexedBytes += indexedBytes;
    this.#since.operations += operations;
  }

  isDue(): boolean {
    if (this.#queued > 0) return false;
    const { log, env, limits, reserveBytes } = this.#parts;
    const { operations, indexedBytes, writtenBytes, ms } = this.#since;
    return (
      operations >= limits.checkpoint.operations ||
      indexedBytes >= Math.max(REPLAYED.minBytes, REPLAYED.share * reserveBytes || Infinity) ||
      log.writtenBytes - writtenBytes >= limits.checkpoint.bytes ||
      env.clock.monotonicMs() - ms >= limits.checkpoint.ms
    );
  }

  /** Checkpoints run one at a time. @throws KvError KV_STORE_FAILED */
  async take(): Promise<void> {
    this.#queued += 1;
    await this.#turns.run(() => this.#write());
  }

  async #write(): Promise<void> {
    const { env, index, log, table, atRest } = this.#parts;
    this.#queued -= 1;
    const noted = await new Promise<Checkpoint>((resolve, reject) => {
      this.#since = {
        writtenBytes: log.writtenBytes,
        operations: 0,
        indexedBytes: 0,
        ms: env.clock.monotonicMs(),
      };
      atRest(() => {
        assert(!log.isAppending, 'a checkpoint is taken between frames');
        assert(log.end.segment >= this.#checkpointed.last, 'a checkpoint never moves back');
        resolve({ ...log.end, table: table.encode() });
      }).catch(reject);
    });
    await index.flush();
    const value = encodeCheckpoint(noted);
    await index.write([{ type: 'put', key: CHECKPOINT_KEY, value }], { sync: true });
    this.#checkpointed = { last: noted.segment, previous: this.#checkpointed.last };
  }
}
