import { KvError } from '../../../core/errors.js';
import type { Namespace, NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { SlotRun } from '../../../core/repair/slot-map.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { NodeEnv } from '../../../env/env.js';
import type { Counter, Metrics } from '../../../env/metrics.js';
import { pause } from '../../../env/pause.js';
import { Semaphore } from '../../../stdx/semaphore.js';
import type { ClusterView, MetadataService } from '../../services.js';
import { takeEntries, type BackgroundStore } from '../background-store.js';
import { dataOfSlots } from '../data-range.js';
import { Pace, type PaceBounds } from '../pace.js';
import type { PurgeWatermarks } from '../purge-watermarks.js';
import { endWhenCutOff } from './cut-off.js';
import { findUnownedRanges } from './find-unowned-ranges.js';
import { removeData, type RemovalOrder, type RemovalParts } from './remove-data.js';

export interface UnownedRangeCleanerParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'>;
  readonly ownId: NodeId;
  readonly store: RangeClearParts['store'];
  readonly metadata: Pick<MetadataService, 'current' | 'subscribe'>;
  readonly forgetTimes: RangeClearParts['forgetTimes'];
  /** What it does by itself gives way to those who wait; a plan does not get to wait for them. */
  readonly clients?: PaceBounds['clients'];
}

/** Clearings that wait for the one that is under way. */
const WAITING = 16;

/** Ranges of a namespace that hold records of others. */
interface Leftovers {
  readonly namespace: Namespace;
  readonly runs: readonly SlotRun[];
}

/**
 * Removes what this node holds of ranges that are not its own: by itself, some time after the owners have changed, and whenever it is asked
 * to. It does one thing at a time; what it does by itself gives way to what it is asked to do, and to a plan.
 *
 * **Only what the plan that moved a range has left behind is found:** it looks at the cluster while there is no plan, and a plan is done when
 * the new owners have the data, or was cancelled and the old ones have kept it.
 *
 * **It never removes what was written here for a new owner.** Every removal asks for the owners when the writer decides it, and is refused
 * when this node is one of those that are written to. Whatever is written, moved or repaired for a new owner is handed to the writer only after
 * this node has applied the epoch that makes it one, and epochs are never taken back, nor lost in a crash. The writer decides one
 * change of a key after the other. So a removal that is decided after such a write sees the node as an owner, and is refused; one that is
 * decided before it leaves the key empty, and the write is made: also when it is the very copy that was removed, which no look at the copy
 * could tell from a leftover.
 */
