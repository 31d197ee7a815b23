import { KvError } from '../../../core/errors.js';
import { isReceiptKey } from '../../../core/serial/state-format.js';
import type { LogFigures } from '../../../core/views/log-views.js';
import type { NodeEnv } from '../../../env/env.js';
import type { LogFolder, LogRoom, Storage } from '../../../env/storage.js';
import { TaskGroup } from '../../../env/task-group.js';
import { PACE, type Pace } from '../../../pacing/pace-limits.js';
import { Pacer } from '../../../pacing/pacer.js';
import { asError } from '../../../stdx/as-error.js';
import { Deferred } from '../../../stdx/deferred.js';
import { onAbort } from '../../../stdx/on-abort.js';
import { SpareBuffer } from '../../../stdx/spare-buffer.js';
import { sealU48 } from '../../system-keys.js';
import type { FrameOperation } from '../frame.js';
import { GAP_KEY } from '../own-keys.js';
import type { KnownPlace } from '../place-cache.js';
import type { RecordLog } from '../record-log.js';
import type { SegmentHolds } from '../segment-holds.js';
import type { Segment } from '../segment-table.js';
import {
  Evacuation,
  findUnconverted,
  type BackgroundWrite,
  type Evacuated,
  type EvacuationParts,
  type Pass,
} from './evacuation.js';
import { FreeingRounds } from './freeing-rounds.js';
import { GarbagePressure, type GarbagePressureParts } from './garbage-pressure.js';
import { IndexRoom } from './index-room.js';
import type { RangeRemovals } from './range-removals.js';
import type { SegmentScan } from './segment-pages.js';
import { WriteThrottle } from './write-throttle.js';

export interface CollectorParts extends GarbagePressureParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'disk'>;
  readonly files: LogFolder;
  readonly holds: Pick<SegmentHolds, 'remove' | 'pinnedBelow'>;
  readonly index: Storage;
  /** Bytes written to the index since startup, and the size of one of its tables. */
  readonly indexedBytes: () => number;
  readonly maxFileBytes: number;
  readonly knownPlace: EvacuationParts['knownPlace'];
  readonly compression: EvacuationParts['compression'];
  readonly removals: RangeRemovals;
  readonly log: Pick<RecordLog, 'firstBytes' | 'fitInto' | 'writtenBytes'>;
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

type SegmentTest = (segment: Segment) => boolean;

/** What the last measurement of the free space allows. */
interface Room {
  /** Whether a copy of what the segment keeps fits on the disk. */
  readonly fits: SegmentTest;
  /** Deleting a segment below this number frees nothing, because a backup pins it. */
  readonly pinnedBelow: number;
}

/** One turn of the collector. `isCleaning` says that only the garbage of removed ranges asks for it. */
type Work =
  | { readonly kind: 'collect'; readonly victim: Segment; readonly isCleaning?: boolean }
  | { readonly kind: 'discard'; readonly victim: Segment }
  | { readonly kind: 'convert'; readonly request: Reclaim }
  | { readonly kind: 'compact-index' }
  | { readonly kind: 'sleep' };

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
/**
 * The share of the free space that moves may take. Small values are written to the index too, and
 * show in an index of more than `SMALL_VALUES_INDEX` of the log.
 */
const FREE_SHARE = { smallValues: 1 / 2, largeValues: 3 / 4 };
const SMALL_VALUES_INDEX = 0.1;
/** If the moves take more all the same, they stop at this share of the free space, and a later turn does the rest. */
const LEFT_BY_MOVES = 1 / 8;
/** How often an idle collector looks for work, besides when garbage grows, and how soon it retries after an error. */
const RETRY_MS = 10_000;
/** How many steps the collector may be ahead of throttled writers, or behind them. */
const CREDIT_STEPS = 8;
/** At the limit, writers may add this share of a victim's garbage during each of its two passes, so the log shrinks. */
const CREDIT_PER_PASS = 0.4;
/** The share of a victim's garbage that goes to waiting upkeep. The rest brings the writes back. */
const UPKEEP_SHARE = 0.5;

/**
 * Garbage-collects the log by evacuating the segment with the least live data and deleting its
 * file. The duty cycle grows with the `GarbagePressure`. At its limit, writers are throttled to the
 * collector's rate, which bounds disk use under any load. The garbage of removed ranges is collected
 * when there is no other work.
 *
 * **The collector waits for nothing that waits for it.** Writers wait only while it copies, which
 * does not need the store's writer. Upkeep waits for its `FreeingRounds`, but the discards do not.
 */
