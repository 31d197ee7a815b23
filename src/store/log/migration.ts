import { PACE } from '../../core/pace-limits.js';
import type { MigrationFigures } from '../../core/views/log-views.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { KeyRange, Storage } from '../../env/storage.js';
import { TaskGroup } from '../../env/task-group.js';
import { Pacer } from '../../pacing/pacer.js';
import { asError } from '../../stdx/as-error.js';
import { backoffMs } from '../../stdx/backoff.js';
import { formatSize } from '../../stdx/size.js';
import { damageText } from '../loss/check-tables.js';
import { pageOf } from '../walk.js';
import type { BackgroundWrite, Move } from './collector/evacuation.js';
import { decodeIndexEntry } from './index-entry.js';
import type { LogLimits } from './log-limits.js';
import { WHOLE_KEY } from './own-keys.js';
import { isWholeValue, RECORD_RANGES } from './record-keys.js';
import type { SegmentTable } from './segment-table.js';

export interface MigrationParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'disk'>;
  readonly index: Storage;
  /** Folder of the index. */
  readonly folder: string;
  /** Reports damage to the index, which also stops the migration. */
  readonly onIndexDamage: (detail: string) => void;
  readonly table: SegmentTable;
  readonly limits: LogLimits;
  /** The free space below which the node rejects writes. */
  readonly reserveBytes: number;
  /** Resolves when the write is durable. */
  readonly write: (write: BackgroundWrite) => Promise<void>;
}

const MIB = 1024 * 1024;
/**
 * A moved value is stored twice until its tables are compacted, and the compaction needs room too.
 * The migration pauses unless this many parts fit above the disk reserve.
 */
const ROOM_PARTS = 4;
/** The migration may use the reserve for a remainder that is this many times smaller than the free space. */
const SMALL_REMAINDER = 16;
const AGAIN_MS = 10_000;
/** The doubling retry interval for unreadable records. The scrub heals them within a week. */
const HEAL_WAIT = { baseMs: 60_000, maxMs: 86_400_000 };
/** Maximum age of the progress estimate. */
const MEASURED_MS = 1_000;
/** Bytes moved between compactions: a share of the store, within limits. */
const PART = { share: 1 / 32, minBytes: MIB, maxBytes: 64 * MIB };
const PAGE_ENTRIES = 256;

type Span = Pick<KeyRange, 'gte' | 'lt'>;

/**
 * Moves the values of a format 1 store into the log in the background. An interrupted migration
 * resumes at the next startup and skips values already moved.
 */
export class Migration {
  readonly #parts: MigrationParts;
  readonly #tasks: TaskGroup;
  readonly #pace: Pacer;
  #movedBytes = 0;
  #partBytes = PART.maxBytes;
  /** Records that the last full pass could not move. */
  #unreadable = 0;
  #figures: MigrationFigures | undefined;
  #measuredMs = -MEASURED_MS;

