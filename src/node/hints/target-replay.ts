import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { PACE } from '../../core/pace-limits.js';
import { loweredRate, raisedRate } from '../../core/rate-steps.js';
import {
  isSetRecord,
  isTombstoneRecord,
  versionOfRecord,
} from '../../core/version/record-codec.js';
import type { Buggify } from '../../env/buggify.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import { Rate } from '../../stdx/rate.js';
import type { HintDelivery } from './hint-delivery.js';
import type { HintMetrics } from './hint-metrics.js';
import type { HintStore, StoredHint } from './hint-store.js';
import type { DeliverHints, RemoteHints } from './remote-hints.js';

export interface TargetReplayParts extends PacerEnv {
  readonly target: NodeId;
  readonly stopping: AbortSignal;
  readonly hints: HintStore;
  readonly delivery: HintDelivery;
  readonly remote: RemoteHints;
  readonly buggify: Buggify;
  readonly metrics: HintMetrics;
  /** Time until a hint stored at `storedMs` expires; zero if it has expired. */
  readonly leftMs: (storedMs: number, versionMs?: number, namespace?: number) => number;
  /** Whether hints may be sent to the target now. */
  readonly mayReplay: () => boolean;
  /**
   * Called with the hint count of the first delivered batch. Neither this nor `onEnded` is called
   * if a replay delivers nothing.
   */
  readonly onBegun: (delivered: number) => void;
  readonly onEnded: (delivered: number, left: number) => void;
}

/** The outcome of one batch. `later` means that some hints remain for the next replay. */
type BatchEnd = 'taken' | 'later' | 'refused' | 'gone' | 'full';

interface SentBatch {
  readonly end: BatchEnd;
  /** Excludes the hints that another target's replay has taken along. */
  readonly sizeBytes: number;
}

/** How each batch outcome adjusts the rate limit. */
export const NEXT_RATE = {
  taken: (rate: number): number => raisedRate(rate, PACE.hintRate),
  // Every replay resends the hints that were left behind, possibly for hours.
  later: (rate: number): number => Math.min(rate, PACE.hintRate.first),
  refused: (rate: number): number => loweredRate(rate, PACE.hintRate),
};

const RATE = { windowMs: 10_000, slots: 10 };

/**
 * Replays, expires or purges the hints for one target, one task at a time. Replay sends batches
 * oldest first, and deletes a hint only after its recipients confirm it.
 */
export class TargetReplay {
  readonly #parts: TargetReplayParts;
  readonly #rate: Rate;
  readonly #pacer: UpkeepPacer;
  #limit: number = PACE.hintRate.first;
  #busy = false;
  #replaying = false;
  #notBeforeMs = 0;
  /** Consecutive replays that delivered nothing. */
  #failures = 0;
  /** Hints delivered since `onBegun`. */
  #delivered = 0;
  #everDelivered = 0;
  /**
   * The last hint that `#sendDeletes` has read while the target's disk is full. Its next pass
   * starts after it.
   */
  #scannedUpTo: StoredHint | undefined;

