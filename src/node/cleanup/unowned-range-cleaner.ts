import { expected, KvError } from '../../core/errors.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { PACE } from '../../core/pace-limits.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { pause } from '../../env/pause.js';
import { Pacer } from '../../pacing/pacer.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import {
  endWhenCutOff,
  Removal,
  type PurgeWatermarks,
  type RemovalEvents,
  type RemovalParts,
  type RemovalPhase,
  type RemovalRequest,
  type RemovalStore,
  type ShardSiblings,
  type Store,
} from '../../store/api/access.js';
import type { ContextParts, MetadataService } from '../services.js';
import type { CleanupProgress } from './cleanup-progress.js';
import { findUnownedRanges, type Leftovers } from './find-unowned-ranges.js';

export interface UnownedRangeCleanerParts extends ContextParts<'ownId' | 'tasks'> {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics'>;
  readonly store: RangeClearParts['store'] & Pick<Store, 'counts'>;
  readonly metadata: Pick<MetadataService, 'current' | 'subscribe'>;
  readonly forgetTimes: RangeClearParts['forgetTimes'];
  readonly progress: CleanupProgress;
}

/** Maximum cleanups queued behind the running one. */
const WAITING = 16;

/**
 * Removes this node's data in ranges that it does not own. Cleanup runs automatically some time
 * after ownership changes, and on request. One cleanup runs at a time, and a request or a plan
 * interrupts an automatic one.
 *
 * **It finds only data that a finished plan left behind.** It removes only what it has found while there was no plan.
 *
 * A plan either completes, and the new owners have the data, or is cancelled, and the old owners
 * still have it.
 *
 * **It never removes data written to this node as a new owner.** The writer checks ownership when
 * it decides each removal, and rejects the removal if this node is a write owner. Data written,
 * streamed or repaired for a new owner reaches the writer only after this node has applied the
 * epoch that makes it an owner, and epochs are never reverted or lost in a crash. The writer
 * decides the changes to a key in order. A removal decided after such a write therefore sees this
 * node as an owner and is rejected. A removal decided before it empties the key, and the write then
 * succeeds. This holds even when the write restores the identical record, which no comparison of
 * records could distinguish from unowned data.
 */
