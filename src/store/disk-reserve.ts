import { KvError } from '../core/errors.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import type { EventSink } from '../core/views/event-views.js';
import type { NodeEnv } from '../env/env.js';
import type { Counter } from '../env/metrics.js';
import { SHORTAGES, type Disk, type RecordStorage } from '../env/storage.js';
import type { TaskGroup } from '../env/task-group.js';
import { formatSize } from '../stdx/size.js';
import type { PinnedSpaceWatch } from './pinned-space.js';

/**
 * Why a record is stored. A `move` brings an old owner up to date so that its range can leave. It
 * and a `delete` free space in the end, so they may use part of the reserve.
 */
export type SpaceUse = 'write' | 'move' | 'delete';

/** The shares of the working room (see `workingBytesOf`) that each use must leave free. */
const LEFT_SHARE = { move: 1 / 2, delete: 1 / 8 };
/** Writes resume when this share of the working room is free above the reserve. */
const RESUME_SHARE = 1 / 4;
const MIN_WORKING_BYTES = 16 * 1024 * 1024;
/** Free space is checked early once records may have used this share of what was left for them. */
const UNCHECKED = { share: 1 / 4, minBytes: 64 * 1024 };
/** A delete writes its key this many times: to the log, and twice to LevelDB's log and to a table. */
const DELETE_COPIES = 5;

/** Returns the working room: the part of the reserve that a log of this size can need for its own upkeep. */
export function workingBytesOf(reserveBytes: number, logBytes: number): number {
  return Math.min(reserveBytes, Math.max(MIN_WORKING_BYTES, logBytes));
}

type Engine = Pick<RecordStorage, 'logFigures' | 'logUpkeep'>;

export interface DiskReserveParts {
  readonly env: Pick<NodeEnv, 'log' | 'metrics'> & {
    readonly disk: Pick<Disk, 'freeBytes' | 'shortage'>;
  };
  readonly events: EventSink;
  readonly tasks: TaskGroup;
  /** Records are rejected below this many free bytes. Zero lets the disk fill completely. */
  readonly reserveBytes: number;
}

/**
 * Detects a nearly full disk while there is still room to finish accepted writes and for LevelDB to
 * compact. Below the reserve, new values are rejected, but reads and operations that free space
 * continue. A disk that does not report its free space is assumed to have enough.
 */
export class DiskReserve {
  readonly #parts: DiskReserveParts;
  readonly #refusals: Counter;
  #freeBytes: number | undefined;
  #isLow = false;
  #lacksInodes = false;
  #isChecking = false;
  #engine: Engine | undefined;
  #pinned: Pick<PinnedSpaceWatch, 'refresh' | 'backupBytes'> | undefined;
  /** Bytes that may be admitted before the next check. */
  #uncheckedBytes = Infinity;
  /** What the deletes since the start of the last check will take. */
  #deletedBytes = 0;
  #isReclaiming = false;

