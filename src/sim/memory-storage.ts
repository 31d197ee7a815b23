import { KvError } from '../core/errors.js';
import type {
  BatchOperation,
  KeyRange,
  Storage,
  StorageEntry,
  StorageFigures,
} from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { byteText } from '../stdx/byte-text.js';
import { whenReady, type Eventually } from '../stdx/eventually.js';
import type { MemoryTable } from './memory-table.js';

/** A kind of disk operation. `file` replaces a whole file. */
export type DiskStep = 'read' | 'write' | 'sync' | 'file' | 'probe';

/**
 * Delays a disk operation until the promise resolves, to simulate latency or force an interleaving.
 * Undefined means no delay.
 */
export type DiskHold = (step: DiskStep) => Promise<void> | undefined;

/** The active faults of one folder on a memory disk. */
export interface FolderFaults {
  /**
   * With `write`, none of the batch reaches the disk. With `sync`, it does but may not be durable.
   */
  failing: 'write' | 'sync' | undefined;
  /** Whether writes keep failing after the folder is reopened. */
  lasting: boolean;
  /** The keys whose reads fail, as text. */
  readonly unreadable: Set<string>;
}

export interface MemoryStorageParts {
  readonly table: MemoryTable;
  readonly faults: FolderFaults;
  readonly hold: DiskHold;
  readonly closed: () => void;
}

/**
 * In-memory `Storage`. A crash loses unsynced writes, and a write failure persists until the
 * storage is reopened.
 */
export class MemoryStorage implements Storage {
  readonly #parts: MemoryStorageParts;
  readonly #pending: (readonly BatchOperation[])[] = [];
  #lastWrite: Promise<void> = Promise.resolve();
  #failed: KvError | undefined;
  #state: 'open' | 'closed' | 'crashed' = 'open';

  constructor(parts: MemoryStorageParts) {
    this.#parts = parts;
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    return whenReady(this.#read([key]), ([value]) => value);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#read(keys);
  }

  #read(keys: readonly Uint8Array[]): Eventually<readonly (Uint8Array | undefined)[]> {
    if (this.#state !== 'open') return this.#refuse();
    const { table, faults, hold } = this.#parts;
    const found = keys.map((key) => table.get(key)?.slice());
    const { unreadable } = faults;
    const fails = unreadable.size > 0 && keys.some((key) => unreadable.has(byteText(key)));
    const held = hold('read');
    if (held === undefined && !fails) return found;
    return this.#after(held).then(() => {
      if (fails) throw new StoreDamage('The storage cannot read a block of this key.');
      return found;
    });
  }

  async write(
    batch: readonly BatchOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    if (this.#state !== 'open') return await this.#refuse();
    this.#pending.push(batch);
    const write = this.#writeAfter(this.#lastWrite, options.sync);
    // The caller gets the error below. The queue continues regardless.
    this.#lastWrite = write.catch(() => undefined);
    await write;
  }

  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    if (this.#state !== 'open') return this.#pages(this.#refuse());
    return this.#pages(this.#parts.table.range(range.gte, range.lt, range));
  }

  async approximateSize(range: KeyRange): Promise<number> {
    if (this.#state !== 'open') return await this.#refuse();
    let sizeBytes = 0;
    for (const { key, value } of this.#parts.table.range(range.gte, range.lt))
      sizeBytes += key.length + value.length;
    return sizeBytes;
  }

  async properties(): Promise<Readonly<Record<string, string>>> {
    if (this.#state !== 'open') return await this.#refuse();
    return { engine: 'memory' };
  }

  async figures(): Promise<StorageFigures> {
    if (this.#state !== 'open') return await this.#refuse();
    return { levels: [], memoryBytes: 0 };
  }

  levelBytes(): readonly number[] {
    return [];
  }

  tableSizes(): ReturnType<Storage['tableSizes']> {
    return { tableBytes: 0, largestTableBytes: 0 };
  }

  async compactingBytes(): Promise<number> {
    return 0;
  }

  async compact(): Promise<void> {
    if (this.#state !== 'open') return await this.#refuse();
    await this.#step('read');
  }

  async flush(): Promise<void> {
    if (this.#state !== 'open') return await this.#refuse();
    const { table, faults } = this.#parts;
    await this.#lastWrite;
    const written = table.applied();
    await this.#step('sync');
    if (this.#failed !== undefined || faults.failing !== undefined)
      throw new KvError('KV_STORE_FAILED', 'The storage cannot flush its memtable.');
    table.flush(written);
  }

  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    this.#state = 'closed';
    await this.#lastWrite;
    this.#parts.closed();
  }

  /** Crashes the process. No call settles afterwards, and the in-flight batch may be in the log. */
  crash(): void {
    this.#state = 'crashed';
    const [underWay] = this.#pending;
    if (underWay !== undefined && this.#failed === undefined) this.#parts.table.apply(underWay);
  }

  async #writeAfter(before: Promise<void>, sync: boolean): Promise<void> {
    await before;
    await this.#step(sync ? 'sync' : 'write');
    const batch = this.#pending.shift();
    const { table, faults } = this.#parts;
    this.#failed ??=
      faults.failing &&
      new KvError('KV_STORE_FAILED', `The storage cannot ${faults.failing}: input/output error.`);
    if (batch === undefined) return;
    if (this.#failed === undefined) table.apply(batch);
    else if (faults.failing === 'sync') table.orphan(batch);
    if (this.#failed !== undefined) throw this.#failed;
    if (sync) table.sync();
  }

  async *#pages(
    entries: readonly StorageEntry[] | Promise<never>,
  ): AsyncGenerator<StorageEntry, void, undefined> {
    for (const [index, { key, value }] of (await entries).entries()) {
      if (index % 64 === 0) await this.#step('read');
      yield { key: key.slice(), value: value.slice() };
    }
  }

  #step(step: DiskStep): Promise<void> {
    return this.#after(this.#parts.hold(step));
  }

  async #after(held: Promise<void> | undefined): Promise<void> {
    await held;
    if (this.#state === 'crashed') await silence();
  }

  async #refuse(): Promise<never> {
    if (this.#state === 'crashed') await silence();
    throw new KvError('KV_STORE_FAILED', 'The storage is closed; open it again.');
  }
}

/** A promise that never settles, for calls from a crashed process. */
export function silence(): Promise<never> {
  return new Promise<never>(() => undefined);
}
