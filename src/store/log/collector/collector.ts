import { KvError } from '../../../core/errors.js';
import { isReceiptKey } from '../../../core/serial/state-format.js';
import type { LogFigures } from '../../../core/views/log-views.js';
import type { NodeEnv } from '../../../env/env.js';
import type { LogFolder, Storage } from '../../../env/storage.js';
import { TaskGroup } from '../../../env/task-group.js';
import { PACE, type Pace } from '../../../pacing/pace-limits.js';
import { Pacer } from '../../../pacing/pacer.js';
import { asError } from '../../../stdx/as-error.js';
import { Deferred } from '../../../stdx/deferred.js';
import { onAbort } from '../../../stdx/on-abort.js';
import { SpareBuffer } from '../../../stdx/spare-buffer.js';
import { sealU48 } from '../../system-keys.js';
import {
  Evacuation,
  type BackgroundWrite,
  type EvacuationParts,
  type EvacuationStep,
} from './evacuation.js';
import type { FrameOperation } from '../frame.js';
import { FreeSpace } from './free-space.js';
import type { KeyFiles } from '../key-files.js';
import type { LogLimits } from '../log-limits.js';
import { GAP_KEY } from '../own-keys.js';
import type { KnownPlace } from '../place-cache.js';
import type { RangeRemovals } from './range-removals.js';
import { ReceiptAllowance } from './receipt-allowance.js';
import type { RecordLog } from '../record-log.js';
import type { SegmentHolds } from '../segment-holds.js';
import type { Segment, SegmentTable } from '../segment-table.js';
import { WriteThrottle } from './write-throttle.js';

export interface CollectorParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'disk'>;
  readonly files: LogFolder;
  readonly keyFiles: KeyFiles;
  readonly holds: Pick<SegmentHolds, 'remove' | 'pinnedBelow'>;
  readonly index: Storage;
  readonly knownPlace: EvacuationParts['knownPlace'];
  readonly compression: EvacuationParts['compression'];
  readonly removals: RangeRemovals;
  readonly table: SegmentTable;
  readonly log: Pick<RecordLog, 'firstBytes' | 'fitInto'>;
  readonly limits: LogLimits;
  /** The free space below which the node rejects writes. */
  readonly reserveBytes: number;
  /** Recovery does not replay segments below this number. */
  readonly checkpointed: () => number;
  readonly checkpoint: () => Promise<void>;
  /** The value of `GAP_KEY`, or 0. */
  readonly gapBefore: () => number;
  /** Resolves when the write is durable. */
  readonly write: (write: BackgroundWrite) => Promise<void>;
  readonly onCorrupt: (key: Uint8Array) => void;
  readonly onIndexDamage: (detail: string) => void;
}

type CollectorFigures = Pick<
  LogFigures,
  'movedBytes' | 'freedSegments' | 'freedBytes' | 'stuckSegments' | 'stuckBytes'
>;

/** A request to free the garbage in all segments below a number. */
interface Reclaim {
  readonly below: number;
  /** Converts the values of the segment with that number instead. */
  readonly converts: boolean;
  readonly done: Deferred<void>;
}

const NO_ROOM =
  'too little free space to compress or decompress the remaining values: make room, or move backups off the data disk';
const WRITES_AT_ONCE = 4;
/** A segment with a larger live share is not worth rewriting. */
const MAX_LIVE_SHARE = 0.95;
/** When space is short, it is enough that a rewrite frees this share of a segment. */
const MIN_GAIN = 0.02;
/** When space is short, removals may take only this part of their usual share of the log. */
const SHORT_REMOVALS = 1 / 4;
/** An idle collector measures the free space again when the log has taken this share of it. */
const UNMEASURED_SHARE = 1 / 16;
/** Moves may take this share of the free space; small values are written to the index too. */
const FREE_SHARE = 0.5;
/** Collection starts at the latest when garbage takes this share of the room above the reserve. */
const GARBAGE_SHARE = 1 / 8;
/**
 * The garbage of removed ranges makes space short only up to this share of the log, so the collector
 * hurries for it once the room is less than a tenth of the log.
 */