export class UnownedRangeCleaner {
  readonly #parts: UnownedRangeCleanerParts;
  /** How it does what it is asked to, and what it does by itself. */
  readonly #asked: RangeClearParts;
  readonly #unasked: RangeClearParts;
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: WAITING });
  readonly #stopping = new AbortController();
  /** Ends the rest between two looks. */
  #rest = new AbortController();
  /** Ends the look that is under way. */
  #look = new AbortController();
  #placementEpoch: number | undefined;
  /** Ranges known to hold records of others. */
  #left = 0;
  #running: Promise<void> | undefined;
  #idle: Promise<void> | undefined;

  constructor(parts: UnownedRangeCleanerParts) {
    const { store, forgetTimes } = parts;
    const { clock, metrics } = parts.env;
    this.#parts = parts;
    const { removed } = leftoverMetrics(metrics, () => this.#left);
    const bounds = {
      restsPerWork: STORE_LIMITS.sweepRestsPerWork,
      bytesPerSecond: STORE_LIMITS.sweepBytesPerSecond,
    };
    const onRemoved = (records: number): void => {
      removed.inc(records);
    };
    this.#asked = { store, clock, pace: new Pace(clock, bounds), onRemoved, forgetTimes };
    this.#unasked = {
      ...this.#asked,
      pace: new Pace(clock, { ...bounds, clients: parts.clients }),
    };
  }

  /** Looks from now on, until it is stopped. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when nothing of it is under way any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#rest.abort();
    this.#look.abort();
    await this.#running;
    // Whoever has the turn is cut off; it is not given back.
    this.#idle ??= this.#turn.acquire();
    await this.#idle;
  }

  /**
   * Makes slots as if this node had never held anything of them, durably; gives how many records went.
   * @throws KvError KV_EPOCH_CHANGED when this node owns one of them, KV_NOT_READY when the signal or the end of the node comes first,
   * KV_STORE_FAILED, KV_OVERLOADED
   */
  async clear(namespace: number, runs: readonly SlotRun[], signal: AbortSignal): Promise<number> {
    this.#look.abort();
    const either = AbortSignal.any([signal, this.#stopping.signal]);
    return await this.#inTurn(either, () =>
      clearRanges(this.#asked, this.#orderOf(namespace, runs), either),
    );
  }

  /** Whether this node holds anything of some slots: a look at the disk per run. @throws KvError KV_STORE_FAILED */
  async holdsAnything(namespace: number, runs: readonly SlotRun[]): Promise<boolean> {
    return await holdsAnything(this.#parts.store, namespace, runs);
  }

  async #run(): Promise<void> {
    const { env, metadata } = this.#parts;
    this.#placementEpoch = metadata.current()?.metadata.placementEpoch;
    const unsubscribe = metadata.subscribe((view) => {
      this.#notice(view);
    });
    let restMs: number = STORE_LIMITS.leftoverAfterMs;
    while (!this.#stopping.signal.aborted) {
      this.#rest = new AbortController();
      const { signal } = this.#rest;
      await pause(env.clock, restMs, signal);
      restMs = signal.aborted ? STORE_LIMITS.leftoverAfterMs : await this.#lookAround();
    }
    unsubscribe();
  }

  /** Other owners: it looks again, a while later, and what it has found is of no use. A plan: it waits for the end of it. */
  #notice({ metadata: { placementEpoch, plan } }: ClusterView): void {
    const isMoved = placementEpoch !== this.#placementEpoch;
    this.#placementEpoch = placementEpoch;
    if (isMoved) this.#rest.abort();
    if (isMoved || plan !== undefined) this.#look.abort();
  }

  /** Gives how long to rest. */
  async #lookAround(): Promise<number> {
    this.#look = new AbortController();
    const { signal } = this.#look;
    try {
      await this.#inTurn(signal, () => this.#clearLeftovers(signal));
      return STORE_LIMITS.leftoverEveryMs;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (signal.aborted) return STORE_LIMITS.leftoverAfterMs;
      const message = 'records of ranges of other nodes could not be removed; it is tried again';
      this.#parts.env.log.warn(message, { error });
      return STORE_LIMITS.leftoverAgainMs;
    }
  }

  async #clearLeftovers(signal: AbortSignal): Promise<void> {
    const view = this.#settledView();
    if (view === undefined) return;
    const found = await this.#find(view, signal);
    endWhenCutOff(signal);
    this.#left = found.reduce((sum, { runs }) => sum + runs.length, 0);
    for (const { namespace, runs } of found) {
      const about = { namespace: namespace.name, ranges: runs.length };
      this.#parts.env.log.info('records of ranges of other nodes are removed', about);
      await clearRanges(this.#unasked, this.#orderOf(namespace.id, runs), signal);
      this.#left -= runs.length;
    }
  }

  async #find(view: ClusterView, signal: AbortSignal): Promise<readonly Leftovers[]> {
    const { ownId, store } = this.#parts;
    const search = { store, ownId, view, pace: this.#unasked.pace };
    const found: Leftovers[] = [];
    for (const namespace of view.metadata.namespaces) {
      const runs = await findUnownedRanges(search, namespace, signal);
      if (runs.length > 0) found.push({ namespace, runs });
    }
    return found;
  }

  /** The cluster, if all data is where it belongs and this node is one of those that keep it: what a removed one has may be the last copy. */
  #settledView(): ClusterView | undefined {
    const view = this.#parts.metadata.current();
    if (view === undefined) return undefined;
    const { members, opened, plan } = view.metadata;
    const own = members.find(({ nodeId }) => nodeId === this.#parts.ownId);
    const isKeeping = own !== undefined && own.tokens.length > 0;
    return opened && plan === undefined && isKeeping ? view : undefined;
  }

  #orderOf(namespace: number, runs: readonly SlotRun[]): RemovalOrder {
    return { namespace, runs, refuses: (token) => this.#refusal(namespace, token) };
  }

  /** Why a record of that token must stay; see above. */
  #refusal(id: number, token: number): KvError | undefined {
    const { metadata, ownId } = this.#parts;
    const view = metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    const owners = namespace && view?.ownersOf(namespace, token).write;
    if (view !== undefined && owners?.includes(ownId) !== true) return undefined;
    return new KvError('KV_EPOCH_CHANGED', 'this node owns the range by now: nothing is removed');
  }

  /** @throws KvError KV_NOT_READY when the signal comes first, or too many wait */
  async #inTurn<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    try {
      await this.#turn.acquire(signal);
    } catch (cause) {
      throw new KvError('KV_NOT_READY', 'another clearing of ranges is under way', { cause });
    }
    try {
      return await work();
    } finally {
      this.#turn.release();
    }
  }
}

/** Registers the metrics of what is removed because it is not this node's. */
function leftoverMetrics(metrics: Metrics, left: () => number): { readonly removed: Counter } {
  metrics.gaugeFrom(
    {
      name: 'kv_store_leftover_ranges',
      help: 'Ranges of the ring that the node does not own and was last seen to hold records of.',
    },
    left,
  );
  return {
    removed: metrics.counter({
      name: 'kv_store_leftover_records_total',
      help: 'Records removed because the node does not own their range: it did once, or is about to.',
    }),
  };
}

interface RangeClearParts extends RemovalParts {
  readonly store: BackgroundStore & { readonly floors: Pick<PurgeWatermarks, 'within' | 'forget'> };
  /** Forgets durably when slots were repaired. */
  readonly forgetTimes: (namespace: number, runs: readonly SlotRun[]) => Promise<void>;
}

/**
 * Makes slots as if this store had never held anything of them, durably, and says how many records went. The floors go first: a slot that has
 * lost records below its floor would take them for old news when they are brought back, and a crash must not leave one.
 * @throws KvError KV_NOT_READY when the signal comes first, what the order refuses with, KV_STORE_FAILED, KV_OVERLOADED
 */
export async function clearRanges(
  parts: RangeClearParts,
  order: RemovalOrder,
  signal: AbortSignal,
): Promise<number> {
  const { namespace, runs } = order;
  endWhenCutOff(signal);
  await parts.store.floors.forget(namespace, runs);
  endWhenCutOff(signal);
  await parts.forgetTimes(namespace, runs);
  return await removeData(parts, order, signal);
}

/** Whether the store holds a record of some slots, or takes a part of what is older for known: a look at the disk per run. @throws KvError KV_STORE_FAILED */
export async function holdsAnything(
  store: Pick<RangeClearParts['store'], 'scan' | 'floors'>,
  namespace: number,
  runs: readonly SlotRun[],
): Promise<boolean> {
  for (const run of runs) {
    if (store.floors.within(namespace, run).some(({ value }) => value > 0)) return true;
    const entries = await takeEntries(store, { ...dataOfSlots(namespace, run), limit: 1 });
    if (entries.length > 0) return true;
  }
  return false;
}
