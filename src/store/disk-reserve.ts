import { KvError } from '../core/errors.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import type { EventSink } from '../core/views/event-views.js';
import { notableSerialBytes } from '../core/views/log-views.js';
import type { NodeEnv } from '../env/env.js';
import type { Counter } from '../env/metrics.js';
import {
  SHORTAGES,
  type Disk,
  type LogRoom,
  type LogUpkeep,
  type Shortage,
} from '../env/storage.js';
import type { TaskGroup } from '../env/task-group.js';
import { formatSize } from '../stdx/size.js';
import type { PinnedSpaceWatch } from './pinned-space.js';

/**
 * Why a record is stored. A `move` brings an old owner up to date so that its range can leave. It
 * and a `delete` free space in the end, so they may use part of the reserve.
 */
export type SpaceUse = 'write' | 'move' | 'delete';

/** Free space is checked early once records may have used this share of what was left for them. */
const UNCHECKED = { share: 1 / 4, minBytes: 64 * 1024 };
/** A delete writes its key this many times: to the log, and twice to LevelDB's log and to a table. */
const DELETE_COPIES = 5;

type Log = Pick<LogUpkeep, 'logFigures' | 'room' | 'measureRoom' | 'reclaim'>;

export interface DiskReserveParts {
  readonly env: Pick<NodeEnv, 'log' | 'metrics'> & { readonly disk: Pick<Disk, 'shortage'> };
  readonly events: EventSink;
  readonly tasks: TaskGroup;
  /** Records are rejected below this many free bytes. Zero lets the disk fill completely. */
  readonly reserveBytes: number;
}

/**
 * Admits records by the log's `SpaceThresholds`. On a nearly full disk, new values are rejected, but
 * reads and operations that free space continue. A disk that does not report its space has enough.
 */
