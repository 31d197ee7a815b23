import { expected } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { PACE } from '../../core/pace-limits.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { TaskGroup } from '../../env/task-group.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import {
  dataBound,
  Removal,
  takeHeads,
  type BackgroundStore,
  type RemovalParts,
  type RemovalPhase,
  type RemovalStore,
} from '../../store/api/access.js';
import type { MetadataService } from '../services.js';
import type { CleanupProgress } from './cleanup-progress.js';

export interface DroppedCleanerParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics'>;
  readonly tasks: TaskGroup;
  readonly store: RemovalStore;
  readonly metadata: Pick<MetadataService, 'current' | 'subscribe'>;
  readonly progress: CleanupProgress;
}

/**
 * Removes the records of dropped namespaces. It starts when the node applies a drop, and looks again
 * periodically for records that arrived later. No write adds to this work, so it slows no writer.
 *
 * A namespace counts as dropped when its id is an epoch that this node has applied and no current
 * namespace has that id. A higher id belongs to a namespace that this node has not learned of yet.
 */
export class DroppedCleaner {
  readonly #parts: DroppedCleanerParts;
  readonly #pace: UpkeepPacer;
  readonly #removal: RemovalParts;
  /** By namespace. */
  readonly #queue = new Map<number, Removal>();
  /** The namespaces of the last view. */
  #known: readonly Namespace[] = [];
  /** Interrupts the pause between searches. */
  #rest = new AbortController();

  constructor(parts: DroppedCleanerParts) {
    const { env, store, progress, tasks } = parts;
    this.#parts = parts;
    this.#pace = new UpkeepPacer(env, PACE.cleanup);
    const removed = env.metrics.counter({
      name: 'kv_store_dropped_records_total',
      help: 'Records removed because their namespace was dropped.',
    });
    const onRemoved: RemovalParts['onRemoved'] = (records, namespace) => {
      removed.inc(records);
      progress.removed(namespace, namespace, records);
      this.#pace.advance(records);
    };
    this.#removal = { store, clock: env.clock, pace: this.#pace, onRemoved };
    tasks.onStop(() => this.#rest.abort());
  }

  start(): void {
    this.#parts.tasks.spawn('dropped namespaces', () => this.#run());
  }

  async #run(): Promise<void> {
    const { env, metadata, tasks } = this.#parts;
    this.#known = metadata.current()?.metadata.namespaces ?? [];
    const unsubscribe = metadata.subscribe((view) => this.#followView(view));
    while (!tasks.isStopping()) {
      this.#rest = new AbortController();
      let restMs: number = STORE_LIMITS.droppedEveryMs;
      try {
        restMs = Math.max(restMs, (await this.#search()) * STORE_LIMITS.droppedIdleRatio);
        await this.#removeQueued();
      } catch (error) {
        const message = 'could not remove the records of a dropped namespace; will retry';
        const cause = expected(error);
        if (!tasks.isStopping()) env.log.warn(message, { error: cause });
        restMs = STORE_LIMITS.droppedEveryMs;
      }
      await pause(env.clock, env.clock.sharedDelayMs?.(restMs) ?? restMs, this.#rest.signal);
    }
    unsubscribe();
  }

  #followView({ metadata: { namespaces } }: ClusterView): void {
    if (namespaces === this.#known) return;
    const kept = new Set(namespaces.map(({ id }) => id));
    const dropped = this.#known.filter(({ id }) => !kept.has(id));
    this.#known = namespaces;
    for (const { id, name } of dropped) this.#enqueue(id, name);
    if (dropped.length > 0) this.#rest.abort();
  }

  /** Queues the dropped namespaces that have records or garbage. Returns how long that took, in ms. */
  async #search(): Promise<number> {
    const { store, env } = this.#parts;
    const startMs = env.clock.monotonicMs();
    // Scan before reading the metadata, so that a namespace created in between is not mistaken for
    // a dropped one.
    const found = await namespacesOnDisk(store);
    const interrupted = store.engine
      .logUpkeep()
      .removals()
      .groups()
      .flatMap(({ group, isCollecting }) => (group === 'unowned' || isCollecting ? [] : group));
    for (const namespace of [...found, ...interrupted])
      if (this.#isDropped(namespace)) this.#enqueue(namespace, undefined);
    return env.clock.monotonicMs() - startMs;
  }

  #isDropped(id: number): boolean {
    const metadata = this.#parts.metadata.current()?.metadata;
    if (metadata === undefined || id > metadata.epoch) return false;
    return metadata.namespaces.every((namespace) => namespace.id !== id);
  }

  #enqueue(namespace: number, name: string | undefined): void {
    if (this.#queue.has(namespace)) return;
    const { progress } = this.#parts;
    const onPhase = (phase: RemovalPhase): void => progress.entered(namespace, phase);
    // The mode of a namespace goes with it, so any may have Paxos state.
    const request = { namespace, runs: [{ from: 0, to: SLOT_COUNT }], isSerial: true };
    const removal = new Removal({ onPhase, ...this.#removal }, namespace, [request]);
    removal.announce();
    this.#queue.set(namespace, removal);
    progress.foundDropped(namespace, name);
  }

  async #removeQueued(): Promise<void> {
    const { env, tasks } = this.#parts;
    for (const [namespace, removal] of this.#queue) {
      env.log.info('removing the records of a dropped namespace', { namespace });
      await removal.run(tasks.signal);
      this.#queue.delete(namespace);
    }
    this.#pace.caughtUp();
  }
}

/**
 * Lists the namespaces that have stored records, in ascending order, with one disk lookup each.
 * @throws KvError when the store fails
 */
async function namespacesOnDisk(
  store: Pick<BackgroundStore, 'scanHeads'>,
): Promise<readonly number[]> {
  const found: number[] = [];
  let gte: Uint8Array = DATA_KEYS.gte;
  for (;;) {
    const [entry] = await takeHeads(store, { ...DATA_KEYS, gte, limit: 1 });
    if (entry === undefined) return found;
    const { namespace } = decodeDataKey(entry.key);
    found.push(namespace);
    gte = dataBound(namespace + 1, 0);
  }
}
