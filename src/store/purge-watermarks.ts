import { SlotMap, type SlotRun, type ValuedRun } from '../core/repair/slot-map.js';
import { slotOf } from '../core/ring/token.js';
import { namespaceOfData, tokenOfData } from '../core/version/data-key.js';
import type { BatchOperation, Storage } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { sealRuns, unsealRuns } from './sealed-runs.js';
import { WATERMARKS, watermarkKey, namespaceOfKey } from './system-keys.js';

/**
 * Writes the result of `operationsNow`, which it may call more than once, and resolves when that is
 * durable.
 * @throws KvError KV_STORE_FAILED, KV_OVERLOADED, KV_NOT_READY
 */
type WriteWatermarks = (operationsNow: () => readonly BatchOperation[]) => Promise<void>;

/**
 * Tracks the timestamp (in ms) up to which each slot of each namespace is complete. This replica
 * has every write and delete up to the watermark, and all owners of the slot have confirmed the
 * same. Tombstones up to it may be purged, and incoming records up to it are not applied.
 *
 * A watermark of 0 is always safe, because it treats no record as obsolete. New, rebuilt and
 * corrupt slots use it.
 */
export class PurgeWatermarks {
  readonly #watermarks: Map<number, SlotMap>;
  #write: WriteWatermarks | undefined;

  private constructor(watermarks: Map<number, SlotMap>) {
    this.#watermarks = watermarks;
  }

  /** Loads the watermarks from disk. Damaged ones reset to 0. */
  static async read(
    storage: Storage,
    onDamage: (namespace: number) => void,
  ): Promise<PurgeWatermarks> {
    const watermarks = new Map<number, SlotMap>();
    for await (const { key, value } of storage.iterate(WATERMARKS)) {
      const namespace = namespaceOfKey(key);
      const runs = unsealRuns(key, value);
      if (runs === undefined) onDamage(namespace);
      else watermarks.set(namespace, new SlotMap(runs));
    }
    return new PurgeWatermarks(watermarks);
  }

  /** Sets the write function. Called once, after the writer is created. */
  writeWith(write: WriteWatermarks): void {
    this.#write = write;
  }

  /** Returns the watermark of a data key's slot. */
  ofKey(dataKey: Uint8Array): number {
    if (this.#watermarks.size === 0) return 0;
    return this.ofSlot(namespaceOfData(dataKey), slotOf(tokenOfData(dataKey)));
  }

  ofSlot(namespace: number, slot: number): number {
    return this.#watermarks.get(namespace)?.at(slot) ?? 0;
  }

  /** Returns the watermarks of a run of slots, including zeros. */
  within(namespace: number, run: SlotRun): readonly ValuedRun[] {
    return this.#watermarks.get(namespace)?.within(run) ?? [{ ...run, value: 0 }];
  }

  /**
   * Raises watermarks and resolves when they are durable. Purge tombstones only after that.
   * @throws KvError if the write fails
   */
  async raise(namespace: number, runs: readonly SlotRun[], watermarkMs: number): Promise<void> {
    const map = this.#mapOf(namespace);
    for (const run of runs) {
      const lowestMs = Math.max(map.lowest(run), watermarkMs);
      map.raise(run, watermarkMs);
      assert(map.lowest(run) === lowestMs, 'a purge watermark rises to the confirmed time only');
    }
    await this.#store(namespace);
  }

  /**
   * Resets the watermark of a slot that is no longer complete. Takes effect immediately.
   * @throws KvError if the write fails
   */
  async reset(namespace: number, slot: number): Promise<void> {
    const map = this.#watermarks.get(namespace);
    if (map === undefined || map.at(slot) === 0) return;
    map.set({ from: slot, to: slot + 1 }, 0);
    await this.#store(namespace);
  }

  /** Like `reset`, for a run of slots. */
  async resetRun(namespace: number, run: SlotRun): Promise<void> {
    const map = this.#watermarks.get(namespace);
    if (map === undefined || map.within(run).every(({ value }) => value === 0)) return;
    map.set(run, 0);
    await this.#store(namespace);
  }

  /**
   * Resets the watermarks of slots that are about to be cleared. Takes effect immediately, and
   * resolves when they are also 0 on disk, even if an earlier write of them failed.
   * @throws KvError if the write fails
   */
  async forget(namespace: number, runs: readonly SlotRun[]): Promise<void> {
    const map = this.#watermarks.get(namespace);
    if (map === undefined) return;
    for (const run of runs) map.set(run, 0);
    await this.#store(namespace);
  }

  #mapOf(namespace: number): SlotMap {
    let map = this.#watermarks.get(namespace);
    if (map === undefined) this.#watermarks.set(namespace, (map = new SlotMap()));
    return map;
  }

  async #store(namespace: number): Promise<void> {
    const key = watermarkKey(namespace);
    assert(this.#write !== undefined, 'a changed purge watermark can be stored');
    await this.#write(() => [
      { type: 'put', key, value: sealRuns(key, this.#mapOf(namespace).runs()) },
    ]);
  }
}
