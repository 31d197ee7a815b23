import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../../core/settings.js';
import type { HintReport } from '../../core/views/hint-views.js';
import type { Buggify } from '../../env/buggify.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { Metrics } from '../../env/metrics.js';
import { assert } from '../../stdx/assert.js';
import type {
  EventSink,
  HintKeeper,
  HlcService,
  LivenessService,
  MetadataService,
  MissedWrite,
  PeerDirectory,
} from '../services.js';
import { DirtySlots } from './dirty-slots.js';
import { windowLeftMs } from './hint-bounds.js';
import { HintDelivery, type CorruptTarget, type SendToReplica } from './hint-delivery.js';
import { HintEvents } from './hint-events.js';
import { hintMetrics, type HintMetrics } from './hint-metrics.js';
import { HintStore } from './hint-store.js';
import type { SystemStore } from './system-store.js';
import { TargetReplay } from './target-replay.js';

export interface HintServiceParts {
  readonly clock: Clock;
  readonly buggify: Buggify;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly store: SystemStore;
  readonly boot: number;
  readonly metadata: MetadataService;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly peers: PeerDirectory;
  readonly events: EventSink;
  /** This node leaves, and goes as soon as it keeps no hints: those for nodes that are down go to the other owners. */
  readonly isLeaving?: (() => boolean) | undefined;
  /** Tells the time that hints are kept under, and whether it was compared with another clock. */
  readonly hlc: Pick<HlcService, 'ownMs' | 'isCompared'>;
  readonly send: SendToReplica;
  readonly reportCorrupt: (copy: CorruptTarget) => void;
  readonly isDiskFull?: (() => boolean) | undefined;
}

/**
 * Hinted handoff: keeps what replicas missed, brings it to them when they are back, and marks for repair what it cannot keep.
 * It works only while there are hints, behind live traffic, and stops between two batches.
 */
export class HintService implements HintKeeper {
  readonly marks: DirtySlots;
  readonly #parts: HintServiceParts;
  readonly #hints: HintStore;
  readonly #delivery: HintDelivery;
  readonly #metrics: HintMetrics;
  readonly #events: HintEvents;
  readonly #replays = new Map<NodeId, TargetReplay>();
  readonly #paused = new Set<NodeId>();
  readonly #working = new Set<Promise<void>>();
  #timer: Timer | undefined;
  #recovering = false;
  #started = false;
  #stopped = false;

