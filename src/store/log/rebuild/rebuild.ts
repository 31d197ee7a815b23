import type { Disk, KeyBounds, Storage } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { compareBytes, concatBytes, fromHex } from '../../../stdx/bytes.js';
import { ItemBuffer } from '../../../stdx/sort/item-buffer.js';
import { RunMerge, type RunCursor } from '../../../stdx/sort/run-merge.js';
import { isEmpty } from '../../is-empty.js';
import { applyOperation } from '../apply-operation.js';
import type { DroppedNamespaces } from '../dropped-namespaces.js';
import { DirectoryCursor, type Frame, type FrameEntry, type Origin } from '../frame.js';
import type { SegmentFiles } from '../log-walk.js';
import { isOwnKey, isPositionKey, REBUILD_KEY, STORE_KEYS } from '../own-keys.js';
import { isRecordKey, isSystemKey, RECORD_RANGES } from '../record-keys.js';
import { SegmentReader } from '../segment-reader.js';
import { SegmentTable, type Segment } from '../segment-table.js';
import { SEGMENT_HEADER } from '../segment.js';
import { decodeOrigin, encodeOrigin, IndexWriter, isBefore, isOlder } from './index-writer.js';
import { KeyRanges } from './key-ranges.js';
import { Progress, type ProgressEnv } from './progress.js';
import { decodeRebuild, type RebuildState } from './rebuild-state.js';
import { CHANGE, CHANGE_FORMAT, readRunFile, RunDamage, writeRunFile } from './sorted-runs.js';

const RUN_BYTES_MAX = 64 * 1024 * 1024;
const BLOCK_BYTES_MAX = 256 * 1024;
/** Runs may use a third of the free space, because the index needs up to twice their size. */
const FREE_PER_RUN_BYTE = 2;
const NO_VALUE = new Uint8Array(0);
const ALL_KEYS = new KeyRanges([{ gte: NO_VALUE, lt: Uint8Array.of(0xff, 0xff, 0xff) }]);
const RANGES_IN_ORDER = [...RECORD_RANGES].sort((a, b) => compareBytes(a.gte, b.gte));

export interface RebuildParts {
  readonly env: ProgressEnv & {
    readonly disk: Pick<Disk, 'freeBytes' | 'readFile' | 'replaceFile'>;
  };
  readonly index: Storage;
  readonly segments: SegmentFiles;
  /** The memory for sorting and merging. */
  readonly memoryBytes: number;
  /** Whether to skip missing or damaged data. */
  readonly acceptsLoss?: boolean | undefined;
}

export interface RebuildPlan {
  /** Identifies the plan in the saved progress. */
  readonly name: string;
  /** The segments to read, in log order. Their tails must be durable. */
  readonly segments: readonly Segment[];
  /** The segment whose first frame repeats the system keys. */
  readonly newest: number;
  readonly dropped: Pick<DroppedNamespaces, 'covers'>;
  /** The keys to delete and write again. If undefined, all keys are written and none is deleted. */
  readonly lost?: KeyRanges | undefined;
  /** Whether to count the live bytes of the segments, and derive the expiry and tombstone indexes. */
  readonly counts: boolean;
}

/** What the changes to one key come to: a value, a removal, or a removal of older records. */
type Outcome = Uint8Array | 'removed' | Origin;

/**
 * Writes the index entries that a log stands for, and returns its segments. An interrupted call
 * continues where it last saved its progress.
 *
 * LevelDB would rewrite entries that arrive in log order dozens of times, so they are sorted first:
 * into run files, which are then merged into the index. If memory or disk space cannot hold more
 * runs, it merges those that it has and reads on.
 *
 * Work after the last save may be repeated. That is safe because all later changes to each key are
 * repeated too, in log order.
 * @throws StoreDamage when part of the log is missing or damaged
 */
export async function runRebuild(parts: RebuildParts, plan: RebuildPlan): Promise<SegmentTable> {
  return await new Rebuild(parts, plan).run();
}

class Rebuild {
  readonly #parts: RebuildParts;
  readonly #plan: RebuildPlan;
  readonly #runBytes: number;
  readonly #blockBytes: number;
  readonly #buffer = new ItemBuffer(CHANGE_FORMAT);
  readonly #writer: IndexWriter;
  #table = new SegmentTable();
  #state: RebuildState;

