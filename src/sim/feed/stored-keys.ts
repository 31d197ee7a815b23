import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { replacing, watchedRecords } from '../run/replacing.js';

/** The keys of which some node has ever stored a record, even if that is purged or lost by now. */
export class StoredKeys {
  readonly #keys = new Set<string>();

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Wraps a node's env to observe its writes. */
  watch(env: MeasuredEnv): MeasuredEnv {
    const records = watchedRecords(env.records, (storage) =>
      replacing(storage, {
        write: (batch, options) => {
          for (const { key } of batch)
            if (key[0] === DATA_KEYS.gte[0]) this.#keys.add(utf8Decode(decodeDataKey(key).key));
          return storage.write(batch, options);
        },
      }),
    );
    return { ...env, records };
  }
}
