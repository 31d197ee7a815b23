import type { BackupSegment } from '../../core/backup/manifest.js';
import type { Clock } from '../../env/clock.js';
import type {
  Disk,
  LogFile,
  LogFolder,
  LogHistory,
  PendingSeal,
  SealedLog,
} from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { TaskQueue } from '../../stdx/task-queue.js';
import type { SegmentHolds } from './segment-holds.js';
import type { Segment, SegmentTable } from './segment-table.js';

/** What an earlier process kept for the history. */
export interface PersistedHistory {
  /** The number in the name of its file. */
  readonly from: number;
  readonly segments: readonly BackupSegment[];
}

interface KeptParts {
  readonly env: { readonly clock: Clock; readonly disk: Pick<Disk, 'freeBytes' | 'shortage'> };
  readonly files: Pick<LogFolder, 'create' | 'remove'>;
  readonly table: SegmentTable;
  readonly holds: Pick<SegmentHolds, 'hold' | 'remove'>;
  /** The free space below which the collector and upkeep take turns. */
  readonly plentyBytes: () => number;
  /** Segments up to this number may have lost a frame. */
  readonly gapBefore: () => number;
  readonly history?: PersistedHistory | undefined;
}

interface Dropped extends BackupSegment {
  readonly atMs: number;
}

/** Names the empty file that keeps the dropped segments from a number on. */
export function historyName(from: number): string {
  return `${from}.history`;
}

/** Returns the numbers of a log folder's history files, highest first. */
export function historiesIn(listed: readonly LogFile[]): readonly number[] {
  return listed
    .filter(({ name }) => /^\d+\.history$/.test(name))
    .map(({ name }) => Number.parseInt(name, 10))
    .sort((a, b) => b - a);
}

/**
 * Keeps the files of dropped segments for a backup that has yet to seal the log. The history wants
 * those that no backup has, and a pending seal wants all. Collection goes on as usual.
 *
 * **They take at most half of the space that would be free above `plenty` without them.** The oldest
 * go before each measurement of the disk, so neither the collector nor the reserve sees them fill it.
 */
export class KeptSegments implements LogHistory {
  readonly #parts: KeptParts;
  /** In the order of their drops. */
  readonly #kept = new Map<number, Dropped>();
  /** The segments that each pending seal wants. A seal that has lost one is not here. */
  readonly #pending = new Map<PendingSeal, Set<number>>();
  readonly #changes = new TaskQueue();
  #bytes = 0;
  #from: number | undefined;
  /** It may have left the table, but the collector has not handed it over yet. */
  #dropping: Segment | undefined;
  /** No segment that was dropped after this time is gone. */
  #wholeSinceMs: number;
  #onLoss: ((droppedAtMs: number) => void) | undefined;
  /** The latest loss, for a listener that comes later. */
  #lostAtMs: number | undefined;

  constructor(parts: KeptParts) {
    const atMs = parts.env.clock.wallMs();
    this.#parts = parts;
    this.#from = parts.history?.from;
    this.#wholeSinceMs = atMs;
    for (const segment of parts.history?.segments ?? []) this.#add({ atMs, ...segment });
  }

  get bytes(): number {
    return this.#bytes;
  }