export class DiskReserve {
  readonly #parts: DiskReserveParts;
  readonly #refusals: Counter;
  /** The free space once the running compaction has ended. The thresholds already leave it room. */
  #settledBytes = Infinity;
  #isLow = false;
  /** What the disk lacks, whatever free space it reports. */
  #shortage: Shortage | undefined;
  #isChecking = false;
  #log: Log | undefined;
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
      () => this.freeBytes() ?? -1,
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
      () => Number(this.fullness() !== undefined),
    );
  }

  /** Records are rejected below this many free bytes. */
  get reserveBytes(): number {
    // Clients cannot decode a larger number, and one such node would break everyone's status.
    return Math.min(this.#parts.reserveBytes, Number.MAX_SAFE_INTEGER);
  }

  /** Free bytes at the last check, or undefined if the disk does not report them. */
  freeBytes(): number | undefined {
    const bytes = this.#log?.room().reportedBytes;
    return bytes === Infinity ? undefined : bytes;
  }

  /** Returns KV_DISK_FULL while writes are rejected, otherwise undefined. */
  fullness(): KvError | undefined {
    if (!this.#isLow || this.#log === undefined)
      return this.#shortage && new KvError('KV_DISK_FULL', SHORTAGES[this.#shortage]);
    const { freeBytes, thresholds } = this.#log.room();
    const { write, resume } = thresholds;
    const owed = write > this.reserveBytes ? `, but compactions need ${formatSize(write)}` : '';
    const lacking = formatSize(Math.max(1, resume - freeBytes));
    const backupBytes = this.#pinned?.backupBytes() ?? 0;
    const serialBytes = notableSerialBytes(this.#log.logFigures());
    const remedies = [
      'enlarge the volume',
      backupBytes > 0 ? `delete backups on this disk (${formatSize(backupBytes)})` : '',
      serialBytes === undefined
        ? ''
        : `wait a day for the receipts of serial writes to expire (${formatSize(serialBytes)})`,
      this.#hasRoom('delete') ? 'delete keys' : '',
      'drop a namespace',
      'remove other files',
    ].filter((remedy) => remedy !== '');
    return new KvError(
      'KV_DISK_FULL',
      `${formatSize(freeBytes)} free, --disk-reserve is ${formatSize(this.reserveBytes)}${owed}; writes need ${lacking} more: ${remedies.join(', ')} or lower --disk-reserve`,
    );
  }

  /** Admits `bytes` for a use, or counts the rejection and returns KV_DISK_FULL. */
  refuse(use: SpaceUse = 'write', bytes = 0): KvError | undefined {
    if ((this.#isLow || this.#shortage !== undefined) && (use === 'write' || !this.#hasRoom(use))) {
      this.#refusals.inc();
      return this.fullness();
    }
    const takenBytes = use === 'delete' ? DELETE_COPIES * bytes : bytes;
    if (use === 'delete') this.#deletedBytes += takenBytes;
    // A fast writer could fill a small reserve between two regular checks.
    if ((this.#uncheckedBytes -= takenBytes) < 0) void this.#checkFreeSpace();
    return undefined;
  }

  /** Keeps the figures of pinned space fresh, and names them in the advice. */
  track(pinned: Pick<PinnedSpaceWatch, 'refresh' | 'backupBytes'>): void {
    this.#pinned = pinned;
    void pinned.refresh();
  }

  #hasRoom(use: 'move' | 'delete'): boolean {
    return this.#settledBytes - this.#deletedBytes >= (this.#log?.room().thresholds[use] ?? 0);
  }

  /** Checks free space now, then every few seconds. While it is low, the log collects all its garbage. */
  async start(log: Log): Promise<void> {
    this.#log = log;
    await this.#checkFreeSpace();
    const { tasks } = this.#parts;
    tasks.every(STORE_LIMITS.diskPollMs, () => {
      // A call to a hung disk cannot be cancelled, so the task group awaits neither of these calls.
      void this.#checkFreeSpace();
      void this.#pinned?.refresh();
      if (this.#isLow && !this.#isReclaiming) tasks.spawn('reclaim', () => this.#reclaim(log));
    });
  }

  /** Checks free space, keeping the previous value if the call hangs or fails. Never rejects. */
  async #checkFreeSpace(): Promise<void> {
    const log = this.#log;
    if (this.#isChecking || log === undefined) return;
    this.#isChecking = true;
    this.#uncheckedBytes = 0;
    const deletedBytes = this.#deletedBytes;
    const { env } = this.#parts;
    try {
      const { borrowedBytes } = log.room();
      const compactingBytes = await log.measureRoom();
      if (compactingBytes === undefined) this.#settledBytes -= deletedBytes;
      else this.#settledBytes = log.room().freeBytes + compactingBytes;
      this.#deletedBytes -= deletedBytes;
      this.#setShortage(env.disk.shortage());
      this.#evaluate(log.room(), borrowedBytes);
    } catch (error) {
      env.log.warn('could not read the free disk space', { error });
      this.#uncheckedBytes = Infinity;
    }
    this.#isChecking = false;
  }

  #setShortage(found: Shortage | undefined): void {
    const shortage = found === 'descriptors' ? undefined : found;
    if (shortage === this.#shortage) return;
    if (shortage !== undefined) this.#emitEvent('bad', `rejects writes: ${SHORTAGES[shortage]}`);
    else this.#emitEvent('info', 'the shortage on the data disk is over');
    this.#shortage = shortage;
  }

  async #reclaim(log: Log): Promise<void> {
    this.#isReclaiming = true;
    await log.reclaim(this.#parts.tasks.signal).catch((error: unknown) => {
      this.#parts.env.log.warn('the disk is full, and garbage collection failed', { error });
    });
    this.#isReclaiming = false;
  }

  /** The collector and compactions may borrow up to half of the reserve without stopping writes. */
  #evaluate({ freeBytes, thresholds, borrowedBytes }: LogRoom, borrowedBefore: number): void {
    // It may have copied more, or deleted its segment, during the measurement.
    const borrowed = Math.max(borrowedBytes, borrowedBefore) + this.#settledBytes - freeBytes;
    const lent = Math.min(borrowed > 0 ? borrowed : 0, this.#parts.reserveBytes / 2);
    if (!this.#isLow && freeBytes + lent < thresholds.write) {
      this.#isLow = true;
      this.#emitEvent('bad', this.fullness()?.message ?? '');
    } else if (this.#isLow && freeBytes >= thresholds.resume) {
      this.#isLow = false;
      this.#emitEvent('info', `disk space is available again; accepting writes`);
    }
    const leftBytes = freeBytes - thresholds[this.#isLow ? 'delete' : 'write'];
    this.#uncheckedBytes += Math.max(UNCHECKED.minBytes, leftBytes * UNCHECKED.share);
  }

  #emitEvent(severity: 'info' | 'bad', message: string): void {
    if (!this.#parts.tasks.isStopping())
      this.#parts.events.emit({ kind: 'store', severity, message });
  }
}
