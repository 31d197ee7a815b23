import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Timer } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter } from '../../env/metrics.js';
import type { Disk, LogUpkeep } from '../../env/storage.js';
import { formatSize } from '../../stdx/size.js';
import type { EventSink } from '../services.js';

export interface DiskReserveParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'> & {
    readonly disk: Pick<Disk, 'freeBytes'>;
  };
  readonly events: EventSink;
  /** Records are rejected below this many free bytes. Zero lets the disk fill completely. */
  readonly reserveBytes: number;
}

/**
 * Detects a nearly full disk while there is still room to finish accepted writes and for LevelDB to
 * compact. Below the reserve, new records are rejected, but reads and operations that free space
 * continue. Writes resume when 1.25 times the reserve is free. A disk that does not report its free
 * space is assumed to have enough.
 */
export class DiskReserve {
  readonly #parts: DiskReserveParts;
  readonly #refusals: Counter;
  #freeBytes: number | undefined;
  #isLow = false;
  #isAsking = false;
  #timer: Timer | undefined;
  #isStopped = false;
  #log: Pick<LogUpkeep, 'reclaim'> | undefined;
  #reclaiming: AbortController | undefined;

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
      () => Number(this.#isLow),
    );
  }

  /** Records are rejected below this many free bytes. */
  get reserveBytes(): number {
    return this.#parts.reserveBytes;
  }

  /** Free bytes at the last check, or undefined if the disk does not report them. */
  freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Returns KV_DISK_FULL while records are rejected, otherwise undefined. */
  fullness(): KvError | undefined {
    if (!this.#isLow) return undefined;
    const free = formatSize(this.#freeBytes ?? 0);
    const reserve = formatSize(this.#parts.reserveBytes);
    return new KvError(
      'KV_DISK_FULL',
      `${free} free, --disk-reserve is ${reserve}; free some space, or start the node with a smaller --disk-reserve`,
    );
  }

  /** Like `fullness`, but also counts the rejection. */
  refuse(): KvError | undefined {
    const error = this.fullness();
    if (error !== undefined) this.#refusals.inc();
    return error;
  }

  /** Sets the log to garbage-collect while the disk is full, however low its garbage ratio. */
  reclaimFrom(log: Pick<LogUpkeep, 'reclaim'> | undefined): void {
    this.#log = log;
  }

  /** Checks free space now, then every few seconds. */
  async start(): Promise<void> {
    await this.#look();
    this.#tick();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#reclaiming?.abort();
  }

  #tick(): void {
    if (this.#isStopped) return;
    this.#timer = this.#parts.env.clock.after(STORE_LIMITS.diskLookMs, () => {
      void this.#look();
      if (this.#isLow) void this.#reclaim();
      this.#tick();
    });
  }

  /** Checks free space, keeping the previous value if the call hangs or fails. Never rejects. */
  async #look(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const { disk, log } = this.#parts.env;
    try {
      this.#freeBytes = await disk.freeBytes();
      this.#judge(this.#freeBytes ?? Infinity);
    } catch (error) {
      log.warn('could not read the free disk space', { error });
    }
    this.#isAsking = false;
  }

  async #reclaim(): Promise<void> {
    if (this.#reclaiming !== undefined) return;
    this.#reclaiming = new AbortController();
    await this.#log?.reclaim(this.#reclaiming.signal).catch((error: unknown) => {
      this.#parts.env.log.warn('the disk is full, and garbage collection failed', { error });
    });
    this.#reclaiming = undefined;
  }

  #judge(freeBytes: number): void {
    const { reserveBytes } = this.#parts;
    if (!this.#isLow && freeBytes < reserveBytes) {
      this.#isLow = true;
      this.#tell('bad', this.fullness()?.message ?? '');
    } else if (this.#isLow && freeBytes >= reserveBytes + reserveBytes / 4) {
      this.#isLow = false;
      this.#tell('info', `disk space is available again; accepting writes`);
    }
  }

  #tell(severity: 'info' | 'bad', message: string): void {
    if (!this.#isStopped) this.#parts.events.emit({ kind: 'store', severity, message });
  }
}