export class UnownedRangeCleaner {
  readonly #parts: UnownedRangeCleanerParts;
  /** Dependencies for requested cleanups and for automatic ones. They differ only in throttling. */
  readonly #requested: RangeClearParts;
  readonly #automatic: RangeClearParts;
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: WAITING });
  /** Interrupts the pause between automatic cleanups. */
  #rest = new AbortController();
  /** Interrupts the automatic cleanup in progress. */
  #automaticAbort = new AbortController();
  #placementEpoch: number | undefined;
  /** Number of unowned ranges known to hold records. */
  #left = 0;

  constructor(parts: UnownedRangeCleanerParts) {
    const { store, forgetTimes, progress } = parts;
    const { clock, metrics } = parts.env;
    this.#parts = parts;
    const { removed } = leftoverMetrics(metrics, () => this.#left);
    const pace = new UpkeepPacer(parts.env, PACE.cleanup);
    const onRemoved: RemovalParts['onRemoved'] = (records, namespace) => {
      removed.inc(records);
      progress.removed('unowned', namespace, records);
      pace.advance(records);
    };
    const shared = { store, clock, onRemoved, forgetTimes };
    // A plan waits for the cleanup that it requests, so that one gets more time.
    this.#requested = { pace: new Pacer(parts.env, { urgency: 0.5, ...PACE.cleanup }), ...shared };
    this.#automatic = { pace, ...shared };
    parts.tasks.onStop(() => {
      this.#rest.abort();
      this.#automaticAbort.abort();
    });
  }

  /** Starts automatic cleanup. */
  start(): void {
    this.#parts.tasks.spawn('unowned ranges', () => this.#run());
  }

  /**
   * Durably erases all local data and state of the slots, and returns the number of records
   * removed.
   * @throws KvError KV_EPOCH_CHANGED when this node owns one of the slots, KV_NOT_READY when the
   * signal is aborted or the node stops, KV_STORE_FAILED, KV_OVERLOADED
   */
  async clear(namespace: number, runs: readonly SlotRun[], signal: AbortSignal): Promise<number> {
    this.#automaticAbort.abort();
    const { tasks } = this.#parts;
    const either = AbortSignal.any([signal, tasks.signal]);
    const work = async (): Promise<number> => {
      const removal = await prepareRemoval(
        this.#requested,
        [this.#requestOf(namespace, runs)],
        either,
      );
      return await removal.runWithoutCollecting(either);
    };
    return await tasks.track('requested cleanup', this.#runInTurn(either, work));
  }

  async #run(): Promise<void> {
    const { env, metadata, tasks } = this.#parts;
    this.#placementEpoch = metadata.current()?.metadata.placementEpoch;
    const unsubscribe = metadata.subscribe((view) => {
      this.#followView(view);
    });
    let restMs: number = STORE_LIMITS.leftoverAfterMs;
    while (!tasks.isStopping()) {
      this.#rest = new AbortController();
      const { signal } = this.#rest;
      const isChanged = restMs === STORE_LIMITS.leftoverAfterMs;
      await Promise.all([pause(env.clock, restMs, signal), isChanged && this.#survey(signal)]);
      restMs = signal.aborted ? STORE_LIMITS.leftoverAfterMs : await this.#runAutomatic();
    }
    unsubscribe();
  }

  /**
   * Reacts to a new view. An ownership change invalidates the current search and schedules another;
   * a plan suspends cleanup until it ends.
   */
  #followView({ metadata: { placementEpoch, plan } }: ClusterView): void {
    const isMoved = placementEpoch !== this.#placementEpoch;
    this.#placementEpoch = placementEpoch;
    if (isMoved) this.#rest.abort();
    if (isMoved || plan !== undefined) this.#automaticAbort.abort();
  }

  /** Finds the leftovers ahead of their removal, also during a plan, so that the key counts leave them out. */
  async #survey(signal: AbortSignal): Promise<void> {
    try {
      const view = this.#keepingView();
      if (view !== undefined) await this.#findLeftovers(view, signal);
    } catch (error) {
      const cause = expected(error);
      if (!signal.aborted)
        this.#parts.env.log.warn('could not look for unowned ranges', { error: cause });
    }
  }

  /** Runs one automatic cleanup and returns the delay until the next, in ms. */
  async #runAutomatic(): Promise<number> {
    this.#automaticAbort = new AbortController();
    const { signal } = this.#automaticAbort;
    try {
      await this.#runInTurn(signal, () => this.#clearLeftovers(signal));
      return STORE_LIMITS.leftoverEveryMs;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (signal.aborted) return STORE_LIMITS.leftoverAfterMs;
      const message = 'could not remove the records of unowned ranges; will retry';
      this.#parts.env.log.warn(message, { error });
      return STORE_LIMITS.leftoverAgainMs;
    }
  }

  async #clearLeftovers(signal: AbortSignal): Promise<void> {
    const { env, progress } = this.#parts;
    const view = this.#keepingView();
    if (view === undefined || view.metadata.plan !== undefined) return;
    const found = await this.#findLeftovers(view, signal);
    const about = { namespaces: found.length, ranges: this.#left };
    if (found.length > 0) env.log.info('removing the records of unowned ranges', about);
    const onCleared = ({ namespace, runs }: RemovalRequest): void => {
      this.#left -= runs.length;
      progress.clearedUnowned(namespace);
    };
    const requests = found.map(({ namespace, runs }) => this.#requestOf(namespace, runs));
    const onPhase = (phase: RemovalPhase): void => progress.entered('unowned', phase);
    const removal = await prepareRemoval(
      { onCleared, onPhase, ...this.#automatic },
      requests,
      signal,
    );
    await removal.run(signal);
  }

  /** @throws KvError KV_NOT_READY when the signal is aborted */
  async #findLeftovers(view: ClusterView, signal: AbortSignal): Promise<readonly Leftovers[]> {
    const { ownId, store, progress } = this.#parts;
    const search = { store, ownId, view, pace: this.#automatic.pace };
    const found: Leftovers[] = [];
    for (const namespace of view.metadata.namespaces) {
      const leftovers = await findUnownedRanges(search, namespace, signal);
      if (leftovers.runs.length > 0) found.push(leftovers);
    }
    endWhenCutOff(signal);
    this.#left = found.reduce((sum, { runs }) => sum + runs.length, 0);
    progress.foundUnowned(found);
    return found;
  }

  /**
   * Returns the view if the cluster is open and this node has tokens. A removed
   * node may hold the last copy of a record.
   */
  #keepingView(): ClusterView | undefined {
    const view = this.#parts.metadata.current();
    if (view === undefined) return undefined;
    const { members, opened } = view.metadata;
    const own = members.find(({ nodeId }) => nodeId === this.#parts.ownId);
    const isKeeping = own !== undefined && own.tokens.length > 0;
    return opened && isKeeping ? view : undefined;
  }

  #requestOf(namespace: number, runs: readonly SlotRun[]): RemovalRequest {
    const namespaces = this.#parts.metadata.current()?.metadata.namespaces ?? [];
    const isSerial = namespaces.some(({ id, mode }) => id === namespace && mode === 'serial');
    return { namespace, runs, isSerial, refuses: (token) => this.#refuseIfOwned(namespace, token) };
  }

  /**
   * Returns an error if records at this token must stay. The class comment has the safety argument.
   */
  #refuseIfOwned(id: number, token: number): KvError | undefined {
    const { metadata, ownId } = this.#parts;
    const view = metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    const owners = namespace && view?.ownersOf(namespace, token).write;
    if (view !== undefined && owners?.includes(ownId) !== true) return undefined;
    return new KvError(
      'KV_EPOCH_CHANGED',
      'this node now owns the range; its records are not removed',
    );
  }

  /** @throws KvError KV_NOT_READY when the signal is aborted or the queue is full */
  async #runInTurn<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    try {
      await this.#turn.acquire(signal);
    } catch (cause) {
      throw new KvError('KV_NOT_READY', 'another range cleanup is in progress', { cause });
    }
    try {
      return await work();
    } finally {
      this.#turn.release();
    }
  }
}