  constructor(parts: TargetReplayParts) {
    this.#parts = parts;
    this.#rate = new Rate(parts.clock.monotonicMs(), RATE);
    const added = (): number => this.#everDelivered + this.#countLeft();
    this.#pacer = new UpkeepPacer(parts, { added, ...PACE.hints }, () => ({
      bytesPerSecond: this.#limit,
      // The round trip to another data centre is pause enough, and small batches would starve.
      ...(parts.remote.isRemote(parts.target) && { ignoresClients: true }),
    }));
  }

  get busy(): boolean {
    return this.#busy;
  }

  get replaying(): boolean {
    return this.#replaying;
  }

  /** Whether hints are being expired or purged. */
  get isDiscarding(): boolean {
    return this.#busy && !this.#replaying;
  }

  /** Whether the target accepts none of the remaining hints. */
  get isStuck(): boolean {
    return this.#failures >= LIMITS.hintRefusals;
  }

  /**
   * Resets `isStuck`. Call it while the target is away, so that old failures do not count against
   * it once it is back.
   */
  forgetFailures(): void {
    this.#failures = 0;
  }

  /** Returns the recent delivery rate. */
  bytesPerSecond(): number {
    return this.#rate.perSecond(this.#parts.clock.monotonicMs());
  }

  /** Whether a replay may start now. A replay that leaves hints behind delays the next one. */
  isDue(): boolean {
    return !this.#busy && this.#parts.clock.monotonicMs() >= this.#notBeforeMs;
  }

  /** Clears the delay before the next replay. */
  clearDelay(): void {
    this.#notBeforeMs = 0;
  }

  /** Sends hints, oldest first, until none remain or the target stops accepting them. */
  async replay(): Promise<void> {
    await this.#runExclusively(async () => {
      this.#replaying = true;
      try {
        await this.#replayOnce();
      } finally {
        this.#replaying = false;
        this.#pacer.caughtUp();
        if (this.#delivered === 0) this.#failures += 1;
        if (this.#countLeft() > 0)
          this.#notBeforeMs = this.#parts.clock.monotonicMs() + LIMITS.hintAgainMs;
        this.#reportEnd();
      }
    });
  }

  /** Deletes hints that this replay, or that of another target, has delivered. */
  async remove(delivered: readonly StoredHint[]): Promise<void> {
    const { hints, metrics, clock, buggify } = this.#parts;
    // Buggify simulates a crash between delivery and deletion, so the hints are delivered twice.
    if (buggify('hints.late-forget') || !(await hints.remove(delivered, false))) return;
    metrics.delivered.inc(delivered.length);
    this.#rate.add(clock.monotonicMs(), bytesOf(delivered));
    if (delivered.length === 0) return;
    this.#failures = 0;
    if (this.#delivered === 0) this.#parts.onBegun(delivered.length);
    this.#delivered += delivered.length;
    this.#everDelivered += delivered.length;
    this.#pacer.advance(delivered.length);
    if (!this.#replaying && this.#countLeft() === 0) this.#reportEnd();
  }

  /** Drops expired hints and marks their slots dirty. */
  async expire(): Promise<void> {
    const { gone } = await this.#discard((one) => this.#isExpired(one));
    this.#parts.metrics.expired.inc(gone);
  }

  /**
   * Drops all hints and marks their slots dirty. Returns the number dropped.
   * @throws KvError KV_NOT_READY during a stop, KV_OVERLOADED if the store refuses a delete
   */
  async purge(): Promise<number> {
    if (this.#parts.stopping.aborted)
      throw new KvError('KV_NOT_READY', 'this node is stopping; retry after its restart');
    const { gone, isRefused } = await this.#discard(() => true);
    if (!isRefused) return gone;
    const message = `the store refused to delete more hints after ${gone}; check the disk, and retry`;
    throw new KvError('KV_OVERLOADED', message);
  }

  async #discard(
    shouldDiscard: (hint: StoredHint) => boolean,
  ): Promise<{ readonly gone: number; readonly isRefused: boolean }> {
    const end = { gone: 0, isRefused: false };
    await this.#runExclusively(async () => {
      for (;;) {
        const page = await this.#readPage(undefined, LIMITS.streamMessageBytes);
        const discarded = page.filter(shouldDiscard);
        if (discarded.length === 0) return;
        end.isRefused = !(await this.#giveUp(discarded));
        if (end.isRefused) return;
        end.gone += discarded.length;
        if (discarded.length < page.length) return;
      }
    });
    return end;
  }

  /**
   * Drops undeliverable hints and marks their slots dirty, unless the namespace is gone. Returns
   * false if any remain.
   */
  async #giveUp(discarded: readonly StoredHint[]): Promise<boolean> {
    const { hints, delivery } = this.#parts;
    const obsolete = discarded.filter((one) => delivery.isObsolete(one));
    const lost = discarded.filter((one) => !obsolete.includes(one));
    return (await hints.remove(obsolete, false)) && (await hints.remove(lost, true));
  }

  async #runExclusively(work: () => Promise<void>): Promise<void> {
    if (this.#busy || this.#parts.stopping.aborted) return;
    this.#busy = true;
    try {
      await work();
    } finally {
      this.#busy = false;
    }
  }

  async #replayOnce(): Promise<void> {
    const { perSecond, min, max } = PACE.hints.batch;
    let refusals = 0;
    let last: StoredHint | undefined;
    while (this.#mayContinue() && refusals < LIMITS.hintRefusals) {
      const stepBytes = (max * this.#pacer.step(LIMITS.hintPage)) / LIMITS.hintPage;
      const batchBytes = Math.min(stepBytes, Math.max(min, this.#limit / perSecond));
      const page = await this.#readPage(last, batchBytes);
      last = page.at(-1);
      if (last === undefined) break;
      const start = this.#pacer.begin(true);
      const sent = await this.#send(page);
      if (sent.sizeBytes === 0) continue;
      if (sent.end === 'gone') break;
      if (sent.end === 'full') {
        await this.#sendDeletes();
        return;
      }
      this.#scannedUpTo = undefined;
      refusals = sent.end === 'refused' ? refusals + 1 : 0;
      this.#limit = NEXT_RATE[sent.end](this.#limit);
      await this.#pacer.rest({ sizeBytes: sent.sizeBytes, start }, this.#parts.stopping);
    }
  }

  /**
   * Sends only the deletes, which a full target needs most. Later passes continue where this one
   * ended, so the other hints are read once.
   */
  async #sendDeletes(): Promise<void> {
    while (this.#mayContinue()) {
      const page = await this.#readPage(this.#scannedUpTo, this.#pacer.step(PACE.hints.batch.max));
      if (page.length === 0) break;
      const deletes = page.filter(({ hint }) => hint && isTombstoneRecord(hint.record));
      const sent = await this.#send(deletes);
      if (sent.end !== 'taken' && sent.end !== 'later') break;
      this.#scannedUpTo = page.at(-1);
      // Hints that are read and not sent are paced at the highest rate, and deletes at the current
      // one.
      const readBytes = (bytesOf(page) * this.#limit) / PACE.hintRate.max;
      await this.#pacer.pass(readBytes + bytesOf(deletes), this.#parts.stopping);
    }
  }

  async #readPage(
    after: StoredHint | undefined,
    sizeBytes: number,
  ): Promise<readonly StoredHint[]> {
    const { hints, target, buggify } = this.#parts;
    const max = buggify('hints.small-batch') ? 1 : sizeBytes;
    const limit = this.#pacer.step(LIMITS.hintPage);
    return await hints.page(target, { after, sizeBytes: max, limit });
  }

  async #send(page: readonly StoredHint[]): Promise<SentBatch> {
    const { remote, target, delivery } = this.#parts;
    if (!remote.isRemote(target))
      return await this.#sendWith(page, (hints) => delivery.deliverAll(hints));
    return await remote.withClaim(page, (claimed, deliver) => this.#sendWith(claimed, deliver));
  }

  async #sendWith(page: readonly StoredHint[], deliver: DeliverHints): Promise<SentBatch> {
    // Corrupt and expired hints are left to repair.
    const lost = page.filter((one) => one.hint === undefined || this.#isExpired(one));
    if (lost.length > 0 && (await this.#giveUp(lost))) this.#parts.metrics.expired.inc(lost.length);
    const sent = page.filter((one) => !lost.includes(one));
    const ends = await deliver(sent);
    await this.remove(sent.filter((_, i) => ends[i] === 'delivered' || ends[i] === 'moot'));
    // Skip a hint that an owner cannot accept now, because later hints may succeed.
    const end = (['gone', 'full', 'refused', 'later'] as const).find((one) => ends.includes(one));
    return { sizeBytes: bytesOf(page), end: end ?? 'taken' };
  }

  #reportEnd(): void {
    if (this.#delivered > 0) this.#parts.onEnded(this.#delivered, this.#countLeft());
    this.#delivered = 0;
  }

  #countLeft(): number {
    return this.#parts.hints.tallies.of(this.#parts.target)?.count ?? 0;
  }

  #isExpired({ id, hint }: StoredHint): boolean {
    // A set's version is that of its newest dot, which may be much older than the write.
    const isPlain = hint !== undefined && !isSetRecord({ header: hint.record });
    const versionMs = isPlain ? versionOfRecord(hint.record).ms : undefined;
    return this.#parts.leftMs(id.storedMs, versionMs, id.namespace) === 0;
  }

  #mayContinue(): boolean {
    return !this.#parts.stopping.aborted && this.#parts.mayReplay();
  }
}

function bytesOf(hints: readonly StoredHint[]): number {
  return hints.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