  onLoss(listener: (droppedAtMs: number) => void): void {
    this.#onLoss = listener;
    if (this.#lostAtMs !== undefined) listener(this.#lostAtMs);
  }

  turn(isOn: boolean): Promise<void> {
    return this.#keepFrom((from) => (isOn ? (from ?? 1) : undefined));
  }

  saved(newest: number): Promise<void> {
    return this.#keepFrom((from) => from && Math.max(from, newest + 1));
  }

  beginSeal(): PendingSeal {
    const all = this.#pending;
    const pending: PendingSeal = {
      get isWhole() {
        return all.has(pending);
      },
      end: () => {
        all.delete(pending);
        return this.#freeUnwanted();
      },
    };
    all.set(pending, new Set());
    return pending;
  }

  /** Holds the log as it is now, with the dropped segments that a backup wants. */
  seal(pending: PendingSeal | undefined): SealedLog {
    const { env, table, holds } = this.#parts;
    const dropped: BackupSegment[] = [...this.#kept.values()];
    const last = this.#dropping && !table.get(this.#dropping.number) ? this.#dropping : undefined;
    if (last !== undefined && !this.#isIntact(last)) this.#pending.clear();
    else if (last !== undefined) {
      dropped.push(last);
      for (const numbers of this.#pending.values()) numbers.add(last.number);
    }
    const read = (pending && this.#pending.get(pending)) ?? new Set();
    const wanted = dropped.filter(({ number }) => read.has(number) || this.#isHistory(number));
    const segments = [
      ...wanted.map((one) => (read.has(one.number) ? nameOf(one) : historyOf(one))),
      ...table.all().map(nameOf),
    ].sort((a, b) => a.number - b.number);
    const hasAll = wanted.length === this.#kept.size + Number(last !== undefined);
    return {
      segments,
      wholeSinceMs: hasAll ? this.#wholeSinceMs : env.clock.wallMs(),
      ...holds.hold(segments),
    };
  }

  /** Call it before the drop of a segment is written, and `remove` afterwards. */
  willDrop(number: number): void {
    // The drop clears the counts of the table's own entry.
    this.#dropping = { ...this.#parts.table.at(number) };
  }

  /** Deletes a dropped segment's file, now or when no backup wants it any more. */
  async remove({ number }: Segment): Promise<void> {
    const segment = this.#dropping;
    assert(segment?.number === number, 'the collector drops one segment at a time');
    this.#dropping = undefined;
    for (const numbers of this.#pending.values()) numbers.add(number);
    this.#add({ atMs: this.#parts.env.clock.wallMs(), ...nameOf(segment) });
    if (!this.#isWanted(number) || !this.#isIntact(segment)) await this.giveUp(number);
  }

  /** Deletes a kept segment, whoever wants it. Does nothing for any other segment. */
  async giveUp(number: number): Promise<void> {
    const dropped = this.#kept.get(number);
    if (dropped === undefined) return;
    this.#kept.delete(number);
    this.#bytes -= dropped.bytes;
    this.#wholeSinceMs = Math.max(this.#wholeSinceMs, dropped.atMs);
    for (const [pending, numbers] of this.#pending)
      if (numbers.has(number)) this.#pending.delete(pending);
    if (this.#isHistory(number)) {
      this.#lostAtMs = dropped.atMs;
      this.#onLoss?.(dropped.atMs);
    }
    await this.#parts.holds.remove(dropped);
  }

  /** Gives up the segments for which the disk has no room, and returns its free space. */
  async freeBytes(): Promise<number | undefined> {
    const { env, plentyBytes } = this.#parts;
    const freeBytes = await env.disk.freeBytes();
    if (this.#bytes === 0) return freeBytes;
    const isShort = ![undefined, 'descriptors'].includes(env.disk.shortage());
    const spareBytes = isShort ? 0 : (freeBytes ?? Infinity) + this.#bytes - plentyBytes();
    if (this.#bytes <= spareBytes / 2) return freeBytes;
    for (const number of this.#kept.keys())
      if (this.#bytes > spareBytes / 2) await this.giveUp(number);
    return await env.disk.freeBytes();
  }

  #add(dropped: Dropped): void {
    this.#kept.set(dropped.number, dropped);
    this.#bytes += dropped.bytes;
  }

  #keepFrom(next: (from: number | undefined) => number | undefined): Promise<void> {
    const { files } = this.#parts;
    return this.#changes.run(async () => {
      const before = this.#from;
      const from = next(before);
      if (from === before) return;
      if (from !== undefined) await files.create(historyName(from), new Uint8Array(0));
      this.#from = from;
      await this.#freeUnwanted();
      if (before !== undefined) await files.remove(historyName(before));
    });
  }

  async #freeUnwanted(): Promise<void> {
    for (const number of this.#kept.keys()) if (!this.#isWanted(number)) await this.giveUp(number);
  }

  #isHistory(number: number): boolean {
    return number >= (this.#from ?? Infinity);
  }

  #isWanted(number: number): boolean {
    return this.#isHistory(number) || this.#pending.values().some((one) => one.has(number));
  }

  /** A restore would stop at the damage. */
  #isIntact({ number, isDamaged }: Segment): boolean {
    return isDamaged !== true && number > this.#parts.gapBefore();
  }
}

function nameOf({ number, seed, bytes }: BackupSegment): BackupSegment {
  return { number, seed, bytes };
}

function historyOf(segment: BackupSegment): BackupSegment {
  return { isHistory: true, ...nameOf(segment) };
}