const REMOVED_SHARE = 0.15;
/** How often an idle collector looks for work, besides when garbage grows, and how soon it retries after an error. */
const RETRY_MS = 10_000;
/** The pause after the store has refused to remove a segment's last records for a cleanup. */
const DISCARD_AGAIN_MS = 100;
/** How many steps the collector may be ahead of throttled writers, or behind them. */
const CREDIT_STEPS = 8;
/** At the limit, writers may add this share of a victim's garbage during each of its two passes, so the log shrinks. */
const CREDIT_PER_PASS = 0.4;

/**
 * Garbage-collects the log by evacuating the segment with the least live data and deleting its
 * file. The duty cycle grows with the garbage ratio, and as garbage takes the free space. Beyond
 * either limit, writers are throttled to the collector's rate, which bounds disk use under any load.
 * The garbage of removed ranges is outside the ratio, and is collected when there is no other work.
 */
export class Collector {
  /** The sweep has replaced the values that expired before this time. */
  sweptMs = 0;
  readonly #parts: CollectorParts;
  readonly #tasks: TaskGroup;
  /** Live bytes of the segments that hold a corrupt record. A segment is retried when its count changes. */
  readonly #stuck = new Map<number, number>();
  readonly #figures = { freedSegments: 0, movedBytes: 0, freedBytes: 0 };
  readonly #reclaims = new Set<Reclaim>();
  readonly #allowance: ReceiptAllowance;
  readonly #space: FreeSpace;
  readonly #throttle: WriteThrottle;
  readonly #pacer: Pacer;
  readonly #bitmaps = new SpareBuffer();
  #sleeping: Deferred<void> | undefined;
  #wakeAt = { garbageBytes: 0, logBytes: 0, ms: 0 };
  #isCollecting = false;
  /** The victim was chosen only for the garbage of removed ranges. */
  #isCleaning = false;
  /** The room above the reserve that the log would have without garbage, at the last check. */
  #spareBytes = Infinity;
  /** While space is short, the garbage in a backup's segments, which no collection would free. */
  #pinnedBytes = 0;
  /** The share of the latest moves that the heads of large values took. A rewrite does not free them. */
  #headShare = 0;
  #evacuation: Evacuation | undefined;

