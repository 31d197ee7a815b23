import { SlotMap, type SlotRun } from '../../core/repair/slot-map.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { BatchOperation } from '../../env/storage.js';
import {
  checkServed,
  writeSystemKeys,
  writeWithRetry,
  type BackgroundStore,
} from '../../store/api/access.js';
import {
  namespaceOfKey,
  REPAIR_TIMES,
  repairTimesKey,
  sealRuns,
  unsealRuns,
} from '../../store/api/format.js';
import type { ContextParts } from '../services.js';

export interface RepairTimesParts extends ContextParts<'clock' | 'log'> {
  readonly store: Pick<BackgroundStore, 'scan' | 'writeSystem'>;
}

const MISDATED_MS = 60_000;

/** Whether a repair time was noted before the clock was set back, so that its age is unknown. */
export function isMisdated(atMs: number, nowMs: number): boolean {
  return atMs > nowMs + MISDATED_MS;
}

/**
 * Persists when each of this node's slots was last in sync on all owners, so that the repair order
 * survives restarts.
 *
 * Times are milliseconds on the local clock. Each is the start of the last full repair or, for a
 * slot never repaired, when the node first saw it.
 */
export class RepairTimes {
  readonly #parts: RepairTimesParts;
  readonly #times = new Map<number, SlotMap>();
  /** What `oldest` has found since a namespace last changed. Every report asks it about every group. */
  readonly #oldest = new Map<number, WeakMap<readonly SlotRun[], number>>();
  #recovered: Promise<void> | undefined;

  constructor(parts: RepairTimesParts) {
    this.#parts = parts;
  }

  /** Loads the persisted times once, or again after a failure. Corrupt entries count as unknown. */
  async recover(): Promise<void> {
    this.#recovered ??= this.#read();
    try {
      await this.#recovered;
    } catch (error) {
      this.#recovered = undefined;
      throw error;
    }
  }

  /** Returns the oldest repair time among the slots; 0 if any is unknown. */
  oldest(namespace: number, runs: readonly SlotRun[]): number {
    const map = this.#times.get(namespace);
    if (map === undefined) return 0;
    const known = this.#oldest.getOrInsertComputed(namespace, () => new WeakMap());
    return known.getOrInsertComputed(runs, () =>
      runs.reduce((min, run) => Math.min(min, map.lowest(run)), Infinity),
    );
  }

  /**
   * Records that all owners were in sync at `atMs`. Resolves when durable.
   * @throws KvError KV_OVERLOADED, KV_STORE_FAILED
   */
  async note(namespace: number, runs: readonly SlotRun[], atMs: number): Promise<void> {
    await this.recover();
    const map = this.#mapOf(namespace);
    const nowMs = this.#parts.clock.wallMs();
    const older = runs
      .flatMap((run) => map.within(run))
      .filter(({ value }) => value < atMs || isMisdated(value, nowMs));
    this.#set(namespace, older, atMs);
    await this.#write(namespace);
  }

  /**
   * Sets `atMs` for slots that have no time yet. Writes nothing if there are none.
   * @throws as `note`
   */
  async begin(namespace: number, runs: readonly SlotRun[], atMs: number): Promise<void> {
    await this.recover();
    const map = this.#mapOf(namespace);
    const unknown = runs.flatMap((run) => map.within(run).filter(({ value }) => value === 0));
    if (unknown.length === 0) return;
    this.#set(namespace, unknown, atMs);
    await this.#write(namespace);
  }

  /**
   * Clears the times of slots whose data is being removed. Resolves when durable.
   * @throws as `note`
   */
  async forget(namespace: number, runs: readonly SlotRun[]): Promise<void> {
    await this.recover();
    if (!this.#times.has(namespace)) return;
    this.#set(namespace, runs, 0);
    const { store, clock } = this.#parts;
    await writeWithRetry(store, () => [this.#operation(namespace)], clock);
  }

  async #read(): Promise<void> {
    for await (const { key, value } of this.#parts.store.scan(REPAIR_TIMES)) {
      const namespace = namespaceOfKey(key);
      const runs = unsealRuns(key, value);
      this.#oldest.delete(namespace);
      if (runs === undefined)
        this.#parts.log.warn('resetting the corrupt repair times of a namespace', {
          namespace,
        });
      else this.#times.set(namespace, new SlotMap(runs));
    }
  }

  #set(namespace: number, runs: readonly SlotRun[], atMs: number): void {
    const map = this.#mapOf(namespace);
    for (const run of runs) map.set(run, Math.max(0, atMs));
    this.#oldest.delete(namespace);
  }

  #mapOf(namespace: number): SlotMap {
    return this.#times.getOrInsertComputed(namespace, () => new SlotMap());
  }

  async #write(namespace: number): Promise<void> {
    const { store, clock } = this.#parts;
    const operations = [this.#operation(namespace)];
    const deadlineMs = clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
    checkServed(await writeSystemKeys(store, { operations, priority: 'background', deadlineMs }));
  }

  #operation(namespace: number): BatchOperation {
    const key = repairTimesKey(namespace);
    return { type: 'put', key, value: sealRuns(key, this.#mapOf(namespace).runs()) };
  }
}
