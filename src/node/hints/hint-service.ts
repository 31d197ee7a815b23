import {
  unfinishedByNode,
  unfinishedRestore,
  versionOfRestore,
} from '../../core/backup/restore-state.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { hasPurgedEarly, hintAgeAt } from '../../core/repair/forgotten-age.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../../core/settings.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { HintReport } from '../../core/views/hint-views.js';
import type { Timer } from '../../env/clock.js';
import { TaskGroup } from '../../env/task-group.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { assert } from '../../stdx/assert.js';
import type { ContextParts, HintSink, LivenessService, MissedWrite } from '../services.js';
import { DirtySlots } from './dirty-slots.js';
import { boundsOf, windowLeftMs, type HintBounds, type HintSpace } from './hint-bounds.js';
import { HintDelivery, type CorruptTarget, type DeliveryParts } from './hint-delivery.js';
import { HintEvents } from './hint-events.js';
import { hintMetrics, type HintMetrics } from './hint-metrics.js';
import { HintStore, type HintStoreParts } from './hint-store.js';
import { RemoteHints } from './remote-hints.js';
import type { SystemStore } from './system-store.js';
import { TargetReplay } from './target-replay.js';

export interface HintServiceParts
  extends
    ContextParts<
      'ownId' | 'log' | 'metrics' | 'buggify' | 'metadata' | 'peers' | 'events' | 'tasks'
    >,
    HintSpace,
    PacerEnv {
  readonly store: SystemStore;
  readonly boot: number;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /**
   * Whether this node is leaving. It must drain its hints first, so hints for down targets go to
   * the other owners.
   */
  readonly isLeaving?: (() => boolean) | undefined;
  /** Supplies hint timestamps, and reports whether the clock has been compared with a peer's. */
  readonly hlc: Pick<HlcService, 'versionMs' | 'isCompared'>;
  readonly fanouts: DeliveryParts['fanouts'];
  readonly reportCorrupt: (copy: CorruptTarget) => void;
  readonly isDiskFull?: HintStoreParts['isDiskFull'];
}

/**
 * Hinted handoff: stores writes that replicas missed and replays them when the replicas return.
 *
 * If it drops a hint, it marks the slot for repair. It runs only while hints exist, at lower
 * priority than client traffic, and stops between batches.
 */
export class HintService implements HintSink {
  readonly marks: DirtySlots;
  readonly #parts: HintServiceParts;
  readonly #hints: HintStore;
  readonly #delivery: HintDelivery;
  readonly #remote: RemoteHints;
  readonly #metrics: HintMetrics;
  readonly #events: HintEvents;
  readonly #replays = new Map<NodeId, TargetReplay>();
  readonly #paused = new Set<NodeId>();
  /** A group of its own, because hints stop as soon as the node begins to drain. */
  readonly #tasks: TaskGroup;
  #timer: Timer | undefined;
  #recovering = false;
  #started = false;

