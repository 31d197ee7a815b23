import type { Storage, StorageOptions } from '../../../src/env/storage.js';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { equalBytes } from '../../../src/stdx/bytes.js';

/** A disk on which every scan fails when it reaches `badKey`. */
export class BadBlockDisk extends MemoryDisk {
  badKey: Uint8Array | undefined;

  override async openStorage(folder: string, options: StorageOptions): Promise<Storage> {
    const storage = await super.openStorage(folder, options);
    return replacing(storage, {
      iterate: (range) => this.#upToBadKey(storage.iterate(range)),
    });
  }

  async *#upToBadKey<T extends { readonly key: Uint8Array }>(
    entries: AsyncIterable<T>,
  ): AsyncGenerator<T> {
    for await (const entry of entries) {
      if (this.badKey !== undefined && equalBytes(entry.key, this.badKey))
        throw new StoreDamage('a bad block');
      yield entry;
    }
  }
}
