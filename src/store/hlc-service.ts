import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { graceAgeAt } from '../core/repair/forgotten-age.js';
import type { AgeSettings } from '../core/repair/purge-policy.js';
import {
  Hlc,
  LOGICAL_MAX,
  unconfirmedClock,
  type HlcService,
  type VersionUse,
} from '../core/version/hlc.js';
import { VersionTime } from '../core/version/version-time.js';
import type { Stamp, Version } from '../core/version/version.js';
import type { Buggify } from '../env/buggify.js';
import type { Clock } from '../env/clock.js';
import { TaskGroup } from '../env/task-group.js';
import type { WriterId } from './shard-recovery.js';

/** Persists the clock ceiling and supplies the writer id. Implemented by `Store`. */
interface CeilingStore {
  /** The ceiling reserved by the previous run. Every timestamp it issued is lower. */
  ceilingMs(): number;
  reserveCeiling(ceilingMs: number): Promise<void>;
  writerId(): WriterId;
}

export interface HlcParts {
  readonly clock: Clock;
  readonly buggify: Buggify;
  readonly store: CeilingStore;
  readonly settings: () => AgeSettings;
  /**
   * Offset of the local clock from the peers', positive when ahead. Undefined until the clock of
   * such a peer as `hasPeers` counts is sampled.
   */
  readonly clockOffsetMs: () => number | undefined;
  /**
   * Wall time estimated from the local and peer clocks. Undefined until a peer's clock is sampled.
   */
  readonly commonWallMs: () => number | undefined;
  /** Whether there are nodes to compare clocks with. Those on this machine count only if all are. */
  readonly hasPeers: () => boolean;
  /** Whether a peer on this machine has replied, and the store has lost nothing. */
  readonly mayCount?: (() => boolean) | undefined;
  /** Called once, if the clock begins to count. */
  readonly onCounting?: (() => void) | undefined;
  /** Called every `hlcTickMs`, once the clock has been compared. */
  readonly onTick?: (() => void) | undefined;
}

/**
 * A node's hybrid logical clock, which never issues a timestamp twice, even after a crash with the
 * wall clock set back.
 *
 * Every timestamp is below a ceiling that was made durable first. The ceiling is raised well ahead
 * in the background, and the next run starts from it. If a raise is late (a stalled disk, or a
 * process paused for seconds), timestamps stay just below the ceiling. They then lag the wall clock
 * but remain unique and increasing. A clean close lowers the ceiling to the last timestamp, so the
 * next run need not start ahead of the wall clock.
 *
 * Timestamps and ceilings never follow a wrong wall clock, because all nodes merge each other's
 * readings and an HLC never goes back. Until the clock is started and compared with a peer's, it
 * advances only by observed timestamps and issues none, unless it `isCounting`. While the wall clock
 * is outside the skew bound, it follows the peers' time and issues no timestamps.
 *
 * If most clocks are wrong, nothing can tell. After their correction the clock follows `VersionTime`.
 */
export class DurableHlc implements HlcService {
  readonly #parts: HlcParts;
  readonly #writer: WriterId;
  readonly #hlc: Hlc;
  /** The ceiling of the previous run. */
  readonly #startMs: number;
  readonly #versionTime = new VersionTime();
  /** The last result of `versionMs`, and the time for which it holds. */
  #versionMs = 0;
  #versionAtMs = -1;
  #ceilingMs: number;
  #reserving = false;
  #reserves = 0;
  #uses = 0;
  #failed: KvError | undefined;
  /** Set once `start` is called, by which time the members are known. */
  #follows = false;
  #started = false;
  #compared = false;
  #hasCounted = false;
  /** The counted time minus the monotonic clock. */
  #countOffsetMs = -Infinity;
  readonly #tasks: TaskGroup;

  constructor(parts: HlcParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
    this.#writer = parts.store.writerId();
    this.#ceilingMs = this.#startMs = parts.store.ceilingMs();
    this.#hlc = new Hlc({ ms: this.#ceilingMs, logical: 0 });
  }