  constructor(parts: HintServiceParts) {
    const { store, clock, hlc, boot, isDiskFull, events, peers } = parts;
    const nowMs = (): number => hlc.versionMs();
    this.#parts = parts;
    this.#tasks = new TaskGroup(clock, parts.tasks);
    this.marks = new DirtySlots({ store, tasks: this.#tasks, nowMs });
    const bounds = (): HintBounds => boundsOf(this.#settings(), parts);
    this.#hints = new HintStore({ store, marks: this.marks, nowMs, boot, bounds, isDiskFull });
    this.#delivery = new HintDelivery(parts);
    this.#remote = new RemoteHints({
      ...parts,
      hints: this.#hints,
      delivery: this.#delivery,
      isHeld: (target) => this.#paused.has(target) || this.#replayOf(target).isDiscarding,
      onDelivered: (target, delivered) => this.#replayOf(target).remove(delivered),
    });
    this.#events = new HintEvents({ clock, events, nameOf: (target) => peers.nameOf(target) });
    this.#metrics = hintMetrics(parts.metrics, {
      count: () => this.#hints.tallies.count,
      bytes: () => this.#hints.tallies.bytes,
      oldestSeconds: () => this.#oldestMs() / 1000,
      marks: () => this.marks.count,
    });
  }

  /** Number of hints stored for all targets. */
  get count(): number {
    return this.#hints.tallies.count;
  }

  /** Bytes of the stored hints. */
  get bytes(): number {
    return this.#hints.tallies.bytes;
  }

  /** Number of hints whose targets could take them now. */
  get dueCount(): number {
    let due = 0;
    for (const [target, { count }] of this.#hints.tallies.all())
      if (this.#mayReplay(target)) due += count;
    return due;
  }

  /** Whether hints from earlier boots have been counted. Until then, reports may undercount. */
  get recovered(): boolean {
    return this.#hints.recovered;
  }

  /** Starts recovering and replaying hints. */
  start(): void {
    this.#started = true;
    this.#tick();
  }

  /** Stops after the current batches and leaves stored hints in place. Idempotent. */
  stop(): void {
    this.#tasks.abort();
  }

  keep({ targets, ...missed }: MissedWrite, done?: (kept: boolean) => void): void {
    assert(targets.length > 0, 'a missed write has a target');
    let left = targets.length;
    let kept = true;
    this.#hints.keep(targets, missed, (outcome, target) => {
      if (outcome === 'kept') this.#metrics.kept.inc();
      else if (outcome !== 'failed') this.#metrics.refused.inc();
      this.#events.countKept(target, outcome);
      kept &&= outcome === 'kept';
      left -= 1;
      if (left === 0) done?.(kept);
    });
    this.#schedule();
  }

  /** Pauses replay to one target, or to all current targets, until `resume` or a restart. */
  pause(target: NodeId | undefined): void {
    for (const one of this.#targetsOf(target)) this.#paused.add(one);
  }

  resume(target: NodeId | undefined): void {
    if (target === undefined) this.#paused.clear();
    else this.#paused.delete(target);
    this.replay(target);
  }

  /** Attempts a replay now instead of waiting for the next tick. */
  replay(target: NodeId | undefined): void {
    for (const one of this.#targetsOf(target)) {
      this.#replays.get(one)?.clearDelay();
      this.#remote.stopGathering(one);
    }
    this.#tick();
  }

  /**
   * Drops the hints for a target and marks their slots for repair. Returns the number dropped.
   * @throws KvError KV_NOT_READY just after startup, KV_OVERLOADED during a replay, or as `TargetReplay.purge`
   */
  async purge(target: NodeId): Promise<number> {
    // A hint removed during the recovery scan would stay in the tallies forever.
    if (!this.recovered)
      throw new KvError(
        'KV_NOT_READY',
        'this node is still loading its hints after startup; retry in a moment',
      );
    const replay = this.#replayOf(target);
    if (replay.busy || this.#remote.hasClaims(target))
      throw new KvError(
        'KV_OVERLOADED',
        'the hints are being replayed; pause them first, or retry',
      );
    const gone = await this.#tasks.track('hint purge', replay.purge());
    if (gone > 0) this.#events.reportPurged(target, gone);
    return gone;
  }

  /** Whether hints for a target are being delivered, or will be in a moment. */
  isDraining(target: NodeId): boolean {
    if (this.#hints.tallies.of(target) === undefined || this.#paused.has(target)) return false;
    const isStuck = this.#replays.get(target)?.isStuck === true;
    return !isStuck && this.#parts.liveness.stateOf(target) === 'up';
  }

  /** Reports the stored hints per target. */
  report(): readonly HintReport[] {
    return [...this.#hints.tallies.all()].map(([target, { count, bytes, oldestMs }]) => {
      const replay = this.#replays.get(target);
      return {
        target,
        count,
        bytes,
        oldestAgeMs: Math.max(0, this.#parts.hlc.versionMs() - oldestMs),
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
    if (this.#timer !== undefined || !this.#started) return;
    this.#timer = this.#tasks.after(LIMITS.hintTickMs, () => {
      this.#timer = undefined;
      this.#tick();
    });
  }

  #tick(): void {
    if (this.#tasks.isStopping() || !this.#started) return;
    if (!this.#hints.recovered) this.#recover();
    else
      for (const [target, tally] of this.#hints.tallies.all())
        this.#startDueWork(target, tally.oldestMs);
    this.#events.tick();
    if (!this.#hints.recovered || this.count > 0) this.#schedule();
  }

  #startDueWork(target: NodeId, oldestMs: number): void {
    const replay = this.#replayOf(target);
    if (!this.#mayReplay(target)) replay.forgetFailures();
    if (this.#remote.isGathering(target) || !replay.isDue()) return;
    const busy = [...this.#replays.values()].filter((one) => one.busy).length;
    if (busy >= LIMITS.hintReplays) return;
    if (this.#mayReplay(target)) this.#runInBackground(() => replay.replay());
    else if (this.#leftMs(oldestMs) === 0 && !this.#remote.hasClaims(target))
      this.#runInBackground(() => replay.expire());
  }

  /**
   * Returns the time until a hint expires. Nothing expires before the clock is compared with a
   * peer's, because it may be hours ahead.
   */
  #leftMs(storedMs: number, versionMs = storedMs, namespace?: number): number {
    const { hlc } = this.#parts;
    const settings = this.#settings();
    if (!hlc.isCompared()) return settings.hintWindowMs;
    // The hints of a backup may have any age, and its restore holds the purge watermarks below them.
    if (unfinishedByNode(this.#parts.metadata.current()?.metadata)) return settings.hintWindowMs;
    const nowMs = hlc.versionMs();
    const forgottenMs = nowMs - hintAgeAt(settings, nowMs);
    const isEarly = hasPurgedEarly(settings, nowMs);
    // Its key's tombstone may be purged, and a new owner has no watermark that would reject it.
    if (isEarly && versionMs <= forgottenMs && !this.#isRestoring(namespace, versionMs)) return 0;
    if (storedMs <= forgottenMs) return 0;
    return windowLeftMs(storedMs, nowMs, settings.hintWindowMs);
  }

  /** Whether this is the version of an unfinished restore, which no purge can have passed. */
  #isRestoring(id: number | undefined, versionMs: number): boolean {
    const namespaces = this.#parts.metadata.current()?.metadata.namespaces;
    const restore = unfinishedRestore(namespaces?.find((one) => one.id === id) ?? {});
    return restore !== undefined && versionOfRestore(restore).ms === versionMs;
  }

  /**
   * Replay needs a target that is up, or one that was removed, whose successors get the hints. A
   * leaving node also replays hints for a down target, to the other owners.
   */
  #mayReplay(target: NodeId): boolean {
    if (this.#paused.has(target) || this.#parts.metadata.current() === undefined) return false;
    if (!this.#delivery.isMember(target)) return true;
    const state = this.#parts.liveness.stateOf(target);
    return state === 'up' || (state === 'down' && this.#parts.isLeaving?.() === true);
  }

  #recover(): void {
    if (this.#recovering) return;
    this.#recovering = true;
    this.#runInBackground(async () => {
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
    const replay = new TargetReplay({
      ...this.#parts,
      target,
      stopping: this.#tasks.signal,
      hints: this.#hints,
      delivery: this.#delivery,
      remote: this.#remote,
      metrics: this.#metrics,
      leftMs: (storedMs, versionMs, namespace) => this.#leftMs(storedMs, versionMs, namespace),
      mayReplay: () => this.#mayReplay(target),
      onBegun: (delivered) => {
        this.#events.reportBegun(target, delivered + (this.#hints.tallies.of(target)?.count ?? 0));
      },
      onEnded: (delivered, left) => {
        this.#events.reportEnded(target, { delivered, left });
      },
    });
    this.#replays.set(target, replay);
    return replay;
  }

  /** Runs work in the background. A disk error aborts it, and a later tick retries. */
  #runInBackground(work: () => Promise<void>): void {
    void this.#tasks.track('hints', work()).catch((error: unknown) => {
      this.#parts.log.warn('could not read or write hints', { error: expected(error) });
    });
  }

  #targetsOf(target: NodeId | undefined): readonly NodeId[] {
    return target === undefined ? [...this.#hints.tallies.all().keys()] : [target];
  }

  #oldestMs(): number {
    const nowMs = this.#parts.hlc.versionMs();
    const ages = [...this.#hints.tallies.all().values()].map(({ oldestMs }) => nowMs - oldestMs);
    return Math.max(0, ...ages);
  }

  #settings(): ClusterSettings {
    return this.#parts.metadata.current()?.metadata.settings ?? DEFAULT_SETTINGS;
  }
}