  constructor(parts: MigrationParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.env.clock);
    this.#pace = new Pacer(parts.env, PACE.migration);
  }

  /** The progress, or undefined when every value is in the log. */
  get figures(): MigrationFigures | undefined {
    return this.#figures;
  }

  start(): void {
    const giveUp = (thrown: unknown): void => {
      if (this.#tasks.isStopping()) return;
      this.#waitFor('a node restart');
      const message = 'could not move values into the record log; will retry at the next startup';
      this.#parts.env.log.warn(message, { error: asError(thrown) });
    };
    this.#tasks.spawn('migration', () => this.#run().catch(giveUp));
  }

  async stop(): Promise<void> {
    await this.#tasks.stop();
  }

  async #run(): Promise<void> {
    const { env, index, write } = this.#parts;
    const { signal } = this.#tasks;
    if ((await index.get(WHOLE_KEY)) !== undefined) return;
    env.log.info('moving values into the record log in the background');
    await this.#measure(RECORD_RANGES);
    const shareBytes = (this.#figures?.leftBytes ?? 0) * PART.share;
    this.#partBytes = Math.min(PART.maxBytes, Math.max(PART.minBytes, shareBytes));
    await this.#checkTables();
    for (let passes = 0; ; passes++) {
      this.#unreadable = 0;
      for (const [at, range] of RECORD_RANGES.entries())
        await this.#moveRange(range, RECORD_RANGES.slice(at + 1));
      if (signal.aborted) return;
      if (this.#unreadable === 0) break;
      this.#waitFor('corrupt records to be healed');
      await pause(env.clock, backoffMs(HEAL_WAIT, passes), signal);
    }
    const operations = [{ kind: 'put-raw', key: WHOLE_KEY, value: new Uint8Array(0) }] as const;
    await write({ moves: [], operations });
    this.#figures = undefined;
    env.log.info('all values are now in the record log', { movedBytes: this.#movedBytes });
  }

  /**
   * Checks the tables first. LevelDB would skip a damaged block, and the migration's compactions
   * would hide the loss permanently.
   */
  async #checkTables(): Promise<void> {
    const { env, folder, onIndexDamage } = this.#parts;
    const { signal } = this.#tasks;
    for await (const table of env.disk.checkTables(folder)) {
      if (!table.isReadable) onIndexDamage(damageText(folder, table));
      await this.#pace.pass(table.bytes, signal);
      if (signal.aborted) return;
    }
  }

  /** Migrates one range. `later` lists the ranges still to come, for the progress estimate. */
  async #moveRange({ gte, lt }: Span, later: readonly Span[]): Promise<void> {
    const { signal } = this.#tasks;
    let partFrom = gte;
    let partBytes = 0;
    for (let next: Uint8Array | undefined = gte; next !== undefined && !signal.aborted;) {
      await this.#measure([{ gte: next, lt }, ...later]);
      // Wait only between parts, because the compaction at the end of a part is what frees room.
      if (partBytes === 0) await this.#awaitRoom();
      const from: Uint8Array = next;
      const page = await this.#pace.work(signal, () => this.#movePage({ gte: from, lt }));
      partBytes += page.sizeBytes;
      next = page.next;
      if (partBytes === 0) continue;
      if (partBytes < this.#partBytes && next !== undefined && (await this.#hasRoom())) continue;
      await this.#parts.index.compact({ gte: partFrom, lt: next ?? lt });
      [partFrom, partBytes] = [next ?? lt, 0];
    }
  }

  async #movePage(range: Span): Promise<{
    readonly sizeBytes: number;
    readonly next: Uint8Array | undefined;
  }> {
    const moves: Move[] = [];
    let sizeBytes = 0;
    const { index, limits } = this.#parts;
    const page = { limit: this.#pace.step(PAGE_ENTRIES), ...range };
    const { entries, next } = await pageOf(
      index.iterate(page),
      page,
      this.#pace.step(limits.moveBytes),
    );
    for (const { key, value } of entries) {
      const found = this.#findValueOutsideLog(key, value);
      if (found === undefined) continue;
      if (!isWholeValue(key, found.value, found.value.length)) {
        // Leave it until other replicas heal it. In the log, a corrupt value would look like a torn
        // write.
        this.#unreadable += 1;
        continue;
      }
      moves.push({ key, ...found });
      sizeBytes += found.value.length;
    }
    if (moves.length > 0) await this.#parts.write({ moves, operations: [] });
    this.#movedBytes += sizeBytes;
    return { sizeBytes, next };
  }

  /**
   * Returns the value if it is not in the log: either a format 1 value, or a small value whose
   * segment is lost.
   */
  #findValueOutsideLog(key: Uint8Array, held: Uint8Array): Omit<Move, 'key'> | undefined {
    const entry = decodeIndexEntry(key, held);
    if (entry === undefined) return { value: held, from: 'index' };
    if (entry.value === undefined) return undefined;
    const isLost = this.#parts.table.get(entry.place.segment) === undefined;
    return isLost ? { value: entry.value, from: entry.place } : undefined;
  }

  #neededBytes(): number {
    return Math.min(
      this.#parts.reserveBytes + ROOM_PARTS * this.#partBytes,
      ROOM_PARTS * PART.minBytes + SMALL_REMAINDER * (this.#figures?.leftBytes ?? 0),
    );
  }

  async #hasRoom(): Promise<boolean> {
    return ((await this.#parts.env.disk.freeBytes()) ?? Infinity) >= this.#neededBytes();
  }

  async #awaitRoom(): Promise<void> {
    const { signal } = this.#tasks;
    while (!signal.aborted && !(await this.#hasRoom())) {
      this.#waitFor(`${formatSize(this.#neededBytes())} of free space`);
      await pause(this.#parts.env.clock, AGAIN_MS, signal);
    }
    this.#waitFor('');
  }

  #waitFor(waitsFor: string): void {
    this.#figures = { leftBytes: this.#figures?.leftBytes ?? 0, waitsFor };
  }

  async #measure(left: readonly Span[]): Promise<void> {
    const { env, index } = this.#parts;
    const nowMs = env.clock.monotonicMs();
    if (nowMs - this.#measuredMs < MEASURED_MS) return;
    this.#measuredMs = nowMs;
    const sizes = await Promise.all(left.map((range) => index.approximateSize(range)));
    const leftBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
    this.#figures = { waitsFor: this.#figures?.waitsFor ?? '', leftBytes };
  }
}
