import { isPurgeable, type CutOffRun, type CutOffs } from '../core/repair/cut-offs.js';
import { SlotMap, type SlotRun, type ValuedRun } from '../core/repair/slot-map.js';
import { slotOf } from '../core/ring/token.js';
import { namespaceOfData, tokenOfData } from '../core/version/data-key.js';
import type { BatchOperation, Storage } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { sealRuns, unsealRuns } from './sealed-runs.js';
import { WATERMARKS, watermarkKey, readWatermarkKey } from './system-keys.js';
import { TOMBSTONE_KINDS, type TombstoneKind } from './tombstone-kinds.js';

/**
 * Writes the result of `operationsNow`, which it may call more than once, and resolves when that is
 * durable.
 * @throws KvError KV_STORE_FAILED, KV_OVERLOADED, KV_NOT_READY
 */
type WriteWatermarks = (operationsNow: () => readonly BatchOperation[]) => Promise<void>;

type KindMaps = Partial<Record<TombstoneKind, SlotMap>>;

/**
 * Tracks the two cut-offs of each slot of each namespace. The higher one is its watermark: this
 * replica has every write and delete up to it, and all owners of the slot have confirmed the same.
 * Incoming records up to the watermark are not applied.
 *
 * A watermark of 0 is always safe, because it treats no record as obsolete. New, rebuilt and
 * corrupt slots use it.
 */
export class PurgeWatermarks {
  /** By namespace. */
  readonly #watermarks: Map<number, KindMaps>;
  #write: WriteWatermarks | undefined;

  private constructor(watermarks: Map<number, KindMaps>) {
    this.#watermarks = watermarks;
  }

  /** Loads the watermarks from disk. Damaged ones reset to 0. */
  static async read(
    storage: Storage,
    onDamage: (namespace: number) => void,
  ): Promise<PurgeWatermarks> {
    const watermarks = new Map<number, KindMaps>();
    const damaged: number[] = [];
    for await (const { key, value } of storage.iterate(WATERMARKS)) {
      const { namespace, kind } = readWatermarkKey(key);
      const runs = unsealRuns(key, value);
      if (runs === undefined) damaged.push(namespace);
      else watermarks.getOrInsert(namespace, {})[kind] = new SlotMap(runs);
    }
    for (const namespace of new Set(damaged)) {
      watermarks.delete(namespace);
      onDamage(namespace);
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
    const maps = this.#watermarks.get(namespace);
    return Math.max(maps?.deleted?.at(slot) ?? 0, maps?.expired?.at(slot) ?? 0);
  }

  /** Whether a record must read the same as none, because it may have been purged. */
  isPurgeable(dataKey: Uint8Array, record: Parameters<typeof isPurgeable>[0]): boolean {
    if (!record.tombstone && record.expiresAtMs === undefined) return false;
    const maps = this.#watermarks.get(namespaceOfData(dataKey));
    const slot = slotOf(tokenOfData(dataKey));
    const expiredMs = maps?.expired?.at(slot) ?? 0;
    return isPurgeable(record, { deletedMs: maps?.deleted?.at(slot) ?? 0, expiredMs });
  }

  /** Returns the delete cut-offs of a run of slots, including zeros. */
  within(namespace: number, run: SlotRun): readonly ValuedRun[] {
    return this.#watermarks.get(namespace)?.deleted?.within(run) ?? [{ ...run, value: 0 }];
  }

  /** Like `within`, for the expiry cut-offs. */
  expiredWithin(namespace: number, run: SlotRun): readonly ValuedRun[] {
    return this.#watermarks.get(namespace)?.expired?.within(run) ?? [{ ...run, value: 0 }];
  }

  /** Like `within`, for both cut-offs. */
  cutOffsWithin(namespace: number, run: SlotRun): readonly CutOffRun[] {
    return this.within(namespace, run).flatMap((part) =>
      this.expiredWithin(namespace, part).map(({ from, to, value }) => ({
        from,
        to,
        deletedMs: part.value,
        expiredMs: value,
      })),
    );
  }

  /**
   * Raises the cut-offs and resolves when they are durable. Purge tombstones only after that.
   * @throws KvError if the write fails
   */
  async raise(
    namespace: number,
    runs: readonly SlotRun[],
    { deletedMs, expiredMs = 0 }: Pick<CutOffs, 'deletedMs'> & Partial<CutOffs>,
  ): Promise<void> {
    await this.raiseEach(
      namespace,
      runs.map(({ from, to }) => ({ from, to, deletedMs, expiredMs })),
    );
  }

  /** Like `raise`, for runs that each have their own cut-offs. */
  async raiseEach(namespace: number, runs: readonly CutOffRun[]): Promise<void> {
    const maps = this.#watermarks.getOrInsert(namespace, {});
    for (const run of runs) {
      raiseRun((maps.deleted ??= new SlotMap()), run, run.deletedMs);
      if (run.expiredMs > 0) raiseRun((maps.expired ??= new SlotMap()), run, run.expiredMs);
    }
    await this.#store(namespace);
  }

  /**
   * Resets the watermark of a slot that is no longer complete. Takes effect immediately.
   * @throws KvError if the write fails
   */
  async reset(namespace: number, slot: number): Promise<void> {
    await this.resetRun(namespace, { from: slot, to: slot + 1 });
  }

  /** Like `reset`, for a run of slots. */
  async resetRun(namespace: number, run: SlotRun): Promise<void> {
    const held = this.cutOffsWithin(namespace, run);
    if (held.some(({ deletedMs, expiredMs }) => deletedMs + expiredMs > 0))
      await this.forget(namespace, [run]);
  }

  /**
   * Resets the watermarks of slots that are about to be cleared. Takes effect immediately, and
   * resolves when they are also 0 on disk, even if an earlier write of them failed.
   * @throws KvError if the write fails
   */
  async forget(namespace: number, runs: readonly SlotRun[]): Promise<void> {
    const maps = this.#mapsOf(namespace);
    if (maps.length === 0) return;
    for (const { map } of maps) for (const run of runs) map.set(run, 0);
    await this.#store(namespace);
  }

  #mapsOf(namespace: number): readonly { readonly key: Uint8Array; readonly map: SlotMap }[] {
    return TOMBSTONE_KINDS.flatMap((kind) => {
      const map = this.#watermarks.get(namespace)?.[kind];
      return map === undefined ? [] : [{ key: watermarkKey(namespace, kind), map }];
    });
  }

  async #store(namespace: number): Promise<void> {
    assert(this.#write !== undefined, 'a changed purge watermark can be stored');
    await this.#write(() =>
      this.#mapsOf(namespace).map(({ key, map }) => ({
        type: 'put',
        key,
        value: sealRuns(key, map.runs()),
      })),
    );
  }
}

function raiseRun(map: SlotMap, run: SlotRun, ms: number): void {
  const lowestMs = Math.max(map.lowest(run), ms);
  map.raise(run, ms);
  assert(map.lowest(run) === lowestMs, 'a purge watermark rises to the confirmed time only');
}
