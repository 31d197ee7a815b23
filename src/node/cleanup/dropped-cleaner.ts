import { KvError } from '../../core/errors.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { PACE } from '../../core/pace-limits.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter } from '../../env/metrics.js';
import type { TaskGroup } from '../../env/task-group.js';
import { UpkeepPacer } from '../../env/upkeep-pacer.js';
import { dataBound, removeData, takeHeads, type BackgroundStore } from '../../store/api/access.js';

const WHOLE_RING = { from: 0, to: SLOT_COUNT };

export interface DroppedCleanerParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics'>;
  readonly tasks: TaskGroup;
  readonly store: BackgroundStore;
  /** Counts the records that clients have added. */
  readonly added?: () => number;
  /** This node's current view of the cluster. */
  readonly view: () => ClusterView | undefined;
}

/**
 * Removes the records of dropped namespaces. It is throttled by time and bytes, and runs
 * periodically to catch records that arrive after the drop.
 *
 * A namespace counts as dropped when its id is an epoch that this node has applied and no current
 * namespace has that id. A higher id belongs to a namespace that this node has not learned of yet.
 */
export class DroppedCleaner {
  readonly #parts: DroppedCleanerParts;
  readonly #pace: UpkeepPacer;
  readonly #removed: Counter;
  /** The last search found work too. Only then do writes seem to feed this backlog. */
  #isRepeated = false;

  constructor(parts: DroppedCleanerParts) {
    this.#parts = parts;
    const added = (): number => (this.#isRepeated ? (parts.added?.() ?? 0) : 0);
    this.#pace = new UpkeepPacer(parts.env, { added, ...PACE.cleanup });
    this.#removed = parts.env.metrics.counter({
      name: 'kv_store_dropped_records_total',
      help: 'Records removed because their namespace was dropped.',
    });
  }

  start(): void {
    const { droppedEveryMs, droppedIdleRatio } = STORE_LIMITS;
    const { env, tasks } = this.#parts;
    tasks.repeat('dropped namespaces', {
      turn: () => this.#search(),
      restMs: (searchMs) =>
        Math.max(droppedEveryMs, searchMs instanceof KvError ? 0 : searchMs * droppedIdleRatio),
      onError: (error) =>
        env.log.warn('could not remove the records of a dropped namespace; will retry', { error }),
    });
  }

  /** The records by which the removal has fallen behind the writes, and how urgent that is. */
  backlog(): { readonly size: number; readonly urgency: number } {
    return { size: this.#pace.owed, urgency: this.#pace.urgency };
  }

  /** Returns how long the search took, in ms. */
  async #search(): Promise<number> {
    const { store, env } = this.#parts;
    const startMs = env.clock.monotonicMs();
    // Scan before reading the metadata, so that a namespace created in between is not mistaken for
    // a dropped one.
    const found = await namespacesOnDisk(store);
    const searchMs = env.clock.monotonicMs() - startMs;
    const dropped = found.filter((namespace) => this.#isDropped(namespace));
    for (const namespace of dropped) await this.#remove(namespace);
    this.#pace.caughtUp();
    this.#isRepeated = dropped.length > 0;
    return searchMs;
  }

  #isDropped(id: number): boolean {
    const metadata = this.#parts.view()?.metadata;
    if (metadata === undefined || id > metadata.epoch) return false;
    return metadata.namespaces.every((namespace) => namespace.id !== id);
  }

  async #remove(namespace: number): Promise<void> {
    const { store, env } = this.#parts;
    const onRemoved = (records: number): void => {
      this.#removed.inc(records);
      this.#pace.advance(records);
    };
    const parts = { store, clock: env.clock, pace: this.#pace, onRemoved };
    env.log.info('removing the records of a dropped namespace', { namespace });
    await removeData(parts, { namespace, runs: [WHOLE_RING] }, this.#parts.tasks.signal);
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
