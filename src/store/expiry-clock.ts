import { expected, KvError } from '../core/errors.js';
import type { ClusterSettings } from '../core/settings.js';
import type { ExpiryTimes } from '../core/version/expiry.js';
import type { HlcService } from '../core/version/hlc.js';
import type { Clock } from '../env/clock.js';
import type { BatchOperation } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { writeSystemKeys } from './background-store.js';
import type { HlcParts } from './hlc-service.js';
import type { Store } from './store.js';
import { EXPIRED_KEY, FORMER_EXPIRED_KEY, sealU48 } from './system-keys.js';

export interface ExpiryClockParts extends Pick<HlcParts, 'clockOffsetMs' | 'commonWallMs'> {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly hlc: Pick<HlcService, 'read' | 'isCompared' | 'follow'>;
  readonly store: Pick<Store, 'expiredMs' | 'formerExpiredMs' | 'writeSystem'>;
  readonly settings: () => Pick<ClusterSettings, 'clockSkewMaxMs' | 'clockSkewWarnMs'>;
}

/**
 * The time by which values expire. It follows only the wall clocks of nodes. The hybrid clock
 * cannot serve, because a client's version or a restart moves it seconds ahead.
 *
 * A wall clock can go back, and another node's can be slower. A read therefore reports an expiry
 * only once enough replicas have stored an **expiry watermark** at or after it.
 *
 * After the clocks are set back, that watermark would hide new values. If it is a few seconds ahead,
 * their TTL counts from it. Beyond the skew limit it falls, and becomes the **former watermark**,
 * which hides only values written before.
 */
export class ExpiryClock implements ExpiryTimes {
  readonly #parts: ExpiryClockParts;
  #watermarkMs: number;
  /** The highest watermark of any node that was within the skew limit when it was seen. */
  #highestMs = 0;
  #formerMs: number;
  #storedFormerMs: number;
  #writing: Promise<void> | undefined;

  constructor(parts: ExpiryClockParts) {
    this.#parts = parts;
    this.#watermarkMs = parts.store.expiredMs();
    this.#formerMs = this.#storedFormerMs = parts.store.formerExpiredMs();
  }

  earliestMs(): number {
    const { clock, hlc } = this.#parts;
    const wallMs = clock.wallMs();
    // An unverified wall clock may be far ahead, but the hybrid clock has merged the peers' replies.
    return Math.min(wallMs, hlc.isCompared() ? (this.#medianMs() ?? wallMs) : hlc.read().ms);
  }

  latestMs(): number {
    const nowMs = this.#clocksMs();
    const limitMs = nowMs + this.#parts.settings().clockSkewMaxMs;
    const near = (ms: number): number => (ms <= limitMs ? ms : 0);
    return Math.max(nowMs, near(this.#watermarkMs), near(this.#highestMs), near(this.#formerMs));
  }

  isUnconfirmed(): boolean {
    return !this.#parts.hlc.isCompared();
  }

  /** Notes a node's watermark. Returns it, or 0 if it is from before the clocks were set back. */
  observe(watermarkMs: number): number {
    if (watermarkMs === 0) return 0;
    if (this.#isFarAhead(watermarkMs)) {
      this.observeFormer(watermarkMs);
      return 0;
    }
    this.#highestMs = Math.max(this.#highestMs, watermarkMs);
    return watermarkMs;
  }

  /** Notes a node's former watermark. Later versions are above it. */
  observeFormer(formerMs: number): void {
    if (formerMs <= this.#formerMs) return;
    this.#formerMs = formerMs;
    this.#parts.hlc.follow(formerMs + 1);
  }

  /** The highest watermark of any node that is not yet known to be a former one. */
  highestMs(): number {
    return Math.max(this.#highestMs, this.#watermarkMs);
  }

  /** The highest former watermark of any node, or 0. */
  formerMs(): number {
    this.observe(this.highestMs());
    return this.#formerMs;
  }

  /** Lowers a watermark that is far ahead, and stores the former one. @throws KvError */
  async lowerWatermark(): Promise<void> {
    const isNew = this.formerMs() > this.#storedFormerMs;
    if (this.#isFarAhead(this.#highestMs)) this.#highestMs = 0;
    if (isNew || this.#isFarAhead(this.#watermarkMs))
      await (this.#writing ??= this.#write(this.observe(this.#watermarkMs)));
  }

  /** The durable watermark: a read may have reported any expiry up to this time. */
  watermarkMs(): number {
    return this.#watermarkMs;
  }

  /** Raises the watermark to at least `ms`. Returns the error if the store cannot write. */
  async raiseWatermark(ms: number): Promise<KvError | undefined> {
    try {
      // Callers share a write. A write that began earlier may store a lower watermark, so check again.
      while (this.#watermarkMs < ms) await (this.#writing ??= this.#write(ms));
      return undefined;
    } catch (error) {
      return expected(error);
    }
  }

  async #write(minMs: number): Promise<void> {
    const { hlc, store } = this.#parts;
    // Cover everything that has expired so far, so that reads of those values need no write.
    const ms = Math.max(minMs, hlc.isCompared() ? this.earliestMs() : 0);
    const formerMs = this.#formerMs;
    assert(
      Math.max(ms, formerMs) >= this.#watermarkMs,
      'the expiry watermark falls only if the former watermark covers it',
    );
    assert(formerMs >= this.#storedFormerMs, 'the former expiry watermark never falls');
    const operations = [putOf(EXPIRED_KEY, ms)];
    if (formerMs > this.#storedFormerMs) operations.push(putOf(FORMER_EXPIRED_KEY, formerMs));
    const outcome = await writeSystemKeys(store, { operations, priority: 'live' });
    this.#writing = undefined;
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind !== 'written')
      throw new KvError('KV_OVERLOADED', 'too many writes are waiting for the store');
    this.#watermarkMs = ms;
    this.#storedFormerMs = formerMs;
  }

  #isFarAhead(ms: number): boolean {
    return ms > this.#clocksMs() + this.#parts.settings().clockSkewMaxMs;
  }

  #clocksMs(): number {
    const wallMs = this.#parts.clock.wallMs();
    return Math.max(wallMs, this.#medianMs() ?? wallMs);
  }

  /**
   * The median of all nodes' clocks, if the local one is noticeably off. Either may be the wrong
   * one, so callers take whichever makes a value live longer.
   */
  #medianMs(): number | undefined {
    const { clockOffsetMs, commonWallMs, settings } = this.#parts;
    return Math.abs(clockOffsetMs() ?? 0) > settings().clockSkewWarnMs ? commonWallMs() : undefined;
  }
}

function putOf(key: Uint8Array, ms: number): BatchOperation {
  return { type: 'put', key, value: sealU48(key, ms) };
}
