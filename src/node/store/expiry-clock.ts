import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { ExpiryTimes } from '../../core/version/expiry.js';
import type { Clock } from '../../env/clock.js';
import type { HlcService } from '../services.js';
import { writeSystemKeys } from './background-store.js';
import type { HlcParts } from './hlc-service.js';
import type { Store } from './store.js';
import { EXPIRED_KEY, sealU48 } from './system-keys.js';

export interface ExpiryClockParts extends Pick<HlcParts, 'clockOffsetMs' | 'commonWallMs'> {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly hlc: Pick<HlcService, 'read' | 'isCompared'>;
  readonly store: Pick<Store, 'expiredMs' | 'writeSystem'>;
  readonly settings: () => Pick<ClusterSettings, 'clockSkewMaxMs' | 'clockSkewWarnMs'>;
}

/**
 * The time by which values expire. It follows only the wall clocks of nodes. The hybrid clock
 * cannot serve, because a client's version or a restart moves it seconds ahead.
 *
 * A wall clock can go back, and another node's can be slower. A read therefore reports an expiry
 * only once enough replicas have stored an **expiry watermark** at or after it.
 */
export class ExpiryClock implements ExpiryTimes {
  readonly #parts: ExpiryClockParts;
  #watermarkMs: number;
  #writing: Promise<void> | undefined;

  constructor(parts: ExpiryClockParts) {
    this.#parts = parts;
    this.#watermarkMs = parts.store.expiredMs();
  }

  earliestMs(): number {
    const { clock, hlc, settings } = this.#parts;
    const wallMs = clock.wallMs();
    if (hlc.isCompared()) return Math.min(wallMs, this.#medianMs() ?? wallMs);
    // The wall clock may be far off, but the hybrid clock has merged the peers' replies.
    const { ms } = hlc.read();
    return Math.min(ms, Math.max(wallMs, ms - settings().clockSkewMaxMs - LIMITS.hlcReserveMs));
  }

  latestMs(): number {
    const wallMs = this.#parts.clock.wallMs();
    return Math.max(wallMs, this.#medianMs() ?? wallMs);
  }

  /** A read may have reported any expiry up to this time. It is durable and never decreases. */
  watermarkMs(): number {
    return this.#watermarkMs;
  }

  /** Raises the watermark to at least `ms`. Returns the error if the store cannot write. */
  async raiseWatermark(ms: number): Promise<KvError | undefined> {
    try {
      // Callers share a write. One that began earlier may be too low.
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
    const put = { type: 'put', key: EXPIRED_KEY, value: sealU48(EXPIRED_KEY, ms) } as const;
    const outcome = await writeSystemKeys(store, { operations: [put], priority: 'live' });
    this.#writing = undefined;
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind !== 'written')
      throw new KvError('KV_OVERLOADED', 'too many writes are waiting for the store');
    this.#watermarkMs = ms;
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
