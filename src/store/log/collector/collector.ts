import { KvError } from '../../../core/errors.js';
import { PACE, type Pace } from '../../../core/pace-limits.js';
import { isReceiptKey } from '../../../core/serial/state-format.js';
import type { LogFigures } from '../../../core/views/log-views.js';
import type { NodeEnv } from '../../../env/env.js';
import type { LogFolder, LogRoom } from '../../../env/storage.js';
import { TaskGroup } from '../../../env/task-group.js';
import { Pacer } from '../../../pacing/pacer.js';
import { asError } from '../../../stdx/as-error.js';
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
import { GarbagePressure, type GarbagePressureParts } from './garbage-pressure.js';
import { IndexCompaction, type IndexCompactionParts } from './index-compaction.js';
import {
  fits,
  keptBytesOf,
  MIN_GAIN,
  nextWork,
  type Reclaim,
  type CollectorState,
  type Work,
} from './next-work.js';
import type { RangeRemovals } from './range-removals.js';
import type { SegmentScan } from './segment-pages.js';
import { admitsUpkeep, hasSmallValues, isBelow, isCollectorsTurn, roomOf } from './space.js';
import { WriteThrottle } from './write-throttle.js';

export interface CollectorParts extends GarbagePressureParts, IndexCompactionParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log'>;
  readonly files: LogFolder;
  readonly holds: Pick<SegmentHolds, 'remove' | 'pinnedBelow'>;
  readonly knownPlace: EvacuationParts['knownPlace'];
  readonly compression: EvacuationParts['compression'];
  readonly swept: EvacuationParts['swept'];
  readonly removals: RangeRemovals;
  readonly log: Pick<RecordLog, 'firstBytes' | 'fitInto'>;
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

const NO_ROOM =
  'too little free space to compress or decompress the remaining values: make room, or move backups off the data disk';
const WRITES_AT_ONCE = 4;
/** A buffer that a large value has grown beyond this is not kept for the next turn. */
const SPARE_BYTES = 1024 * 1024;
/** An idle collector measures the free space again when the log has taken this share of it. */
const UNMEASURED_SHARE = 1 / 16;
/** If the moves take more than expected, they stop at this share of the free space, and a later turn does the rest. */
const LEFT_BY_MOVES = 1 / 8;
/** How often an idle collector looks for work, besides when garbage grows, and how soon it retries after an error. */
const RETRY_MS = 10_000;
/** How many steps the collector may be ahead of throttled writers, or behind them. */
const CREDIT_STEPS = 8;
/** At the limit, writers may add this share of a victim's garbage during each of its two passes, so the log shrinks. */
const CREDIT_PER_PASS = 0.4;
/** The share of a victim's garbage that goes to waiting upkeep. The rest brings the writes back. */
const UPKEEP_SHARE = 0.5;
/** How often upkeep writes a byte: a batch to the log and the index, and a queued key with two index entries. */
const COPIES = { batch: 2, queued: 8 };

/**
 * Garbage-collects the log by evacuating the segment with the least live data and deleting its
 * file. The duty cycle grows with the `GarbagePressure`. At its limit, writers are throttled to the
 * collector's rate, which bounds disk use under any load. `nextWork` chooses each turn.
 *
 * **The collector waits for nothing that waits for it.** Writers wait only while it copies, which
 * does not need the store's writer. Upkeep waits for its turn, but the discards do not.
 */
export class Collector {
  readonly pressure: GarbagePressure;
  readonly #parts: CollectorParts;
  readonly #tasks: TaskGroup;
  readonly #figures = { freedSegments: 0, movedBytes: 0, freedBytes: 0 };
  readonly #reclaims = new Map<Reclaim, PromiseWithResolvers<void>>();
  readonly #index: IndexCompaction;
  readonly #throttle: WriteThrottle;
  readonly #pacer: Pacer;
  readonly #bitmaps = new SpareBuffer();
  readonly #window = new SpareBuffer();
  readonly #spares: SpareBuffer[] = [];
  #sleeping: PromiseWithResolvers<void> | undefined;
  #wakeAt = { garbageBytes: 0, logBytes: 0, ms: 0 };
  #isThrottling = false;
  #turn: Work['kind'] = 'sleep';
  /** The share of the latest moves that the heads of large values took. A rewrite does not free them. */
  #headShare = 0;
  #evacuation: Evacuation | undefined;

