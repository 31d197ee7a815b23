import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { loweredRate, raisedRate } from '../../core/rate-steps.js';
import type { Buggify } from '../../env/buggify.js';
import type { Clock, Timer } from '../../env/clock.js';
import { Rate } from '../../stdx/rate.js';
import type { HintDelivery } from './hint-delivery.js';
import type { HintMetrics } from './hint-metrics.js';
import type { HintStore, StoredHint } from './hint-store.js';

export interface TargetReplayParts {
  readonly target: NodeId;
  readonly hints: HintStore;
  readonly delivery: HintDelivery;
  readonly clock: Clock;
  readonly buggify: Buggify;
  readonly metrics: HintMetrics;
  /** How long a hint that was stored then is still kept; zero when its window is over. */
  readonly leftMs: (storedMs: number) => number;
  /** Whether hints may be sent to the target now. */
  readonly mayReplay: () => boolean;
  /** A replay has delivered its first batch of so many hints, or has ended after so many; not told of one that got nowhere. */
  readonly onBegun: (delivered: number) => void;
  readonly onEnded: (delivered: number, left: number) => void;
}

/** How one batch ended; `later`: some of it is left for the next replay. */
type BatchEnd = 'taken' | 'later' | 'refused' | 'gone';

/** What the end of a batch makes of the pace. */
const NEXT_PACE = { taken: faster, later: noFasterThanFirst, refused: slower };

const RATE = { windowMs: 10_000, slots: 10 };

/**
 * The hints for one target, one thing done with them at a time: replayed from the oldest on, batch after batch, each
 * forgotten only when its owners hold it; or removed, when their window is over or somebody says so.
 */
export class TargetReplay {
  readonly #parts: TargetReplayParts;
  readonly #rate: Rate;
  #pace: ReplayPace = FIRST_PACE;
  #busy = false;
  #replaying = false;
  #stopped = false;
  #notBeforeMs = 0;
  #pausing: { readonly timer: Timer; readonly end: () => void } | undefined;

  constructor(parts: TargetReplayParts) {
    this.#parts = parts;
    this.#rate = new Rate(parts.clock.monotonicMs(), RATE);
  }

  get busy(): boolean {
    return this.#busy;
  }

  get replaying(): boolean {
    return this.#replaying;
  }

  /** Bytes per second that were delivered lately. */
  bytesPerSecond(): number {
    return this.#rate.perSecond(this.#parts.clock.monotonicMs());
  }

  /** Whether a replay may begin now: after one that got nowhere, not before some time. */
  isDue(): boolean {
    return !this.#busy && this.#parts.clock.monotonicMs() >= this.#notBeforeMs;
  }

  /** The next replay need not wait. */
  hurry(): void {
    this.#notBeforeMs = 0;
  }

  /** Ends what is under way, after its batch. */
  stop(): void {
    this.#stopped = true;
    this.#pausing?.timer.cancel();
    this.#pausing?.end();
  }