  /**
   * Starts following the wall time. Once it resolves and the clock has been compared, timestamps
   * can be issued.
   * @throws KvError KV_STORE_FAILED
   */
  async start(): Promise<void> {
    this.#follows = true;
    if (this.leadMs() > 0) this.follow(this.#peekMs());
    const ceilingMs = this.isCompared() ? Math.max(this.#ceilingMs, this.#wantedMs()) : 0;
    if (ceilingMs > this.#ceilingMs) await this.#parts.store.reserveCeiling(ceilingMs);
    if (this.#tasks.isStopping()) return;
    this.#ceilingMs = Math.max(this.#ceilingMs, ceilingMs);
    this.#started = true;
    this.#tick();
    this.#tasks.every(LIMITS.hlcTickMs, () => this.#tick());
  }

  /**
   * Whether a peer's clock has been sampled since startup, or the node had no peers. Once true, it
   * stays true.
   */
  isCompared(): boolean {
    if (!this.#compared && this.#follows)
      this.#compared = this.#parts.clockOffsetMs() !== undefined || !this.#parts.hasPeers();
    return this.#compared;
  }

  /**
   * Whether the clock issues versions for `order` although only peers on this machine have replied.
   * It then counts on from its highest timestamp, by the monotonic clock. That is safe whatever the
   * wall clock says:
   *
   * - Ballots, dots and request ids need only be unique and increasing. The durable ceiling ensures
   *   that, and covers the promises. A store that lost data may have lost it, and does not count.
   * - The count is a time that the cluster had reached, plus time that has really passed. It lags by
   *   the downtime. The wall clock can only hold it back or stop it, so no wrong time spreads.
   * - Nothing ends by it. Sweeps and purges wait for `isCompared`, and commands that would start or
   *   end a lifetime are refused. So is a version for `time`, with which a write in `lww` could lose
   *   to an earlier one.
   * - Its versions stay above the purge watermarks. Those rise only in a repair among all owners
   *   whose clocks are compared, which ends the count. As a second guard, the count
   *   also stops once it is half the grace period behind the wall clock.
   */
  isCounting(): boolean {
    const { clock, mayCount, settings } = this.#parts;
    if (this.isCompared() || !this.#started || mayCount?.() !== true) return false;
    const lagMs = clock.wallMs() - this.#countedMs();
    return (
      lagMs >= -settings().clockSkewMaxMs && lagMs < graceAgeAt(settings(), clock.wallMs()) / 2
    );
  }

  read(): Stamp {
    // A ceiling behind the newly sampled clocks holds time back until it is raised.
    const timeMs = this.isCompared() ? this.versionMs() : 0;
    if (timeMs >= this.#ceilingMs) this.#raise();
    return this.#hlc.read(this.#heldMs(timeMs));
  }

  ownMs(): number {
    return this.isCompared() ? this.#timeMs() : this.#parts.clock.wallMs();
  }

  versionMs(): number {
    const timeMs = this.ownMs();
    if (!this.isCompared()) return timeMs;
    if (timeMs !== this.#versionAtMs) {
      const monoMs = this.#parts.clock.monotonicMs();
      this.#versionMs = this.#versionTime.advance(this.#peekMs(timeMs), monoMs);
      this.#versionAtMs = timeMs;
    }
    return this.#versionMs;
  }

  leadMs(): number {
    if (!this.isCompared()) return 0;
    const timeMs = this.#timeMs();
    const leadMs = (timeMs === this.#versionAtMs ? this.#versionMs : this.#peekMs(timeMs)) - timeMs;
    return leadMs > this.#parts.settings().clockSkewMaxMs / 2 ? leadMs : 0;
  }

  follow(versionMs: number): void {
    this.#versionTime.advance(versionMs, this.#parts.clock.monotonicMs());
    this.#versionAtMs = -1;
  }

  observe(stamp: Stamp): void {
    this.#uses += 1;
    this.#hlc.observe(stamp);
    const isNear = stamp.ms + LIMITS.hlcReserveMs / 2 > this.#ceilingMs;
    if (isNear && (this.isCompared() || this.isCounting())) this.#raise();
  }

  issue(use: VersionUse = 'time'): Version {
    if (this.#tasks.isStopping())
      throw new KvError('KV_NOT_READY', "this node's clock has stopped");
    if (this.#failed !== undefined) throw this.#failed;
    const counts = use === 'order' && this.isCounting();
    if (!counts) this.#refuseSkew();
    const heldMs = this.#heldMs(counts ? this.#countedMs() : this.versionMs());
    if (!this.#hlc.canIssue(heldMs, this.#ceilingMs)) throw this.#late();
    this.#uses += 1;
    const { ms, logical } = this.#hlc.issue(heldMs);
    return { ms, logical, writerHi: this.#writer.hi, writerLo: this.#writer.lo };
  }

  /** Issues ascending versions for `order`, within one millisecond. @throws KvError as `issue` does */
  issueMany(count: number): readonly Version[] {
    let first = this.issue('order');
    if (first.logical + count - 1 > LOGICAL_MAX) {
      this.#hlc.observe({ ms: first.ms, logical: LOGICAL_MAX });
      first = this.issue('order');
    }
    const { ms, logical, writerHi, writerLo } = first;
    const versions = [first];
    for (let i = 1; i < count; i++) versions.push({ ms, logical: logical + i, writerHi, writerLo });
    this.#hlc.observe(versions[count - 1]!);
    return versions;
  }

  /** Whether an observed timestamp is below every ceiling that a restart could find. */
  isReserved({ ms }: Stamp): boolean {
    return !this.#tasks.isStopping() && ms < this.#ceilingMs;
  }

  /** Whether time is about to reach the ceiling, because the disk has not stored a higher one. */
  isCeilingLate(): boolean {
    return this.#reserving && this.versionMs() + LIMITS.hlcReserveMs / 8 >= this.#ceilingMs;
  }

  /**
   * Takes the store's sequence, and returns a number that stays the same while the store writes only
   * ceilings on which no timestamp relies.
   */
  activity(sequence: number): number {
    return sequence - this.#reserves + this.#uses;
  }

  /** Stops issuing timestamps and raising the ceiling. Idempotent. */
  stop(): void {
    this.#tasks.abort();
  }

  /**
   * Stops the clock and sets the ceiling just above the last timestamp.
   * @throws KvError KV_STORE_FAILED
   */
  async close(): Promise<void> {
    this.stop();
    if (!this.#started) return;
    await this.#parts.store.reserveCeiling(this.#hlc.read(0).ms + 1);
  }

  /**
   * The time to follow: the local wall clock, or the peers' time while the local clock is outside
   * the skew bound.
   */
  #timeMs(): number {
    if (!this.isCompared()) return 0;
    const { clock, settings, clockOffsetMs, commonWallMs } = this.#parts;
    const offsetMs = clockOffsetMs() ?? 0;
    const wallMs = clock.wallMs();
    if (Math.abs(offsetMs) <= settings().clockSkewMaxMs) return wallMs;
    return commonWallMs() ?? wallMs;
  }

  /** Returns version time without committing to it, so a wrong time that was never used is forgotten. */
  #peekMs(timeMs = this.#timeMs()): number {
    const { clock, settings } = this.#parts;
    const reachedMs = Math.max(timeMs, this.#versionTime.at(clock.monotonicMs()));
    // What no tolerated skew explains is from before the clocks went back. A timestamp may add up a
    // client's skew and a node's, whereas a ceiling allows for only one.
    const { ms } = this.#hlc.read(0);
    const toleratedMs = (ms === this.#startMs ? 1 : 2) * settings().clockSkewMaxMs;
    const usedMs = ms - LIMITS.hlcReserveMs;
    return usedMs - reachedMs > toleratedMs ? usedMs : reachedMs;
  }

  /**
   * The time to follow, capped below the ceiling. Before `start`, this is lower than any reading.
   */
  #heldMs(timeMs: number): number {
    return Math.min(timeMs, this.#ceilingMs - 1);
  }

  #countedMs(): number {
    const { clock } = this.#parts;
    const monoMs = clock.monotonicMs();
    const { ms } = this.#hlc.read(0);
    // A timestamp may come from a ceiling, which is one reserve ahead of its time.
    this.#countOffsetMs = Math.max(this.#countOffsetMs, ms - LIMITS.hlcReserveMs - monoMs);
    return Math.max(ms, Math.min(clock.wallMs(), Math.floor(this.#countOffsetMs + monoMs)));
  }

  #refuseSkew(): void {
    if (!this.#started || !this.isCompared()) throw unconfirmedClock('cannot issue a version');
    const { clockSkewMaxMs } = this.#parts.settings();
    const offsetMs = this.#parts.clockOffsetMs() ?? 0;
    if (Math.abs(offsetMs) > clockSkewMaxMs) throw skewed(offsetMs, clockSkewMaxMs);
    const versionMs = this.versionMs();
    const aheadMs = this.#hlc.peek(this.#heldMs(versionMs)).ms - versionMs;
    if (aheadMs > clockSkewMaxMs) throw boundExceeded(aheadMs, clockSkewMaxMs);
    if (-aheadMs > clockSkewMaxMs) throw this.#late();
  }

  #tick(): void {
    const counts = this.isCounting();
    if (counts && !this.#hasCounted) this.#parts.onCounting?.();
    this.#hasCounted ||= counts;
    if (this.isCompared() || counts) this.#keepReserve();
    if (this.isCompared()) this.#parts.onTick?.();
  }

  #keepReserve(): void {
    const { buggify } = this.#parts;
    // Wait until half the reserve is used, because each raise is a synced write, even on an idle
    // node.
    const isDue = this.#wantedMs() - this.#ceilingMs >= LIMITS.hlcReserveMs / 2;
    if (isDue ? !buggify('clock.late-reserve') : buggify('clock.early-reserve')) this.#raise();
    this.#lower();
  }

  /**
   * The target ceiling: one reserve above the current time or the highest observed timestamp, which
   * is capped at the skew bound.
   */
  #wantedMs(): number {
    if (this.isCounting()) return this.#countedMs() + LIMITS.hlcReserveMs;
    const timeMs = this.isCompared() ? this.#peekMs() : 0;
    const aheadMs = Math.min(
      this.#hlc.peek(this.#heldMs(timeMs)).ms,
      timeMs + this.#parts.settings().clockSkewMaxMs,
    );
    return Math.max(timeMs, aheadMs) + LIMITS.hlcReserveMs;
  }

  #raise(): void {
    const ceilingMs = this.#wantedMs();
    if (this.#started && ceilingMs > this.#ceilingMs) this.#reserve(ceilingMs);
  }

  /**
   * Lowers a ceiling that a wrong clock reserved before peers were sampled, unless timestamps have
   * come close to it.
   */
  #lower(): void {
    const ceilingMs = Math.max(this.#wantedMs(), this.#hlc.peek(0).ms + 1);
    const isFar = this.#ceilingMs - ceilingMs > this.#parts.settings().clockSkewMaxMs;
    if (!isFar || this.#reserving) return;
    // Lower it before the write is durable, so that timestamps stay below both ceilings that a
    // crash could leave.
    this.#ceilingMs = ceilingMs;
    this.#reserve(ceilingMs);
  }

  #reserve(ceilingMs: number): void {
    if (this.#reserving || this.#tasks.isStopping()) return;
    this.#reserving = true;
    this.#parts.store.reserveCeiling(ceilingMs).then(
      () => {
        this.#reserving = false;
        this.#reserves += 1;
        if (!this.#tasks.isStopping()) this.#ceilingMs = ceilingMs;
      },
      (cause: unknown) => {
        const message = 'cannot issue versions: this node could not save its clock; check its disk';
        this.#failed = new KvError('KV_STORE_FAILED', message, { cause });
      },
    );
  }

  /**
   * Raises the ceiling immediately, and returns the error for a timestamp that would lag too far or
   * exceed the ceiling.
   */
  #late(): KvError {
    this.#raise();
    return new KvError(
      'KV_NOT_READY',
      'this node is still saving its clock to disk; retry, or use another node',
    );
  }
}

function seconds(ms: number): string {
  return `${(Math.abs(ms) / 1000).toFixed(1)} s`;
}

function skewed(offsetMs: number, boundMs: number): KvError {
  const direction = offsetMs > 0 ? 'ahead of' : 'behind';
  return new KvError(
    'KV_CLOCK_SKEW',
    `this node's clock is ${seconds(offsetMs)} ${direction} its peers (limit ${seconds(boundMs)}); ` +
      'correct the clock so that the node can coordinate requests',
  );
}

function boundExceeded(aheadMs: number, boundMs: number): KvError {
  return new KvError(
    'KV_CLOCK_SKEW',
    `the next version would be ${seconds(aheadMs)} ahead of this node's clock (limit ${seconds(boundMs)}); ` +
      'correct the clock on this node, or on the client or node that wrote the newest records',
  );
}