export class Collector {
  /** The sweep has replaced the values that expired before this time. */
  sweptMs = 0;
  readonly #parts: CollectorParts;
  readonly #tasks: TaskGroup;
  readonly #figures = { freedSegments: 0, movedBytes: 0, freedBytes: 0 };
  readonly #reclaims = new Set<Reclaim>();
  readonly #pressure: GarbagePressure;
  readonly #rounds: FreeingRounds;
  readonly #index: IndexRoom;
  readonly #throttle: WriteThrottle;
  readonly #pacer: Pacer;
  readonly #bitmaps = new SpareBuffer();
  #sleeping: Deferred<void> | undefined;
  #wakeAt = { garbageBytes: 0, logBytes: 0, ms: 0 };
  #isThrottling = false;
  #isCleaning = false;
  /** The share of the latest moves that the heads of large values took. A rewrite does not free them. */
  #headShare = 0;
  #evacuation: Evacuation | undefined;

  constructor(parts: CollectorParts) {
    const { env, log, indexedBytes, limits } = parts;
    const writtenBytes = (): number => log.writtenBytes + indexedBytes();
    this.#parts = parts;
    this.#tasks = new TaskGroup(env.clock);
    this.#pressure = new GarbagePressure(parts);
    const indexBytes = (): number => this.#index.neededBytes;
    this.#rounds = new FreeingRounds({ writtenBytes, indexBytes, ...parts });
    this.#index = new IndexRoom({ disk: env.disk, ...parts });
    this.#pacer = new Pacer(env, () => this.#pace());
    this.#throttle = new WriteThrottle(env.clock, CREDIT_STEPS * limits.moveBytes);
  }