  /** Sends the hints from the oldest on until none is left, or the target takes no more. */
  async replay(): Promise<void> {
    await this.#alone(async () => {
      this.#replaying = true;
      let delivered = 0;
      try {
        delivered = await this.#pass();
      } finally {
        this.#replaying = false;
        const left = this.#parts.hints.tallies.of(this.#parts.target)?.count ?? 0;
        if (left > 0) this.#notBeforeMs = this.#parts.clock.monotonicMs() + LIMITS.hintAgainMs;
        if (delivered > 0) this.#parts.onEnded(delivered, left);
      }
    });
  }

  /** Removes the hints whose window is over; their slots are marked. */
  async expire(): Promise<void> {
    this.#parts.metrics.expired.inc(await this.#discard((one) => this.#isExpired(one)));
  }

  /** Removes all hints; their slots are marked. Gives how many. */
  async purge(): Promise<number> {
    return await this.#discard(() => true);
  }

  async #discard(isDoomed: (hint: StoredHint) => boolean): Promise<number> {
    let gone = 0;
    await this.#alone(async () => {
      for (;;) {
        const page = await this.#page(undefined, LIMITS.streamMessageBytes);
        const doomed = page.filter(isDoomed);
        if (doomed.length === 0 || !(await this.#giveUp(doomed))) return;
        gone += doomed.length;
        if (doomed.length < page.length) return;
      }
    });
    return gone;
  }

  /** Removes hints that cannot be sent: their slots need a repair, but for those of a namespace that was dropped. False when some are still there. */
  async #giveUp(doomed: readonly StoredHint[]): Promise<boolean> {
    const { hints, delivery } = this.#parts;
    const moot = doomed.filter((one) => delivery.isMoot(one));
    const lost = doomed.filter((one) => !moot.includes(one));
    return (await hints.remove(moot, false)) && (await hints.remove(lost, true));
  }

  async #alone(work: () => Promise<void>): Promise<void> {
    if (this.#busy || this.#stopped) return;
    this.#busy = true;
    try {
      await work();
    } finally {
      this.#busy = false;
    }
  }

  async #pass(): Promise<number> {
    const { clock } = this.#parts;
    let delivered = 0;
    let refusals = 0;
    let last: StoredHint | undefined;
    while (this.#goesOn() && refusals < LIMITS.hintRefusals) {
      const page = await this.#page(last, batchBytes(this.#pace));
      last = page.at(-1);
      if (last === undefined) break;
      const beganMs = clock.monotonicMs();
      const sent = await this.#send(page);
      if (delivered === 0 && sent.delivered > 0) this.#parts.onBegun(sent.delivered);
      delivered += sent.delivered;
      if (sent.end === 'gone') break;
      refusals = sent.end === 'refused' ? refusals + 1 : 0;
      this.#pace = NEXT_PACE[sent.end](this.#pace);
      const sizeBytes = page.reduce((sum, one) => sum + one.sizeBytes, 0);
      const tookMs = clock.monotonicMs() - beganMs;
      await this.#pause(pauseMs(this.#pace, { sizeBytes, tookMs }));
    }
    return delivered;
  }

  async #page(after: StoredHint | undefined, sizeBytes: number): Promise<readonly StoredHint[]> {
    const { hints, target, buggify } = this.#parts;
    const most = buggify('hints.small-batch') ? 1 : sizeBytes;
    return await hints.page(target, { after, sizeBytes: most });
  }

  async #send(
    page: readonly StoredHint[],
  ): Promise<{ readonly delivered: number; readonly end: BatchEnd }> {
    const { hints, delivery, metrics, clock, buggify } = this.#parts;
    // What cannot be sent any more needs a repair.
    const lost = page.filter((one) => one.hint === undefined || this.#isExpired(one));
    if (lost.length > 0 && (await this.#giveUp(lost))) metrics.expired.inc(lost.length);
    const sent = page.filter((one) => !lost.includes(one));
    const ends = await Promise.all(sent.map((one) => delivery.deliver(one)));
    const done = sent.filter((_, i) => ends[i] === 'delivered' || ends[i] === 'moot');
    // As a crash between the two would: they are delivered again.
    const forgets = !buggify('hints.late-forget') && (await hints.remove(done, false));
    if (forgets) {
      metrics.delivered.inc(done.length);
      const bytes = done.reduce((sum, one) => sum + one.sizeBytes, 0);
      this.#rate.add(clock.monotonicMs(), bytes);
    }
    const delivered = forgets ? done.length : 0;
    // A hint that an owner cannot take now is passed over: those behind it may be taken.
    const end = (['gone', 'refused', 'later'] as const).find((one) => ends.includes(one));
    return { delivered, end: end ?? 'taken' };
  }

  #isExpired({ id }: StoredHint): boolean {
    return this.#parts.leftMs(id.storedMs) === 0;
  }

  #goesOn(): boolean {
    return !this.#stopped && this.#parts.mayReplay();
  }

  async #pause(forMs: number): Promise<void> {
    if (forMs <= 0 || this.#stopped) return;
    await new Promise<void>((resolve) => {
      this.#pausing = { timer: this.#parts.clock.after(forMs, resolve), end: resolve };
    });
    this.#pausing = undefined;
  }
}

/** How fast hints are sent to one target. */
export interface ReplayPace {
  readonly bytesPerSecond: number;
}

/** Bounds and steps of a pace, in bytes per second and bytes. */
export const PACE = {
  first: 256 * 1024,
  least: 16 * 1024,
  most: 32 * 1024 * 1024,
  /** Added by each batch that all replicas took. */
  step: 128 * 1024,
  /** A batch is what may be sent in this share of a second, within its own bounds. */
  batchShare: 1 / 8,
  batchLeast: 4 * 1024,
  batchMost: 256 * 1024,
} as const;

/** Replays of several holders to one target, none of which knows of the others, come to share what the target can take. */
export const FIRST_PACE: ReplayPace = { bytesPerSecond: PACE.first };

/** The pace after a batch that was taken whole. */
export function faster({ bytesPerSecond }: ReplayPace): ReplayPace {
  return { bytesPerSecond: raisedRate(bytesPerSecond, PACE) };
}

/** The pace after an overload, or a silence. */
export function slower({ bytesPerSecond }: ReplayPace): ReplayPace {
  return { bytesPerSecond: loweredRate(bytesPerSecond, PACE) };
}

/** The pace after a batch of which something is left: every replay sends that again, maybe for hours, so it must not be much. */
export function noFasterThanFirst({ bytesPerSecond }: ReplayPace): ReplayPace {
  return { bytesPerSecond: Math.min(bytesPerSecond, PACE.first) };
}

/** Bytes of the next batch: the bound of what is under way at once. */
export function batchBytes({ bytesPerSecond }: ReplayPace): number {
  const share = Math.floor(bytesPerSecond * PACE.batchShare);
  return Math.min(PACE.batchMost, Math.max(PACE.batchLeast, share));
}

/** How long to wait after a batch that took so long, for the pace to hold. */
export function pauseMs(
  { bytesPerSecond }: ReplayPace,
  batch: { readonly sizeBytes: number; readonly tookMs: number },
): number {
  return Math.max(0, (batch.sizeBytes * 1000) / bytesPerSecond - batch.tookMs);
}