  constructor(parts: HintServiceParts) {
    const { store, clock, hlc, boot, isDiskFull, events, peers } = parts;
    const nowMs = (): number => hlc.ownMs();
    this.#parts = parts;
    this.marks = new DirtySlots({ store, clock, nowMs });
    const bounds = (): ClusterSettings => this.#settings();
    this.#hints = new HintStore({ store, marks: this.marks, nowMs, boot, bounds, isDiskFull });
    this.#delivery = new HintDelivery(parts);
    this.#events = new HintEvents({ clock, events, nameOf: (target) => peers.nameOf(target) });
    this.#metrics = hintMetrics(parts.metrics, {
      count: () => this.#hints.tallies.count,
      bytes: () => this.#hints.tallies.bytes,
      oldestSeconds: () => this.#oldestMs() / 1000,
      marks: () => this.marks.count,
    });
  }

  /** Hints that are kept now, for whomever. */
  get count(): number {
    return this.#hints.tallies.count;
  }

  /** Whether the hints of earlier starts are counted: until then there may be more than what is reported. */
  get recovered(): boolean {
    return this.#hints.recovered;
  }

  /** Begins to look after the hints of earlier starts, and those to come. */
  start(): void {
    this.#started = true;
    this.#tick();
  }

  /** Begins no batch any more; what is kept stays. Harmless when called again. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.marks.stop();
    for (const replay of this.#replays.values()) replay.stop();
  }

  /** Resolves when nothing is under way any more, after `stop`. */
  async idle(): Promise<void> {
    while (this.#working.size > 0) await Promise.all(this.#working);
  }

  keep({ targets, ...missed }: MissedWrite, done?: (kept: boolean) => void): void {
    assert(targets.length > 0, 'somebody has missed it');
    let left = targets.length;
    let kept = true;
    for (const target of targets)
      this.#hints.keep(target, missed, (outcome) => {
        if (outcome === 'kept') this.#metrics.kept.inc();
        else if (outcome !== 'failed') this.#metrics.refused.inc();
        this.#events.kept(target, outcome);
        kept &&= outcome === 'kept';
        left -= 1;
        if (left === 0) done?.(kept);
      });
    this.#schedule();
  }

  /** Holds replays back until they are resumed, or the node is restarted; of one target, or of all that there are. */
  pause(target: NodeId | undefined): void {
    for (const one of this.#named(target)) this.#paused.add(one);
  }

  resume(target: NodeId | undefined): void {
    if (target === undefined) this.#paused.clear();
    else this.#paused.delete(target);
    this.replay(target);
  }

  /** Tries at once, without waiting for the next turn. */
  replay(target: NodeId | undefined): void {
    for (const one of this.#named(target)) this.#replays.get(one)?.hurry();
    this.#tick();
  }

  /**
   * Gives up the hints for a target: their slots are marked for repair. Gives how many these were.
   * @throws KvError KV_NOT_READY soon after a start, KV_OVERLOADED while a replay ends
   */
  async purge(target: NodeId): Promise<number> {
    // What is removed while it is being counted would be counted for ever.
    if (!this.recovered)
      throw new KvError(
        'KV_NOT_READY',
        'the hints of before the start of this node are still being counted; retry in a moment',
      );
    const replay = this.#replayOf(target);
    if (replay.busy)
      throw new KvError(
        'KV_OVERLOADED',
        'the hints are being replayed; pause them first, or retry',
      );
    let gone = 0;
    await this.#track(async () => {
      gone = await replay.purge();
    });
    if (gone > 0) this.#events.purged(target, gone);
    return gone;
  }

  /** What is kept for each target, for people. */
  report(): readonly HintReport[] {
    return [...this.#hints.tallies.all()].map(([target, { count, bytes, oldestMs }]) => {
      const replay = this.#replays.get(target);
      return {
        target,
        count,
        bytes,
        oldestAgeMs: Math.max(0, this.#parts.hlc.ownMs() - oldestMs),
        windowLeftMs: this.#leftMs(oldestMs),
        bytesPerSecond: replay?.replaying === true ? replay.bytesPerSecond() : 0,
        state: this.#stateOf(target, replay),
      };
    });
  }

  #stateOf(target: NodeId, replay: TargetReplay | undefined): HintReport['state'] {
    if (replay?.replaying === true) return 'replaying';
    return this.#paused.has(target) ? 'paused' : 'waiting';
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#stopped || !this.#started) return;
    this.#timer = this.#parts.clock.after(LIMITS.hintTickMs, () => {
      this.#timer = undefined;
      this.#tick();
    });
  }

  #tick(): void {
    if (this.#stopped || !this.#started) return;
    if (!this.#hints.recovered) this.#recover();
    else
      for (const [target, tally] of this.#hints.tallies.all()) this.#look(target, tally.oldestMs);
    this.#events.tick();
    if (!this.#hints.recovered || this.count > 0) this.#schedule();
  }

  #look(target: NodeId, oldestMs: number): void {
    const replay = this.#replayOf(target);
    if (!replay.isDue()) return;
    const busy = [...this.#replays.values()].filter((one) => one.busy).length;
    if (busy >= LIMITS.hintReplays) return;
    if (this.#mayReplay(target)) this.#work(() => replay.replay());
    else if (this.#leftMs(oldestMs) === 0) this.#work(() => replay.expire());
  }

  /** How long a hint is still kept: by a clock that was not compared, which may be hours ahead, no window ends. */
  #leftMs(storedMs: number): number {
    const { hlc } = this.#parts;
    const { hintWindowMs } = this.#settings();
    return hlc.isCompared() ? windowLeftMs(storedMs, hlc.ownMs(), hintWindowMs) : hintWindowMs;
  }

  /** A target that is up, or that has no place any more: then its successors are sent its hints. Who leaves gives them to the others. */
  #mayReplay(target: NodeId): boolean {
    if (this.#paused.has(target) || this.#parts.metadata.current() === undefined) return false;
    if (!this.#delivery.isMember(target)) return true;
    const state = this.#parts.liveness.stateOf(target);
    return state === 'up' || (state === 'down' && this.#parts.isLeaving?.() === true);
  }

  #recover(): void {
    if (this.#recovering) return;
    this.#recovering = true;
    this.#work(async () => {
      try {
        await this.marks.recover();
        await this.#hints.recover();
      } finally {
        this.#recovering = false;
      }
    });
  }

  #replayOf(target: NodeId): TargetReplay {
    const known = this.#replays.get(target);
    if (known !== undefined) return known;
    const { clock, buggify } = this.#parts;
    const replay = new TargetReplay({
      target,
      clock,
      buggify,
      hints: this.#hints,
      delivery: this.#delivery,
      metrics: this.#metrics,
      leftMs: (storedMs) => this.#leftMs(storedMs),
      mayReplay: () => this.#mayReplay(target),
      onBegun: (delivered) => {
        this.#events.begun(target, delivered + (this.#hints.tallies.of(target)?.count ?? 0));
      },
      onEnded: (delivered, left) => {
        this.#events.ended(target, { delivered, left });
      },
    });
    this.#replays.set(target, replay);
    return replay;
  }

  /** Runs something beside the rest; a failure of the disk ends it, and the next turn tries again. */
  #work(work: () => Promise<void>): void {
    void this.#track(work).catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
      this.#parts.log.warn('the hints could not be read or written', { error });
    });
  }

  async #track(work: () => Promise<void>): Promise<void> {
    const tracked = work().finally(() => this.#working.delete(tracked));
    this.#working.add(tracked);
    await tracked;
  }

  #named(target: NodeId | undefined): readonly NodeId[] {
    return target === undefined ? [...this.#hints.tallies.all().keys()] : [target];
  }

  #oldestMs(): number {
    const nowMs = this.#parts.hlc.ownMs();
    const ages = [...this.#hints.tallies.all().values()].map(({ oldestMs }) => nowMs - oldestMs);
    return Math.max(0, ...ages);
  }

  #settings(): ClusterSettings {
    return this.#parts.metadata.current()?.metadata.settings ?? DEFAULT_SETTINGS;
  }
}