  constructor(parts: DiskReserveParts) {
    const { metrics } = parts.env;
    this.#parts = parts;
    this.#refusals = metrics.counter({
      name: 'kv_disk_full_refusals_total',
      help: 'Records rejected because the disk is nearly full.',
    });
    metrics.gaugeFrom(
      { name: 'kv_disk_free_bytes', help: 'Free disk bytes at the last check, or -1 if unknown.' },
      () => this.#freeBytes ?? -1,
    );
    metrics.gaugeFrom(
      { name: 'kv_disk_reserve_bytes', help: 'Free disk bytes below which records are rejected.' },
      () => parts.reserveBytes,
    );
    metrics.gaugeFrom(
      {
        name: 'kv_disk_full',
        help: '1 while records are rejected because the disk is nearly full.',
      },
      () => Number(this.#isLow || this.#lacksInodes),
    );
  }

  /** Records are rejected below this many free bytes. */
  get reserveBytes(): number {
    // Clients cannot decode a larger number, and one such node would break everyone's status.
    return Math.min(this.#parts.reserveBytes, Number.MAX_SAFE_INTEGER);
  }

  /** Free bytes at the last check, or undefined if the disk does not report them. */
  freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Returns KV_DISK_FULL while writes are rejected, otherwise undefined. */
  fullness(): KvError | undefined {
    if (!this.#isLow)
      return this.#lacksInodes ? new KvError('KV_DISK_FULL', SHORTAGES.inodes) : undefined;
    const free = formatSize(this.#freeBytes ?? 0);
    const reserve = formatSize(this.#parts.reserveBytes);
    const lacking = formatSize(Math.max(1, this.#resumeBytes() - (this.#freeBytes ?? 0)));
    const backupBytes = this.#pinned?.backupBytes() ?? 0;
    const remedies = [
      'enlarge the volume',
      backupBytes > 0 ? `delete backups on this disk (${formatSize(backupBytes)})` : '',
      this.#hasRoom('delete') ? 'delete keys' : '',
      'drop a namespace',
      'remove other files',
    ].filter((remedy) => remedy !== '');
    return new KvError(
      'KV_DISK_FULL',
      `${free} free, --disk-reserve is ${reserve}; writes need ${lacking} more: ${remedies.join(', ')} or lower --disk-reserve`,
    );
  }

  /** Admits `bytes` for a use, or counts the rejection and returns KV_DISK_FULL. */
  refuse(use: SpaceUse = 'write', bytes = 0): KvError | undefined {
    if ((this.#isLow || this.#lacksInodes) && (use === 'write' || !this.#hasRoom(use))) {
      this.#refusals.inc();
      return this.fullness();
    }
    const takenBytes = use === 'delete' ? DELETE_COPIES * bytes : bytes;
    if (use === 'delete') this.#deletedBytes += takenBytes;
    // A fast writer could fill a small reserve between two regular checks.
    if ((this.#uncheckedBytes -= takenBytes) < 0) void this.#checkFreeSpace();
    return undefined;
  }

  /** Sets the store to garbage-collect while the disk is full, however low its garbage ratio. */
  reclaimFrom(engine: Engine): void {
    this.#engine = engine;
  }

  /** Keeps the figures of pinned space fresh, and names them in the advice. */
  track(pinned: Pick<PinnedSpaceWatch, 'refresh' | 'backupBytes'>): void {
    this.#pinned = pinned;
    void pinned.refresh();
  }

  #workingBytes(): number {
    return workingBytesOf(this.#parts.reserveBytes, this.#engine?.logFigures().bytes ?? 0);
  }

  #resumeBytes(): number {
    return this.#parts.reserveBytes + this.#workingBytes() * RESUME_SHARE;
  }

  #hasRoom(use: keyof typeof LEFT_SHARE): boolean {
    return (this.#freeBytes ?? Infinity) - this.#deletedBytes >= this.#leftBytes(use);
  }

  /** The free space that a use must leave. It includes the index's room, and more than upkeep leaves. */
  #leftBytes(use: keyof typeof LEFT_SHARE): number {
    const indexBytes = this.#engine?.logUpkeep().room().indexBytes ?? 0;
    const workingBytes = this.#workingBytes();
    return Math.max(workingBytes * LEFT_SHARE[use], indexBytes + workingBytes * LEFT_SHARE.delete);
  }

  /** Checks free space now, then every few seconds. */
  async start(): Promise<void> {
    await this.#checkFreeSpace();
    const { tasks } = this.#parts;
    tasks.every(STORE_LIMITS.diskPollMs, () => {
      // A call to a hung disk cannot be cancelled, so the task group awaits neither of these calls.
      void this.#checkFreeSpace();
      void this.#pinned?.refresh();
      if (this.#isLow && !this.#isReclaiming) tasks.spawn('reclaim', () => this.#reclaim());
    });
  }

  /** Checks free space, keeping the previous value if the call hangs or fails. Never rejects. */
  async #checkFreeSpace(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#uncheckedBytes = 0;
    const deletedBytes = this.#deletedBytes;
    const { disk, log } = this.#parts.env;
    try {
      const borrowedBytes = this.#borrowedBytes();
      this.#freeBytes = await disk.freeBytes();
      this.#deletedBytes -= deletedBytes;
      this.#setLacksInodes(disk.shortage() === 'inodes');
      // The collector may have copied more, or deleted its segment, during the call.
      this.#evaluate(this.#freeBytes ?? Infinity, Math.max(borrowedBytes, this.#borrowedBytes()));
    } catch (error) {
      log.warn('could not read the free disk space', { error });
      this.#uncheckedBytes = Infinity;
    }
    this.#isChecking = false;
  }

  #setLacksInodes(lacks: boolean): void {
    if (lacks === this.#lacksInodes) return;
    this.#lacksInodes = lacks;
    if (lacks) this.#emitEvent('bad', `rejects writes: ${SHORTAGES.inodes}`);
    else this.#emitEvent('info', 'inodes are available again');
  }

  async #reclaim(): Promise<void> {
    this.#isReclaiming = true;
    await this.#engine
      ?.logUpkeep()
      .reclaim(this.#parts.tasks.signal)
      .catch((error: unknown) => {
        this.#parts.env.log.warn('the disk is full, and garbage collection failed', { error });
      });
    this.#isReclaiming = false;
  }

  #borrowedBytes(): number {
    return this.#engine?.logUpkeep().room().borrowedBytes ?? 0;
  }

  /** The collector may borrow up to half of the reserve without stopping writes. */
  #evaluate(freeBytes: number, borrowedBytes: number): void {
    const { reserveBytes } = this.#parts;
    if (!this.#isLow && freeBytes + Math.min(borrowedBytes, reserveBytes / 2) < reserveBytes) {
      this.#isLow = true;
      this.#emitEvent('bad', this.fullness()?.message ?? '');
    } else if (this.#isLow && freeBytes >= this.#resumeBytes()) {
      this.#isLow = false;
      this.#emitEvent('info', `disk space is available again; accepting writes`);
    }
    const limitBytes = this.#isLow ? this.#leftBytes('delete') : reserveBytes;
    this.#uncheckedBytes += Math.max(
      UNCHECKED.minBytes,
      (freeBytes - limitBytes) * UNCHECKED.share,
    );
  }

  #emitEvent(severity: 'info' | 'bad', message: string): void {
    if (!this.#parts.tasks.isStopping())
      this.#parts.events.emit({ kind: 'store', severity, message });
  }
}