  constructor(parts: CollectorParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.env.clock);
    this.#allowance = new ReceiptAllowance(parts.limits);
    this.#pacer = new Pacer(parts.env, () => this.#pace());
    this.#space = new FreeSpace(parts.table, parts.reserveBytes);
    this.#throttle = new WriteThrottle(parts.env.clock, CREDIT_STEPS * parts.limits.moveBytes);
  }

  get figures(): CollectorFigures {
    const stuck = this.#stuckSegments();
    const stuckBytes = stuck.reduce((sum, { bytes }) => sum + bytes, 0);
    return { stuckSegments: stuck.length, stuckBytes, ...this.#figures };
  }

  /** The size at which a batch should end, so that its wait for the collector stays short. */
  get batchBytes(): number {
    return this.#isCollecting ? this.#throttle.batchBytes : Infinity;
  }

  /** The garbage above the limit at which writers wait for the collector. */
  get excessBytes(): number {
    const { table, limits } = this.#parts;
    if (this.#ratioPressure() < 1) return 0;
    return Math.max(0, Math.floor(this.#writersBytes() - limits.garbage.to * table.totals.bytes));
  }

  get borrowedBytes(): number {
    return this.#space.borrowedBytes;
  }

  start(): void {
    this.#tasks.spawn('garbage collection', () => this.#run());
  }

  async stop(): Promise<void> {
    this.#sleeping?.resolve();
    await this.#tasks.stop();
  }

  /** Call for each record key that a frame changes, with its `cacheHash` and previous location. */
  changed(key: Uint8Array, hash: number, before: KnownPlace): void {
    if (before === 'none' && isReceiptKey(key)) this.#allowance.noteReceipt();
    this.#evacuation?.changed(key, hash, before);
  }

  /** Wakes an idle collector if garbage or the log has grown enough. Call it after each frame. */
  wake(): void {
    if (this.#sleeping === undefined) return;
    const { env, table } = this.#parts;
    const { garbageBytes, logBytes, ms } = this.#wakeAt;
    const hasGrown = this.#garbageBytes() >= garbageBytes || table.totals.bytes >= logBytes;
    if (hasGrown || env.clock.monotonicMs() >= ms) this.#sleeping.resolve();
  }

  /** Wakes an idle collector. */
  look(): void {
    this.#sleeping?.resolve();
  }

  /**
   * Accounts for a batch, of which `churnBytes` add garbage. Returns a promise when it must wait for
   * the collector.
   */
  admit(bytes: number, churnBytes: number): Promise<void> | undefined {
    if (!this.#isCollecting) return undefined;
    const shortage = this.#space.shortage(this.#pressingBytes());
    return this.#throttle.admit(bytes, shortage, this.#ratioPressure() === 1 ? churnBytes : 0);
  }

  /** Frees the garbage in the segments below a number, however little the log has in total. @throws KvError */
  async reclaim(below: number, signal: AbortSignal, converts = false): Promise<void> {
    if (signal.aborted || this.#tasks.isStopping()) return;
    const reclaim = { below, converts, done: new Deferred<void>() };
    const forget = onAbort(signal, () => {
      reclaim.done.resolve();
    });
    this.#reclaims.add(reclaim);
    this.#sleeping?.resolve();
    try {
      await reclaim.done.promise;
    } finally {
      forget();
      this.#reclaims.delete(reclaim);
    }
  }

  async #run(): Promise<void> {
    const { removals } = this.#parts;
    const { log } = this.#parts.env;
    while (!this.#tasks.isStopping()) {
      try {
        const fits = await this.#measure();
        const isEligible = (segment: Segment): boolean => fits(segment) && !this.#isStuck(segment);
        const conversion = [...this.#reclaims].find(({ converts }) => converts);
        const chosen = this.#choose(isEligible);
        const victim = chosen ?? (conversion ? undefined : removals.nextVictim(isEligible));
        if (this.#tasks.isStopping()) break;
        this.#isCollecting = victim !== undefined;
        this.#isCleaning = victim !== chosen;
        if (victim !== undefined) await this.#collect(victim);
        else await (conversion === undefined ? this.#sleep() : this.#convert(conversion, fits));
        this.#space.borrowedBytes = 0;
      } catch (error) {
        this.#space.borrowedBytes = 0;
        this.#isCollecting = false;
        for (const { done } of this.#reclaims) done.reject(error);
        if (!this.#tasks.isStopping()) log.warn('garbage collection failed; will retry', { error });
        await this.#tasks.pause(RETRY_MS);
      }
    }
    this.#isCollecting = false;
    for (const { done } of this.#reclaims) done.resolve();
  }

  /** Measures the free space, and returns a test of whether a segment's live records fit into it. */
  async #measure(): Promise<(segment: Segment) => boolean> {
    const { env, holds, table, log, limits } = this.#parts;
    const freeBytes = (await env.disk.freeBytes()) ?? Infinity;
    this.#allowance.update(env.clock.monotonicMs(), freeBytes);
    this.#space.measured(freeBytes);
    const { roomBytes } = this.#space;
    const garbageBytes = this.#garbageBytes() + this.#pinnedBytes;
    this.#spareBytes = roomBytes + garbageBytes;
    log.fitInto(this.#spareBytes);
    // Moving records out of a backup's segments only takes space, so it stays above the reserve,
    // and stops when space is short.
    const isShort = this.#space.pressure(this.#pressingBytes() + this.#pinnedBytes) > 0;
    const isNearReserve = isShort || roomBytes * FREE_SHARE < limits.segmentBytes.max;
    const pinnedBelow = isNearReserve ? await holds.pinnedBelow(table.all()) : 0;
    const isPinned = ({ number }: Segment): boolean => number < pinnedBelow;
    const pinned = isShort && pinnedBelow > 0 ? table.all().filter(isPinned) : [];
    this.#pinnedBytes = garbageOf(pinned.filter((segment) => !this.#isStuck(segment)));
    const pinnedRoomBytes = isShort ? 0 : roomBytes;
    return (segment) =>
      segment.liveBytes <= (isPinned(segment) ? pinnedRoomBytes : freeBytes) * FREE_SHARE;
  }

  async #sleep(): Promise<void> {
    const { env, table, limits } = this.#parts;
    const unmeasuredBytes = Math.max(limits.moveBytes, this.#space.roomBytes * UNMEASURED_SHARE);
    this.#throttle.release();
    this.#wakeAt = {
      garbageBytes: this.#garbageBytes() + limits.segmentBytes.min,
      logBytes: table.totals.bytes + unmeasuredBytes,
      ms: env.clock.monotonicMs() + RETRY_MS,
    };
    this.#sleeping = new Deferred();
    await this.#sleeping.promise;
    this.#sleeping = undefined;
  }

  /**
   * Picks the next victim among the eligible segments, and completes reclaims that have no work
   * left. Without work to do, it looks at no segment but the oldest.
   */
  #choose(isEligible: (segment: Segment) => boolean): Segment | undefined {
    const { table, limits, gapBefore } = this.#parts;
    const all = table.all();
    const oldest = all[0]!;
    const active = all[all.length - 1]!.number;
    let reclaimed: Segment | undefined;
    for (const { below, converts, done } of this.#reclaims) {
      if (converts) continue;
      const min = this.#leastLive(Math.min(below, active), isEligible);
      if (min === undefined) done.resolve();
      reclaimed ??= min;
    }
    if (this.#pressure() === 0) {
      const below = Math.min(gapBefore(), active);
      if (reclaimed !== undefined || oldest.number >= below) return reclaimed;
      return all.find((segment) => segment.number < below && isEligible(segment));
    }
    // A removal can be dropped only when no older segment is left.
    const maxShare = limits.removals * (this.#isShort() ? SHORT_REMOVALS : 1);
    const isFullOfRemovals = table.totals.removalBytes > table.totals.bytes * maxShare;
    if (isFullOfRemovals && oldest.number < active && isEligible(oldest)) return oldest;
    return this.#leastLive(active, isEligible);
  }

  /** Returns the segment below a number whose rewrite frees the most, if that is worth the work. */
  #leastLive(below: number, isEligible: (segment: Segment) => boolean): Segment | undefined {
    const { table, log } = this.#parts;
    const all = table.all();
    const isShort = this.#isShort();
    const shortShare = 1 - MIN_GAIN - this.#headShare;
    let min: Segment | undefined;
    let minShare = 1;
    for (const segment of all) {
      if (segment.number >= below) break;
      const keptBytes = segment.liveBytes + (segment === all[0] ? 0 : segment.removalBytes);
      const share = keptBytes / segment.bytes;
      if (share >= minShare) continue;
      const isWorthIt = isShort
        ? keptBytes + log.firstBytes < segment.bytes * shortShare
        : share < MAX_LIVE_SHARE;
      if (!isWorthIt || !isEligible(segment)) continue;
      min = segment;
      minShare = share;
    }
    return min;
  }

  /** Collects a segment, however live it is, if that changes the form of a value. */
  async #convert(request: Reclaim, fits: (segment: Segment) => boolean): Promise<void> {
    const { table, holds } = this.#parts;
    const victim = table.get(request.below);
    if (victim !== undefined && !this.#isStuck(victim)) {
      const probe = this.#evacuationOf(victim);
      await this.#write(probe.findUnconverted(), 0).finally(() => probe.end());
      // While a backup keeps the old file, even compression takes space.
      const mayGrow = victim.liveBytes <= this.#space.growthBytes;
      const hasRoom = fits(victim) && (mayGrow || (await holds.pinnedBelow([victim])) === 0);
      if (probe.hasUnconverted && (!hasRoom || (await this.#collect(victim)).hasUnconverted))
        request.done.reject(new KvError('KV_DISK_FULL', NO_ROOM));
    }
    this.#reclaims.delete(request);
    request.done.resolve();
  }

  #evacuationOf(victim: Segment): Evacuation {
    const oldest = this.#parts.table.all()[0]!.number;
    const keyFileBytes = this.#parts.keyFiles.lengthOf(victim.number);
    const growthBytes = this.#space.growthBytes - victim.liveBytes;
    const shared = {
      pacer: this.#pacer,
      bitmaps: this.#bitmaps,
      sweptMs: this.sweptMs,
      growthBytes,
    };
    return new Evacuation({ victim, oldest, keyFileBytes, ...shared, ...this.#parts });
  }

  /** Moves records only when the index and the live count agree, and deletes the segment only when that count is zero. */
  async #collect(victim: Segment): Promise<Evacuation> {
    const { checkpointed, checkpoint } = this.#parts;
    while (victim.number >= checkpointed()) await checkpoint();
    const evacuation = this.#evacuationOf(victim);
    this.#evacuation = evacuation;
    try {
      await this.#evacuate(victim, evacuation);
    } finally {
      this.#evacuation = undefined;
      evacuation.end();
    }
    if (!this.#tasks.isStopping()) await this.#finish(victim, evacuation);
    return evacuation;
  }

  async #evacuate({ number, bytes, liveBytes }: Segment, evacuation: Evacuation): Promise<void> {
    const { write, gapBefore } = this.#parts;
    const credit = CREDIT_PER_PASS * Math.max(1 - MAX_LIVE_SHARE, 1 - liveBytes / bytes);
    // The live count already includes the frame in flight. Wait until the index does, or they would differ.
    await write({ moves: [], operations: [] });
    await this.#write(evacuation.markByFrames(), credit);
    if (!evacuation.isBalanced && evacuation.hasSkipped)
      await this.#write(evacuation.markSkipped(), credit);
    if (!evacuation.isBalanced && (evacuation.hasGap || number < gapBefore()))
      await this.#write(evacuation.markByIndex(), credit);
    if (evacuation.isBalanced) await this.#write(evacuation.move(), credit);
    if (liveBytes > 0) this.#headShare = evacuation.headBytes / (liveBytes + evacuation.headBytes);
  }

  async #finish(victim: Segment, evacuation: Evacuation): Promise<void> {
    const { isBalanced, hasGap, hasDiscarded, corruptKeys } = evacuation;
    const { number, liveBytes } = victim;
    if (isBalanced && liveBytes === 0) await this.#drop(victim, hasGap);
    else if (isBalanced && hasDiscarded) await this.#tasks.pause(DISCARD_AGAIN_MS);
    else if (corruptKeys.length > 0) {
      this.#stuck.set(number, liveBytes);
      for (const key of corruptKeys) this.#parts.onCorrupt(key);
    } else this.#parts.onIndexDamage(`The index does not match segment ${number} of the log`);
  }

  async #drop(victim: Segment, hasGap: boolean): Promise<void> {
    const { number, bytes } = victim;
    const { env, holds, keyFiles, write, gapBefore, removals } = this.#parts;
    const operations: FrameOperation[] = [
      { kind: 'drop', segment: number },
      ...removals.collected(victim),
    ];
    if (hasGap && number > gapBefore()) {
      operations.push({ kind: 'put-raw', key: GAP_KEY, value: sealU48(GAP_KEY, number) });
      env.log.warn('a log segment had a damaged frame; its records are safe, but check the disk', {
        number,
      });
    }
    await write({ moves: [], operations });
    this.#stuck.delete(number);
    await keyFiles.remove(number);
    await holds.remove(victim);
    this.#figures.freedSegments += 1;
    this.#figures.freedBytes += bytes;
  }

  /**
   * Writes the steps of an evacuation. It reads ahead, because waiting for each sync would not keep
   * up with client writes.
   */
  async #write(steps: AsyncIterable<EvacuationStep>, creditPerByte: number): Promise<void> {
    const { env, write } = this.#parts;
    const writing: Promise<Error | undefined>[] = [];
    const settleDownTo = async (count: number): Promise<void> => {
      while (writing.length > count) {
        const failure = await writing.shift();
        if (failure !== undefined) throw failure;
      }
    };
    let start = this.#pacer.begin();
    for await (const { moves, operations, movedBytes, scannedBytes } of steps) {
      if (this.#tasks.isStopping()) break;
      if (moves.length + operations.length > 0)
        writing.push(write({ moves, operations }).then(() => undefined, asError));
      this.#figures.movedBytes += movedBytes;
      this.#space.borrowedBytes += movedBytes;
      this.#throttle.addCredit(scannedBytes * creditPerByte);
      // Queued steps would share a frame, which a client's write then waits for.
      await settleDownTo(this.#pacer.isYielding ? 0 : WRITES_AT_ONCE - 1);
      const duty = Math.max(this.#pressure(), this.#leastDuty());
      const restMs = (env.clock.monotonicMs() - start.atMs) * (1 / duty - 1);
      const minMs = duty < 1 ? Math.max(1, restMs) : 0;
      await this.#pacer.rest({ sizeBytes: 0, start, minMs }, this.#tasks.signal);
      start = this.#pacer.begin();
    }
    await settleDownTo(0);
  }

  #leastDuty(): number {
    const { min, reclaim } = PACE.collector.duty;
    // Waiting gains nothing for removed ranges, so only the scheduler holds that work back.
    if (this.#isCleaning) return 1;
    return this.#reclaims.size > 0 ? reclaim : min;
  }

  #pace(): Pace {
    const { stepDivisor, urgent } = PACE.collector;
    const { work } = this.#isCleaning ? PACE.cleanup : PACE.collector;
    const urgency = this.#pressure() / urgent;
    return { work, stepDivisor, urgency, ignoresClients: urgency >= 1 };
  }

  /** Returns the garbage pressure, from 0 (nothing to do) to 1 (full speed). */
  #pressure(): number {
    return Math.max(this.#ratioPressure(), this.#space.pressure(this.#pressingBytes()));
  }

  #isShort(): boolean {
    return this.#space.pressure(this.#pressingBytes()) > 0;
  }

  /** The pressure from the garbage ratio. Key files count, because the limit is on disk use. */
  #ratioPressure(): number {
    const { table, limits, keyFiles } = this.#parts;
    const { from, to } = limits.garbage;
    const onSmallDisk = Math.max(limits.segmentBytes.min, this.#spareBytes * GARBAGE_SHARE);
    const minBytes = Math.min(limits.garbage.minBytes, onSmallDisk);
    const garbageBytes = this.#writersBytes();
    const share = (garbageBytes + keyFiles.totalBytes) / (table.totals.bytes + keyFiles.totalBytes);
    const bySize = (garbageBytes - this.#allowance.bytes) / minBytes - 1;
    return Math.max(0, Math.min(1, bySize, (share - from) / (to - from)));
  }

  /** Garbage that collection can free: counting the rest would rewrite nearly full segments forever. */
  #garbageBytes(): number {
    const { bytes, liveBytes } = this.#parts.table.totals;
    return Math.max(0, bytes - liveBytes - garbageOf(this.#stuckSegments()) - this.#pinnedBytes);
  }

  /** The garbage that no removal of ranges has made. */
  #writersBytes(): number {
    return Math.max(0, this.#garbageBytes() - this.#parts.removals.garbage.bytes);
  }

  /** The garbage that counts against the free space. */
  #pressingBytes(): number {
    const removedBytes = REMOVED_SHARE * this.#parts.table.totals.bytes;
    return Math.min(this.#garbageBytes(), this.#writersBytes() + removedBytes);
  }

  #stuckSegments(): readonly Segment[] {
    if (this.#stuck.size === 0) return [];
    return [...this.#stuck.keys()]
      .flatMap((number) => this.#parts.table.get(number) ?? [])
      .filter((segment) => this.#isStuck(segment));
  }

  #isStuck({ number, liveBytes }: Segment): boolean {
    return this.#stuck.get(number) === liveBytes;
  }
}

function garbageOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes, liveBytes }) => sum + bytes - liveBytes, 0);
}