  get figures(): CollectorFigures {
    const stuck = this.#pressure.stuckSegments();
    const stuckBytes = stuck.reduce((sum, { bytes }) => sum + bytes, 0);
    return { stuckSegments: stuck.length, stuckBytes, ...this.#figures };
  }

  /** The size at which a batch should end, so that its wait for the collector stays short. */
  get batchBytes(): number {
    return this.#isThrottling ? this.#throttle.batchBytes : Infinity;
  }

  get excessBytes(): number {
    return this.#pressure.excessBytes;
  }

  get room(): LogRoom {
    return {
      freeBytes: this.#rounds.freeBytes,
      borrowedBytes: this.#pressure.space.borrowedBytes,
      indexBytes: this.#index.neededBytes,
      isExhausted: this.#rounds.isExhausted && this.#sleeping !== undefined,
    };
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
    if (before === 'none' && isReceiptKey(key)) this.#pressure.allowance.noteReceipt();
    this.#evacuation?.changed(key, hash, before);
  }

  /** Wakes an idle collector if garbage or the log has grown enough. Call it after each frame. */
  wake(): void {
    if (this.#sleeping === undefined) return;
    const { env, table } = this.#parts;
    const { garbageBytes, logBytes, ms } = this.#wakeAt;
    const hasGrown = this.#pressure.garbageBytes >= garbageBytes || table.totals.bytes >= logBytes;
    if (hasGrown || env.clock.monotonicMs() >= ms) this.#sleeping.resolve();
  }

  /** Wakes an idle collector. */
  look(): void {
    this.#sleeping?.resolve();
  }

  /** Whether upkeep may write now. If not, the collector takes its turn. */
  admitsUpkeep(queuedBytes: number): boolean {
    if (this.#rounds.admits(queuedBytes) || this.#tasks.isStopping()) return true;
    this.look();
    return false;
  }

  /**
   * Accounts for a batch: the bytes of upkeep, those of the writers, and the part of the latter that
   * adds garbage. Returns a promise when the batch must wait for the collector.
   */
  admit(upkeepBytes: number, bytes: number, churnBytes: number): Promise<void> | undefined {
    this.#rounds.take(upkeepBytes);
    if (!this.#isThrottling || bytes === 0) return undefined;
    const { shortage, ratio } = this.#pressure;
    return this.#throttle.admit(bytes, shortage, ratio === 1 ? churnBytes : 0);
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
    const { space } = this.#pressure;
    const { log } = this.#parts.env;
    while (!this.#tasks.isStopping()) {
      try {
        const room = await this.#measure();
        const work = this.#nextWork(room);
        if (this.#tasks.isStopping()) break;
        await this.#do(work, room);
        space.borrowedBytes = 0;
      } catch (error) {
        space.borrowedBytes = 0;
        this.#setThrottling(false);
        for (const { done } of this.#reclaims) done.reject(error);
        if (!this.#tasks.isStopping()) log.warn('garbage collection failed; will retry', { error });
        await this.#tasks.pause(RETRY_MS);
      }
    }
    this.#isThrottling = false;
    for (const { done } of this.#reclaims) done.resolve();
  }

  async #measure(): Promise<Room> {
    const { env, table, limits, reserveBytes } = this.#parts;
    const freeBytes = (await env.disk.freeBytes()) ?? Infinity;
    const pinned = await this.#pressure.measured(freeBytes, env.clock.monotonicMs());
    const largestBytes = Math.min(limits.segmentBytes.max, table.totals.bytes);
    await this.#index.measure(freeBytes, freeBytes < 2 * Math.max(reserveBytes, largestBytes));
    this.#rounds.measured({ freeBytes, isPinned: pinned.below > 0 });
    const hasSmallValues = this.#hasSmallValues();
    const maxBytes = freeBytes * (hasSmallValues ? FREE_SHARE.smallValues : FREE_SHARE.largeValues);
    const spareBytes = hasSmallValues ? Math.max(0, freeBytes - this.#index.minBytes) : Infinity;
    const fits: SegmentTest = (segment) => {
      const keptBytes = this.#keptBytes(segment);
      // Moved small values take space in the index, and as much again in its next compaction.
      const lostBytes = 2 * segment.liveBytes - (segment.bytes - keptBytes);
      const roomBytes = segment.number < pinned.below ? pinned.roomBytes : maxBytes;
      return keptBytes <= roomBytes && lostBytes <= spareBytes;
    };
    return { fits, pinnedBelow: pinned.below };
  }

  #hasSmallValues(): boolean {
    return this.#index.tableBytes > SMALL_VALUES_INDEX * this.#parts.table.totals.bytes;
  }

  #nextWork({ fits, pinnedBelow }: Room): Work {
    const { table, removals, reserveBytes } = this.#parts;
    if (this.#index.takesTurn()) return { kind: 'compact-index' };
    const isEligible: SegmentTest = (segment) => fits(segment) && !this.#pressure.isStuck(segment);
    const chosen = this.#choose(isEligible);
    if (chosen !== undefined) return this.#workOn(chosen);
    const request = [...this.#reclaims].find(({ converts }) => converts);
    if (request !== undefined) return { kind: 'convert', request };
    const removed = removals.nextVictim(isEligible);
    if (removed !== undefined) return { kind: 'collect', victim: removed, isCleaning: true };
    // A removal in key order frees a little of every segment. Its discards empty one at a time.
    const { isSpent, mayDiscard, freeBytes } = this.#rounds;
    const doomed = isSpent && mayDiscard ? removals.nextDoomed(pinnedBelow) : undefined;
    if (doomed !== undefined) return { kind: 'discard', victim: doomed };
    if (this.#index.isWorthwhile) return { kind: 'compact-index' };
    // The entries that upkeep has written can be dropped only when no older segment is left.
    const isStalled = isSpent && freeBytes < Math.min(reserveBytes, 4 * table.totals.removalBytes);
    const oldest = isStalled ? this.#oldest(isEligible) : undefined;
    return oldest === undefined ? { kind: 'sleep' } : this.#workOn(oldest);
  }

  /** A victim first loses the records that a removal has yet to reach, so that none is copied. */
  #workOn(victim: Segment): Work {
    const discards = this.#parts.removals.holdsDoomed(victim) && this.#rounds.mayDiscard;
    return { kind: discards ? 'discard' : 'collect', victim };
  }

  async #do(work: Work, { fits }: Room): Promise<void> {
    this.#setThrottling(work.kind === 'collect');
    this.#isCleaning = work.kind === 'collect' && work.isCleaning === true;
    if (work.kind === 'collect') await this.#collect(work.victim);
    else if (work.kind === 'discard') await this.#discard(work.victim);
    else if (work.kind === 'convert') await this.#convert(work.request, fits);
    else if (work.kind === 'compact-index') await this.#compactIndex();
    else await this.#sleep();
  }

  #setThrottling(isThrottling: boolean): void {
    this.#isThrottling = isThrottling;
    if (!isThrottling) this.#throttle.release();
  }

  async #sleep(): Promise<void> {
    const { env, table, limits } = this.#parts;
    const { space, garbageBytes } = this.#pressure;
    const unmeasuredBytes = Math.max(limits.moveBytes, space.roomBytes * UNMEASURED_SHARE);
    this.#rounds.begin();
    this.#wakeAt = {
      garbageBytes: garbageBytes + limits.segmentBytes.min,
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
  #choose(isEligible: SegmentTest): Segment | undefined {
    const { table, limits, gapBefore, removals } = this.#parts;
    const all = table.all();
    const active = all[all.length - 1]!.number;
    let reclaimed: Segment | undefined;
    for (const { below, converts, done } of this.#reclaims) {
      if (converts) continue;
      const min = this.#leastLive(Math.min(below, active), isEligible);
      if (min === undefined) done.resolve();
      reclaimed ??= min;
    }
    if (this.#pressure.value === 0) {
      const below = Math.min(gapBefore(), active);
      if (reclaimed !== undefined || all[0]!.number >= below) return reclaimed;
      return all.find((segment) => segment.number < below && isEligible(segment));
    }
    // A removal can be dropped only when no older segment is left, or when its namespace is gone.
    const maxShare = limits.removals * (this.#pressure.isShort ? SHORT_REMOVALS : 1);
    const isFullOfRemovals =
      table.totals.removalBytes > table.totals.bytes * maxShare && !removals.isUnderWay;
    const forRemovals = isFullOfRemovals
      ? (removals.nextVictim(isEligible) ?? this.#oldest(isEligible))
      : undefined;
    return forRemovals ?? this.#leastLive(active, isEligible);
  }

  #oldest(isEligible: SegmentTest): Segment | undefined {
    const [oldest, next] = this.#parts.table.all();
    return oldest && next && isEligible(oldest) ? oldest : undefined;
  }

  /** Returns the segment below a number whose rewrite frees the most, if that is worth the work. */
  #leastLive(below: number, isEligible: SegmentTest): Segment | undefined {
    const { table, log } = this.#parts;
    const { isShort } = this.#pressure;
    const shortShare = 1 - MIN_GAIN - this.#headShare;
    let min: Segment | undefined;
    let minShare = 1;
    for (const segment of table.all()) {
      if (segment.number >= below) break;
      const keptBytes = this.#keptBytes(segment);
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

  /** The most that a rewrite of the segment appends. */
  #keptBytes(segment: Segment): number {
    return segment.liveBytes + (segment === this.#parts.table.all()[0] ? 0 : segment.removalBytes);
  }

  /** The discards may take half of the free space. A later turn does the rest. */
  async #discard(victim: Segment): Promise<void> {
    const rounds = this.#rounds;
    const minBytes = rounds.freeBytes / 2;
    const hasRoom = (): boolean => rounds.freeBytes >= minBytes && rounds.mayDiscard;
    await this.#write(this.#parts.removals.discard(this.#scanOf(victim), hasRoom), 0);
    // Where the records are this rare, the scan finds them sooner.
    if (victim.liveBytes > (1 - MIN_GAIN) * victim.bytes) rounds.begin();
  }

  async #compactIndex(): Promise<void> {
    const start = this.#pacer.begin();
    this.#rounds.repay(await this.#index.compactPart());
    await this.#pacer.rest({ sizeBytes: 0, start, usesDisk: true }, this.#tasks.signal);
  }

  /** Collects a segment, however live it is, if that changes the form of a value. */
  async #convert(request: Reclaim, fits: SegmentTest): Promise<void> {
    const { table, holds, compression } = this.#parts;
    const victim = table.get(request.below);
    if (victim !== undefined && !this.#pressure.isStuck(victim)) {
      const isDue = await this.#write(findUnconverted(this.#scanOf(victim), compression), 0);
      // While a backup keeps the old file, even compression takes space.
      const mayGrow = victim.liveBytes <= this.#pressure.space.growthBytes;
      const hasRoom = fits(victim) && (mayGrow || (await holds.pinnedBelow([victim])) === 0);
      if (isDue === true && (!hasRoom || (await this.#collect(victim))?.hasUnconverted === true))
        request.done.reject(new KvError('KV_DISK_FULL', NO_ROOM));
    }
    this.#reclaims.delete(request);
    request.done.resolve();
  }

  #scanOf(victim: Segment): SegmentScan {
    const { files, limits, keyFiles } = this.#parts;
    const keyFileBytes = keyFiles.lengthOf(victim.number);
    return { files, limits, victim, keyFileBytes, pacer: this.#pacer };
  }

  /**
   * Moves records only when the index and the live count agree, and deletes the segment only when
   * that count is zero. Returns undefined if it has ended early.
   */
  async #collect(victim: Segment): Promise<Evacuated | undefined> {
    const { checkpointed, checkpoint } = this.#parts;
    if (this.#hasSmallValues()) this.#index.expect(2 * victim.liveBytes);
    while (victim.number >= checkpointed()) await checkpoint();
    const { bytes, liveBytes } = victim;
    const garbageBytes = bytes - this.#keptBytes(victim);
    const credit = CREDIT_PER_PASS * Math.max(1 - MAX_LIVE_SHARE, 1 - liveBytes / bytes);
    const evacuated = await this.#evacuate(victim, credit);
    if (evacuated === undefined || this.#tasks.isStopping()) return undefined;
    const { isBalanced, hasGap, headBytes, corruptKeys } = evacuated;
    if (liveBytes > 0) this.#headShare = headBytes / (liveBytes + headBytes);
    if (isBalanced && victim.liveBytes === 0) {
      await this.#drop(victim, hasGap);
      this.#rounds.repay(UPKEEP_SHARE * garbageBytes);
    } else if (corruptKeys.length > 0) {
      this.#pressure.markStuck(victim);
      for (const key of corruptKeys) this.#parts.onCorrupt(key);
    } else
      this.#parts.onIndexDamage(`The index does not match segment ${victim.number} of the log`);
    return evacuated;
  }

  async #evacuate(victim: Segment, creditPerByte: number): Promise<Evacuated | undefined> {
    const { table, write, gapBefore } = this.#parts;
    const evacuation = new Evacuation({
      ...this.#parts,
      ...this.#scanOf(victim),
      bitmaps: this.#bitmaps,
      sweptMs: this.sweptMs,
      growthBytes: this.#pressure.space.growthBytes - victim.liveBytes,
      oldest: table.all()[0]!.number,
      gapBefore: gapBefore(),
    });
    this.#evacuation = evacuation;
    try {
      // The live count already includes the frame in flight. Wait until the index does, or they would differ.
      await write({ moves: [], operations: [] });
      return await this.#write(evacuation.run(), creditPerByte);
    } finally {
      this.#evacuation = undefined;
      evacuation.end();
    }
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
    this.#pressure.collected(victim);
    await keyFiles.remove(number);
    await holds.remove(victim);
    this.#figures.freedSegments += 1;
    this.#figures.freedBytes += bytes;
  }

  /**
   * Writes the steps of a pass, and returns its result unless the collector stops or runs out of room.
   * It reads ahead, because waiting for each sync would not keep up with client writes.
   */
  async #write<Result>(pass: Pass<Result>, creditPerByte: number): Promise<Result | undefined> {
    const { env, write } = this.#parts;
    const writing: Promise<unknown>[] = [];
    const settleDownTo = async (count: number): Promise<void> => {
      while (writing.length > count) {
        const failure = await writing.shift();
        if (failure instanceof Error) throw failure;
      }
    };
    let result: Result | undefined;
    const steps = async function* (): Pass<void> {
      result = yield* pass;
    };
    const minFreeBytes = LEFT_BY_MOVES * this.#rounds.freeBytes;
    let start = this.#pacer.begin();
    for await (const { moves, operations, movedBytes, scannedBytes, release } of steps()) {
      if (this.#tasks.isStopping()) break;
      if (moves.length > 0 && this.#rounds.freeBytes < minFreeBytes) break;
      if (moves.length + operations.length > 0)
        writing.push(write({ moves, operations }).then(release, asError));
      else release?.();
      this.#figures.movedBytes += movedBytes;
      this.#pressure.space.borrowedBytes += movedBytes;
      this.#throttle.addCredit(scannedBytes * creditPerByte);
      // Queued steps would share a frame, which a client's write then waits for.
      await settleDownTo(this.#pacer.isYielding ? 0 : WRITES_AT_ONCE - 1);
      const duty = Math.max(this.#pressure.value, this.#leastDuty());
      const restMs = (env.clock.monotonicMs() - start.atMs) * (1 / duty - 1);
      const minMs = duty < 1 ? Math.max(1, restMs) : 0;
      await this.#pacer.rest({ sizeBytes: 0, start, minMs }, this.#tasks.signal);
      start = this.#pacer.begin();
    }
    await settleDownTo(0);
    return result;
  }

  #leastDuty(): number {
    const { min, reclaim } = PACE.collector.duty;
    // Waiting gains nothing for removed ranges or while upkeep stands still, so only the scheduler holds that work back.
    if (this.#isCleaning || this.#rounds.isSpent) return 1;
    return this.#reclaims.size > 0 ? reclaim : min;
  }

  #pace(): Pace {
    const { stepDivisor, urgent } = PACE.collector;
    const { work } = this.#isCleaning ? PACE.cleanup : PACE.collector;
    const urgency = this.#pressure.value / urgent;
    return { work, stepDivisor, urgency, ignoresClients: urgency >= 1 };
  }
}