  constructor(parts: CollectorParts) {
    const { env, limits } = parts;
    this.#parts = parts;
    this.#tasks = new TaskGroup(env.clock);
    this.pressure = new GarbagePressure(parts);
    this.#index = new IndexCompaction(parts);
    this.#pacer = new Pacer(env, () => this.#pace());
    this.#throttle = new WriteThrottle(env.clock, CREDIT_STEPS * limits.moveBytes);
  }

  get figures(): CollectorFigures {
    const stuck = this.pressure.stuckSegments();
    const stuckBytes = stuck.reduce((sum, { bytes }) => sum + bytes, 0);
    return { stuckSegments: stuck.length, stuckBytes, ...this.#figures };
  }

  /** The size at which a batch should end, so that its wait for the collector stays short. */
  get batchBytes(): number {
    return this.#isThrottling ? this.#throttle.batchBytes : Infinity;
  }

  get room(): LogRoom {
    return this.#parts.account.room(this.#sleeping !== undefined);
  }

  start(): void {
    this.#tasks.spawn('garbage collection', () => this.#run());
  }

  async stop(): Promise<void> {
    this.look();
    await this.#tasks.stop();
  }

  /** Call for each record key that a frame changes, with its `cacheHash` and previous location. */
  changed(key: Uint8Array, hash: number, before: KnownPlace): void {
    if (before === 'none' && isReceiptKey(key)) this.pressure.allowance.noteReceipt();
    this.#evacuation?.changed(key, hash, before);
  }

  /** Wakes an idle collector if garbage or the log has grown enough. Call it after each frame. */
  wake(): void {
    if (this.#sleeping === undefined) return;
    const { env, table } = this.#parts;
    const { garbageBytes, logBytes, ms } = this.#wakeAt;
    const hasGrown = this.pressure.garbageBytes >= garbageBytes || table.totals.bytes >= logBytes;
    if (hasGrown || env.clock.monotonicMs() >= ms) this.#sleeping.resolve();
  }

  /** Wakes an idle collector. */
  look(): void {
    this.#sleeping?.resolve();
  }

  /** Whether upkeep may write now. If not, the collector takes its turn. */
  admitsUpkeep(queuedBytes: number): boolean {
    const space = this.#parts.account.snapshot();
    if (admitsUpkeep(space, COPIES.queued * queuedBytes) || this.#tasks.isStopping()) return true;
    this.look();
    return false;
  }

  /**
   * Accounts for a batch: the bytes of upkeep, those of the writers, and the part of the latter that
   * adds garbage. Returns a promise when the batch must wait for the collector.
   */
  admit(upkeepBytes: number, bytes: number, churnBytes: number): Promise<void> | undefined {
    this.#parts.account.work.takenBytes += COPIES.batch * upkeepBytes;
    if (!this.#isThrottling || bytes === 0) return undefined;
    const { shortage, ratio } = this.pressure;
    return this.#throttle.admit(bytes, shortage, ratio === 1 ? churnBytes : 0);
  }

  /** Frees the garbage in the segments below a number, however little the log has in total. @throws KvError */
  async reclaim(below: number, signal: AbortSignal, converts = false): Promise<void> {
    if (signal.aborted || this.#tasks.isStopping()) return;
    const reclaim = { below, converts };
    const done = Promise.withResolvers<void>();
    const forget = onAbort(signal, () => this.#endReclaim(reclaim));
    this.#reclaims.set(reclaim, done);
    this.look();
    await done.promise.finally(() => {
      forget();
      this.#reclaims.delete(reclaim);
    });
  }

  async #run(): Promise<void> {
    const { log } = this.#parts.env;
    while (!this.#tasks.isStopping()) {
      try {
        const snapshot = await this.#measure();
        if (!this.#tasks.isStopping()) await this.#do(nextWork(snapshot), snapshot);
      } catch (error) {
        this.#setThrottling(false);
        for (const done of this.#reclaims.values()) done.reject(error);
        if (!this.#tasks.isStopping()) log.warn('garbage collection failed; will retry', { error });
        await this.#tasks.pause(RETRY_MS);
      }
    }
    this.#isThrottling = false;
    for (const done of this.#reclaims.values()) done.resolve();
  }

  async #measure(): Promise<CollectorState> {
    const { env, account, table, log, limits, removals, gapBefore } = this.#parts;
    await account.measure();
    const pinned = await this.pressure.measured(env.clock.monotonicMs());
    account.work.isPinned = pinned.below > 0;
    const space = account.snapshot();
    if (!isBelow(space, 'resume')) this.#index.reset();
    const maxRemovalBytes = removals.isUnderWay ? Infinity : limits.removals * space.logBytes;
    return {
      space,
      segments: table.all(),
      isPressed: this.pressure.value > 0,
      isCrowded: this.pressure.isCrowded,
      pinned,
      overhead: { bytes: log.firstBytes, share: this.#headShare },
      removals: { bytes: table.totals.removalBytes, maxBytes: maxRemovalBytes },
      holdsDoomed: (segment) => removals.holdsDoomed(segment),
      cleanup: removals.isUnderWay ? undefined : removals.garbage.nextCleanup(),
      reclaims: [...this.#reclaims.keys()],
      gapBefore: gapBefore(),
      isStuck: (segment) => this.pressure.isStuck(segment),
      index: this.#index.state,
      previous: this.#turn,
    };
  }

  async #do(work: Work, snapshot: CollectorState): Promise<void> {
    const { account, removals } = this.#parts;
    const collects = work.kind === 'collect' || work.kind === 'clean';
    this.#turn = work.kind;
    // Ending a request takes no time, so waiting writers keep waiting.
    if (work.kind !== 'end-reclaim') this.#setThrottling(collects);
    try {
      if (collects) await this.#collect(work.victim);
      else if (work.kind === 'discard') await this.#discard(work.victim);
      else if (work.kind === 'convert') await this.#convert(work.reclaim, snapshot);
      else if (work.kind === 'end-reclaim') this.#endReclaim(work.reclaim);
      else if (work.kind === 'end-cleanup') removals.end(work.group);
      else if (work.kind === 'compact-index') await this.#compactIndex();
      else await this.#sleep();
    } finally {
      account.work.borrowedBytes = account.work.comingBytes = 0;
      for (const spare of [this.#window, ...this.#spares]) spare.dropAbove(SPARE_BYTES);
    }
  }

  #endReclaim(reclaim: Reclaim): void {
    this.#reclaims.get(reclaim)?.resolve();
    this.#reclaims.delete(reclaim);
  }

  /** Lets waiting upkeep go on, because the collector has nothing to gain. */
  #passTurn(): void {
    const { account } = this.#parts;
    if (isCollectorsTurn(account.snapshot())) account.work.takenBytes = 0;
  }

  #setThrottling(isThrottling: boolean): void {
    this.#isThrottling = isThrottling;
    if (!isThrottling) this.#throttle.release();
  }

  async #sleep(): Promise<void> {
    const { env, account, table, limits } = this.#parts;
    const roomBytes = roomOf(account.snapshot());
    const unmeasuredBytes = Math.max(limits.moveBytes, roomBytes * UNMEASURED_SHARE);
    this.#passTurn();
    this.#wakeAt = {
      garbageBytes: this.pressure.garbageBytes + limits.segmentBytes.min,
      logBytes: table.totals.bytes + unmeasuredBytes,
      ms: env.clock.monotonicMs() + RETRY_MS,
    };
    this.#sleeping = Promise.withResolvers();
    await this.#sleeping.promise;
    this.#sleeping = undefined;
  }

  /** The discards may take half of the free space. A later turn does the rest. */
  async #discard(victim: Segment): Promise<void> {
    const { account, removals } = this.#parts;
    const minBytes = account.snapshot().freeBytes / 2;
    const hasRoom = (space = account.snapshot()): boolean =>
      space.freeBytes >= minBytes && !isBelow(space, 'upkeep');
    await this.#write(removals.discard(this.#scanOf(victim), hasRoom), 0);
    // Where the records are this rare, the scan finds them sooner.
    if (victim.liveBytes > (1 - MIN_GAIN.crowded) * victim.bytes) this.#passTurn();
  }

  async #compactIndex(): Promise<void> {
    const start = this.#pacer.begin();
    await this.#index.compactPart();
    await this.#pacer.rest({ sizeBytes: 0, start, usesDisk: true }, this.#tasks.signal);
  }

  /** Collects a segment, however live it is, if that changes the form of a value. */
  async #convert(reclaim: Reclaim, snapshot: CollectorState): Promise<void> {
    const { table, holds, compression } = this.#parts;
    const victim = table.get(reclaim.below);
    if (victim !== undefined && !this.pressure.isStuck(victim)) {
      const isDue = await this.#write(findUnconverted(this.#scanOf(victim), compression), 0);
      // While a backup keeps the old file, even compression takes space.
      const mayGrow = victim.liveBytes <= this.pressure.growthBytes;
      const hasRoom =
        fits(snapshot, victim) && (mayGrow || (await holds.pinnedBelow([victim])) === 0);
      if (isDue === true && (!hasRoom || (await this.#collect(victim))?.hasUnconverted === true))
        this.#reclaims.get(reclaim)?.reject(new KvError('KV_DISK_FULL', NO_ROOM));
    }
    this.#endReclaim(reclaim);
  }

  #scanOf(victim: Segment): SegmentScan {
    const { files, limits, keyFiles } = this.#parts;
    const keyFileBytes = keyFiles.lengthOf(victim.number);
    return { files, limits, victim, keyFileBytes, pacer: this.#pacer, spare: this.#window };
  }

  /**
   * Moves records only when the index and the live count agree, and deletes the segment only when
   * that count is zero. Returns undefined if it has ended early.
   */
  async #collect(victim: Segment): Promise<Evacuated | undefined> {
    const { account, table, checkpointed, checkpoint } = this.#parts;
    if (hasSmallValues(account.snapshot())) account.work.comingBytes = 2 * victim.liveBytes;
    while (victim.number >= checkpointed()) await checkpoint();
    const { bytes, liveBytes } = victim;
    const garbageBytes = bytes - keptBytesOf(table.all(), victim);
    const credit = CREDIT_PER_PASS * Math.max(MIN_GAIN.usual, 1 - liveBytes / bytes);
    const evacuated = await this.#evacuate(victim, credit);
    if (evacuated === undefined || this.#tasks.isStopping()) return undefined;
    const { isBalanced, hasGap, headBytes, corruptKeys } = evacuated;
    if (liveBytes > 0) this.#headShare = headBytes / (liveBytes + headBytes);
    if (isBalanced && victim.liveBytes === 0) {
      await this.#drop(victim, hasGap);
      account.repay(UPKEEP_SHARE * garbageBytes);
    } else if (corruptKeys.length > 0) {
      this.pressure.markStuck(victim);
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
      spares: this.#spares,
      growthBytes: this.pressure.growthBytes - victim.liveBytes,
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
    const { env, account, write } = this.#parts;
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
    const minFreeBytes = LEFT_BY_MOVES * account.snapshot().freeBytes;
    let start = this.#pacer.begin();
    for await (const { moves, operations, movedBytes, scannedBytes, release } of steps()) {
      if (this.#tasks.isStopping()) break;
      if (moves.length > 0 && account.snapshot().freeBytes < minFreeBytes) break;
      if (moves.length + operations.length > 0)
        writing.push(write({ moves, operations }).then(release, asError));
      else release?.();
      this.#figures.movedBytes += movedBytes;
      account.work.borrowedBytes += movedBytes;
      this.#throttle.addCredit(scannedBytes * creditPerByte);
      // Queued steps would share a frame, which a client's write then waits for.
      await settleDownTo(this.#pacer.isYielding ? 0 : WRITES_AT_ONCE - 1);
      const duty = Math.max(this.pressure.value, this.#leastDuty());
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
    if (this.#turn === 'clean' || isCollectorsTurn(this.#parts.account.snapshot())) return 1;
    return this.#reclaims.size > 0 ? reclaim : min;
  }

  #pace(): Pace {
    const { stepDivisor, urgent } = PACE.collector;
    const { work } = this.#turn === 'clean' ? PACE.cleanup : PACE.collector;
    const urgency = this.pressure.value / urgent;
    return { work, stepDivisor, urgency, ignoresClients: urgency >= 1 };
  }
}
