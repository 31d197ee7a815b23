import { vi } from 'vitest';
import type { KvError } from '../../../src/core/errors.js';
import type { SlotRun } from '../../../src/core/repair/slot-map.js';
import { slotOf } from '../../../src/core/ring/token.js';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { prepareRemoval } from '../../../src/node/cleanup/unowned-range-cleaner.js';
import { RepairTimes } from '../../../src/node/repair/repair-times.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { keyAt, PlacedUnderTest, type PutShape } from '../store/placed-harness.js';

/** A store with its hash tree and repair times, for tests that clear ranges. */
export class ClearUnderTest extends PlacedUnderTest {
  times!: RepairTimes;
  /** Number of records reported as removed. */
  removed = 0;

  static override async open(cacheBytes?: number): Promise<ClearUnderTest> {
    const under = new ClearUnderTest();
    under.cacheBytes = cacheBytes;
    await under.reopen();
    return under;
  }

  override async reopen(): Promise<PlacedUnderTest['store']> {
    const store = await super.reopen();
    const { clock, log } = this;
    this.times = new RepairTimes({ store, clock, log: log.logger('repair') });
    await this.times.recover();
    return store;
  }

  /** Clears slots of a namespace; the promise may need virtual time to pass. */
  async clear(
    runs: readonly SlotRun[],
    {
      namespace = 1,
      signal = new AbortController().signal,
      refuses,
    }: {
      readonly namespace?: number;
      readonly signal?: AbortSignal;
      readonly refuses?: (token: number) => KvError | undefined;
    } = {},
  ): Promise<number> {
    const { store, clock, times } = this;
    const parts = {
      store,
      clock,
      pace: new Pacer({ clock }, { bytesPerSecond: 1e9 }),
      onRemoved: (records: number) => {
        this.removed += records;
      },
      forgetTimes: (id: number, slots: readonly SlotRun[]) => times.forget(id, slots),
    };
    const removal = await prepareRemoval(parts, [{ namespace, runs, refuses }], signal);
    return await removal.runWithoutCollecting(signal);
  }

  /** Clears slots, advancing virtual time until it finishes. */
  async cleared(...args: Parameters<ClearUnderTest['clear']>): Promise<number> {
    return await this.scheduler.settle(this.clear(...args), 600_000);
  }

  /** Releases disk reads until a removal has taken the snapshot of its first page, whose read stays blocked. */
  async removalsWait(): Promise<void> {
    const { gate, scheduler, store } = this;
    const scanSeen = vi.spyOn(store, 'scanSeen');
    gate.shut('read');
    for (;;) {
      await scheduler.until(() => gate.waiting > 0, 60_000);
      if (scanSeen.mock.calls.length > 0) return;
      await gate.release();
    }
  }

  /** Slots of a namespace that have records on the disk. */
  slots(namespace = 1): readonly number[] {
    const keys = this.disk.keys(SHARD_FOLDER, DATA_KEYS).map(decodeDataKey);
    const own = keys.filter((key) => key.namespace === namespace);
    return [...new Set(own.map(({ token }) => slotOf(token)))].sort((a, b) => a - b);
  }

  /**
   * Corrupts a record. Sets a bit instead of flipping it, so that a second call does not restore
   * the record.
   */
  corrupt(shape: PutShape): void {
    this.disk.damage(SHARD_FOLDER, keyAt(shape), (value) => {
      // The highest bit of the writer id, which no test record sets.
      value[12]! |= 0x80;
      return value;
    });
  }
}