/** Registers the metrics of unowned range cleanup. */
function leftoverMetrics(metrics: Metrics, left: () => number): { readonly removed: Counter } {
  metrics.gaugeFrom(
    {
      name: 'kv_store_leftover_ranges',
      help: 'Token ranges that the node does not own but that held records at the last check.',
    },
    left,
  );
  return {
    removed: metrics.counter({
      name: 'kv_store_leftover_records_total',
      help: 'Records removed from unowned ranges, which the node used to own or is about to receive.',
    }),
  };
}

interface RangeClearParts extends RemovalParts, RemovalEvents {
  readonly store: RemovalStore & {
    readonly watermarks: Pick<PurgeWatermarks, 'within' | 'forget'>;
    readonly siblings?: Pick<ShardSiblings, 'forget'> | undefined;
  };
  /** Durably clears the repair times of the slots. */
  readonly forgetTimes: (namespace: number, runs: readonly SlotRun[]) => Promise<void>;
}

/**
 * Erases what the node knows of the slots, and returns the removal of their records. Purge watermarks
 * go first. Otherwise a crash could leave a slot that lacks records below its watermark and ignores
 * them as obsolete when they are sent again.
 * @throws KvError KV_NOT_READY when the signal is aborted, KV_STORE_FAILED, KV_OVERLOADED
 */
export async function prepareRemoval(
  parts: RangeClearParts,
  requests: readonly RemovalRequest[],
  signal: AbortSignal,
): Promise<Removal> {
  for (const { namespace, runs } of requests) {
    endWhenCutOff(signal);
    await parts.store.watermarks.forget(namespace, runs);
    endWhenCutOff(signal);
    await parts.forgetTimes(namespace, runs);
    parts.store.siblings?.forget(runs);
  }
  return new Removal(parts, 'unowned', requests);
}