  constructor(parts: RebuildParts, plan: RebuildPlan) {
    this.#parts = parts;
    this.#plan = plan;
    this.#runBytes = Math.min(RUN_BYTES_MAX, parts.memoryBytes / 2);
    this.#blockBytes = Math.min(BLOCK_BYTES_MAX, Math.ceil(parts.memoryBytes / 256));
    this.#writer = new IndexWriter(parts.index, plan.lost ?? ALL_KEYS, this.#runBytes / 2);
    const next = { segment: 0, position: 0 };
    this.#state = { plan: plan.name, stage: 'read', next, runs: [], after: '', isOnlyMerge: false };
  }

  async run(): Promise<SegmentTable> {
    try {
      await this.#begin();
      if (this.#state.stage === 'merge') await this.#merge();
      if (this.#state.stage === 'read') await this.#readLog();
      if (this.#state.stage === 'count') await this.#count();
    } catch (error) {
      if (error instanceof RunDamage) await this.#writer.save(undefined);
      throw error;
    } finally {
      await this.#writer.saved();
    }
    return this.#table;
  }

  async #begin(): Promise<void> {
    const { env, index, segments, acceptsLoss } = this.#parts;
    // A salvaged index may have lost what the progress stands for.
    const sealed = acceptsLoss === true ? undefined : await index.get(REBUILD_KEY);
    const saved = decodeRebuild(sealed, this.#plan.name);
    if (saved === undefined) {
      await this.#writer.save(undefined);
      await this.#writer.saved();
      for (const range of this.#plan.lost?.all ?? []) await this.#clear(range);
    } else {
      env.log.info('continuing an interrupted rebuild of the index');
      this.#state = saved.state;
      this.#table = saved.table;
    }
    await segments.keepRuns(this.#state.runs.length);
  }

  /** Deletes what the damage may have exposed: older values, and keys that were removed. */
  async #clear(range: KeyBounds): Promise<void> {
    for await (const { key } of this.#parts.index.iterate(range)) {
      if (!isPositionKey(key)) this.#writer.add({ type: 'del', key });
      if (this.#writer.isSaveDue) await this.#writer.save(undefined);
      else if (this.#writer.isFull) await this.#writer.write();
    }
  }

  async #readLog(): Promise<void> {
    const { segments, env } = this.#parts;
    const from = this.#state.next ?? { segment: Infinity, position: 0 };
    const progress = new Progress(env, 1);
    const totalBytes = this.#plan.segments.reduce((sum, { bytes }) => sum + bytes, 0);
    let beforeBytes = 0;
    for (const segment of this.#plan.segments) {
      const { number, bytes } = segment;
      if (!segments.lengths.has(number))
        throw new StoreDamage(`Segment ${number} of the log is missing`);
      if (number >= from.segment)
        await this.#readSegment(segment, from, (position) => {
          progress.reach(beforeBytes + position, totalBytes);
        });
      beforeBytes += bytes;
    }
    await this.#spill(undefined);
  }

  /** Reads a segment's frames. A damaged header does no harm, because the plan has the seed. */
  async #readSegment(
    segment: Segment,
    from: Origin,
    reach: (position: number) => void,
  ): Promise<void> {
    const { segments, acceptsLoss = false } = this.#parts;
    const { number, bytes } = segment;
    const reader = new SegmentReader(segments.files, segment, { bytes, skipsBadBlocks: true });
    for await (const frames of reader.frameGroups(segments.keyFileLengths.get(number) ?? 0)) {
      if (typeof frames === 'number') {
        if (acceptsLoss) continue;
        throw new StoreDamage(`Segment ${number} of the log is damaged at ${frames}`);
      }
      for (const frame of frames) {
        if (isBefore(frame, from)) continue;
        if (this.#buffer.sizeBytes >= this.#runBytes)
          await this.#spill({ segment: number, position: frame.position });
        const cursor = this.#enterFrame(frame);
        for (let at = this.#addEntries(cursor, reader); at; at = this.#addEntries(cursor, reader))
          this.#add(number, await reader.withValue(at));
      }
      reach(frames.at(-1)?.end ?? 0);
    }
  }

  #enterFrame(frame: Frame): DirectoryCursor {
    const { segment, seed, end } = frame;
    if (this.#table.get(segment) === undefined)
      this.#table.add({ number: segment, seed }, SEGMENT_HEADER);
    this.#table.set(segment, 'bytes', end);
    return new DirectoryCursor(frame);
  }

  /** Adds the wanted entries, up to one whose value has to be read first. It returns that one. */
  #addEntries(cursor: DirectoryCursor, reader: SegmentReader): FrameEntry | undefined {
    const { lost, newest, dropped } = this.#plan;
    const { directory, segment } = cursor.frame;
    while (cursor.next()) {
      // System keys come only from the newest segment, which has them all, so older state cannot
      // return. Other raw keys are derived from the records.
      if (cursor.isRaw && segment !== newest) continue;
      if (lost !== undefined && !lost.has(directory, cursor.keyStart, cursor.keyEnd)) continue;
      const entry = cursor.entry();
      const { operation } = entry;
      if (operation.kind === 'put' && dropped.covers(operation.key, segment)) continue;
      const whole = reader.withBufferedValue(entry);
      if (whole === undefined) return entry;
      this.#add(segment, whole);
    }
    return undefined;
  }

  #add(segment: number, entry: FrameEntry): void {
    const { operation } = entry;
    const change = applyOperation(this.#table, segment, entry);
    if (operation.kind === 'carried')
      this.#buffer.add(operation.key, encodeOrigin(operation.origin), CHANGE.carried);
    if (change === undefined) return;
    const { key } = change;
    if (!isRecordKey(key) && !isSystemKey(key) && !isOwnKey(key)) return;
    if (change.type === 'put') this.#buffer.add(key, change.value, CHANGE.put);
    else this.#buffer.add(key, NO_VALUE, CHANGE.remove);
  }

  /** Empties the buffer, which has all changes before `next`, into a run or into the index. */
  async #spill(next: Origin | undefined): Promise<void> {
    const { segments, memoryBytes } = this.#parts;
    let { runs } = this.#state;
    // Each run leaves room for one more, so a merge never needs both files and the buffer.
    if (runs.length > 0 || (next !== undefined && (await this.#hasRoom()))) {
      const blocks = this.#buffer.drain(this.#blockBytes);
      runs = [...runs, await writeRunFile(segments.files, runs.length, blocks)];
      segments.runs.add(runs.length - 1);
    }
    this.#state = { ...this.#state, next, runs };
    const canMergeMore = runs.length > 0 && runs.length * this.#blockBytes < memoryBytes / 2;
    if (next !== undefined && canMergeMore && (await this.#hasRoom())) {
      await this.#save({});
      return;
    }
    const isOnlyMerge = next === undefined && (await this.#isIndexEmpty());
    if (isOnlyMerge) this.#resetCounts();
    this.#state = { ...this.#state, stage: 'merge', isOnlyMerge };
    if (runs.length > 0) await this.#save({});
    await this.#merge();
  }

  /** Whether the disk can hold another run. */
  async #hasRoom(): Promise<boolean> {
    const freeBytes = (await this.#parts.env.disk.freeBytes()) ?? 0;
    const runBytes = this.#state.runs.reduce((sum, { bytes }) => sum + bytes, 2 * this.#runBytes);
    return freeBytes >= FREE_PER_RUN_BYTE * runBytes;
  }

  async #isIndexEmpty(): Promise<boolean> {
    return this.#plan.lost === undefined && (await isEmpty(this.#parts.index, STORE_KEYS));
  }

  /** Merges the runs or, if there are none, the buffer. */
  async #merge(): Promise<void> {
    const { env, segments } = this.#parts;
    const { runs, next, isOnlyMerge } = this.#state;
    const readers = runs.map((run, number) => readRunFile(segments.files, number, run));
    const blocks = this.#buffer.drain(this.#blockBytes);
    const merge = await RunMerge.open(CHANGE_FORMAT, [
      ...readers.map((reader) => reader.next),
      async () => blocks.next().value ?? undefined,
    ]);
    const progress = new Progress(env, next === undefined ? 2 : 1);
    const totalBytes = runs.reduce((sum, { bytes }) => sum + bytes, 0);
    await this.#writeMerged(merge, async (key) => {
      await this.#writer.write();
      if (runs.length === 0 || !this.#writer.isSaveDue) return;
      const files = runs.map(({ bytes }, at) => ({ bytes, position: readers[at]!.position }));
      await this.#save({ runs: files, after: key.toHex() });
      const doneBytes = files.reduce((sum, { position }) => sum + position, 0);
      if (next === undefined) progress.reach(doneBytes, totalBytes);
    });
    const isCounted = isOnlyMerge || !this.#plan.counts;
    const stage = next !== undefined ? 'read' : isCounted ? 'done' : 'count';
    if (stage === 'count') this.#resetCounts();
    await this.#save({ stage, runs: [], after: '' });
    await this.#writer.saved();
    await segments.keepRuns(0);
  }

  /** Calls `pause` when the writer is full or a save is due, with the last key that it has. */
  async #writeMerged(merge: RunMerge, pause: (key: Uint8Array) => Promise<void>): Promise<void> {
    const done = fromHex(this.#state.after) ?? NO_VALUE;
    const canSave = this.#state.runs.length > 0;
    let isNew = done.length === 0;
    for (let change = merge.first; change !== undefined;) {
      const key = change.key();
      let outcome: Outcome | undefined;
      for (; change?.hasKey(key) === true; change = merge.first) {
        outcome = outcomeAfter(key, outcome, change);
        if (!merge.advance()) await merge.load();
      }
      isNew ||= compareBytes(key, done) > 0;
      if (isNew && outcome !== undefined) this.#apply(key, outcome);
      if (this.#writer.isFull || (canSave && this.#writer.isSaveDue)) await pause(key);
    }
  }

  #apply(key: Uint8Array, outcome: Outcome): void {
    const writer = this.#writer;
    const isFirst = this.#state.isOnlyMerge && isRecordKey(key);
    if (outcome instanceof Uint8Array) {
      writer.add({ type: 'put', key, value: outcome });
      if (isFirst) writer.count(this.#table, key, outcome);
    } else if (isFirst) writer.noteWork(key.length);
    else if (outcome === 'removed') writer.add({ type: 'del', key });
    else writer.removeOlder(key, outcome);
  }

  async #count(): Promise<void> {
    const { env, index } = this.#parts;
    const progress = new Progress(env, 2);
    const from = concatBytes(fromHex(this.#state.after) ?? NO_VALUE, Uint8Array.of(0));
    const totalBytes = await index.approximateSize(STORE_KEYS);
    for (const { gte, lt } of RANGES_IN_ORDER) {
      if (compareBytes(from, lt) >= 0) continue;
      const range = { gte: compareBytes(from, gte) > 0 ? from : gte, lt };
      for await (const { key, value } of index.iterate(range)) {
        this.#writer.count(this.#table, key, value);
        this.#writer.noteWork(key.length + value.length);
        if (this.#writer.isSaveDue) {
          await this.#save({ after: key.toHex() });
          progress.reach(await index.approximateSize({ gte: NO_VALUE, lt: key }), totalBytes);
        } else if (this.#writer.isFull) await this.#writer.write();
      }
    }
    await this.#save({ stage: 'done', after: '' });
  }

  #resetCounts(): void {
    for (const { number } of this.#table.all()) this.#table.set(number, 'liveBytes', 0);
  }

  async #save(changed: Partial<RebuildState>): Promise<void> {
    this.#state = { ...this.#state, ...changed };
    await this.#writer.save({ state: this.#state, table: this.#table });
  }
}

function outcomeAfter(key: Uint8Array, before: Outcome | undefined, change: RunCursor): Outcome {
  if (change.kind === CHANGE.put) return change.value();
  if (change.kind === CHANGE.remove || before === 'removed') return 'removed';
  const origin = decodeOrigin(change.value());
  if (before instanceof Uint8Array) return isOlder(key, before, origin) ? 'removed' : before;
  return before === undefined || isBefore(before, origin) ? origin : before;
}
