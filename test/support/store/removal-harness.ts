import type { SlotRun } from '../../../src/core/repair/slot-map.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../../src/core/ring/token.js';
import { DATA_KEYS, namespaceOfData } from '../../../src/core/version/data-key.js';
import type { Disk, LogRemovals, RemovalGroup } from '../../../src/env/storage.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { followedLog } from '../../../src/sim/log-view.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { Removal } from '../../../src/store/clear/removal.js';
import type { GroupRequest, RemovalRequest } from '../../../src/store/clear/remove-data.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import type { LogLimits } from '../../../src/store/log/log-limits.js';
import { isDataKey } from '../../../src/store/log/record-keys.js';
import { lowestBudget } from '../cluster/fixed-budget.js';
import { defined } from '../defined.js';
import { PlacedUnderTest, type PutShape } from './placed-harness.js';
import { SMALL_LOG } from './log-harness.js';

/** A store with small segments, which counts the lookups of records in its index. */
export class RemovalUnderTest extends PlacedUnderTest {
  hasClients = false;
  /** The namespace of each record that was looked up. */
  lookups: number[] = [];
  limits: LogLimits = SMALL_LOG;
  /** While set, reads of the log never end, which stops the collector. */
  stallsLog = false;

  static override async open(): Promise<RemovalUnderTest> {
    const under = new RemovalUnderTest();
    const background = lowestBudget(under.clock, () => under.hasClients);
    under.records = ({ disk, ...env }) =>
      followedLog(
        disk,
        new LogDisk({ ...env, background, disk: under.#watched(disk) }, under.limits),
      );
    await under.reopen();
    return under;
  }

  #watched(disk: Disk): Disk {
    const note = (keys: readonly Uint8Array[]): void => {
      this.lookups.push(...keys.filter(isDataKey).map(namespaceOfData));
    };
    return replacing(disk, {
      openLog: async (folder) => {
        const files = await disk.openLog(folder);
        return replacing(files, {
          read: (...part) => (this.stallsLog ? new Promise(() => undefined) : files.read(...part)),
        });
      },
      openStorage: async (folder, options) => {
        const index = await disk.openStorage(folder, options);
        return replacing(index, {
          get: (key) => (note([key]), index.get(key)),
          getMany: (keys) => (note(keys), index.getMany(keys)),
        });
      },
    });
  }

  get removals(): LogRemovals {
    return this.store.engine.logUpkeep().removals();
  }

  get figures(): ReturnType<PlacedUnderTest['store']['engine']['logFigures']> {
    return this.store.engine.logFigures();
  }

  /** Writes one record in each of the first `count` slots of each namespace, in turns. */
  async fill(
    namespaces: readonly number[],
    count: number,
    shape: Partial<PutShape> = {},
  ): Promise<void> {
    const value = new Uint8Array(600);
    for (let slot = 0; slot < count; slot += 10) {
      const tokens = Array.from({ length: 10 }, (_, i) => (slot + i) * SLOT_SIZE);
      const puts = tokens.flatMap((token) =>
        namespaces.map((namespace) => this.put({ namespace, token, value, ...shape })),
      );
      await this.settle(Promise.all(puts));
    }
  }

  /** Announces a removal, and returns the function that carries it out, as a cleaner does. */
  announce(
    request: RemovalRequest & { group?: RemovalGroup },
  ): (signal?: AbortSignal) => Promise<number> {
    const { store, clock } = this;
    const pace = new Pacer({ clock }, { bytesPerSecond: 1e9 });
    const parts = { store, clock, pace, onRemoved: () => undefined };
    const removal = new Removal(parts, request.group ?? 'unowned', [request]);
    removal.announce();
    return (signal = new AbortController().signal) => removal.run(signal);
  }

  async drop(namespace: number): Promise<void> {
    await this.settle(this.announce(dropOf(namespace))());
  }

  async giveAway(runs: readonly SlotRun[]): Promise<void> {
    await this.settle(this.announce({ namespace: 1, runs })());
  }

  /** Waits until no garbage of a removal is left to collect. */
  async collected(): Promise<void> {
    await this.scheduler.until(() => this.removals.groups().length === 0, 3_600_000);
  }

  /** Crashes, and starts without an index. */
  async rebuild(): Promise<void> {
    this.disk.crash('kept');
    await this.disk.clearStorage(SHARD_FOLDER);
    await this.settle(this.reopen());
  }

  /** The index entries of a namespace's records, which hold their locations. */
  entries(namespace: number): readonly string[] {
    const keys = this.disk
      .rawKeys(SHARD_FOLDER, DATA_KEYS)
      .filter((key) => namespaceOfData(key) === namespace);
    return keys.map((key) => defined(this.disk.rawValue(SHARD_FOLDER, key)).toHex());
  }

  count(namespace: number): number {
    return this.entries(namespace).length;
  }

  settle<T>(work: Promise<T>): Promise<T> {
    return this.scheduler.settle(work, 3_600_000);
  }
}

export function dropOf(namespace: number): GroupRequest {
  return { namespace, runs: [{ from: 0, to: SLOT_COUNT }], group: namespace };
}
