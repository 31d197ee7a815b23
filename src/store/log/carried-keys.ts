import type { KeyBounds, Storage } from '../../env/storage.js';
import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { SYSTEM_KEYS, unsealU48 } from '../system-keys.js';
import type { FrameOperation } from './frame.js';
import { GAP_KEY, isOwnKey, SAVED_KEY, WHOLE_KEY } from './own-keys.js';
import { isSystemKey } from './record-keys.js';

type RawPut = Extract<FrameOperation, { readonly kind: 'put-raw' }>;

/**
 * The store's own state, which the first frame of each segment repeats so that the collector need not move it. It stays in memory:
 * a scan of the index would step over every overwritten version while all writes wait.
 */
export class CarriedKeys {
  readonly #puts = new ChurnMap<string, RawPut>();

  static async read(index: Storage): Promise<CarriedKeys> {
    const carried = new CarriedKeys();
    for await (const { key, value } of index.iterate(SYSTEM_KEYS))
      carried.apply({ kind: 'put-raw', key, value });
    for (const key of [WHOLE_KEY, GAP_KEY, SAVED_KEY]) {
      const value = await index.get(key);
      if (value !== undefined) carried.apply({ kind: 'put-raw', key, value });
    }
    return carried;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#puts.get(byteText(key))?.value;
  }

  all(): readonly RawPut[] {
    return this.#puts.entries().map(([, put]) => put);
  }

  /** Returns the keys of a range that hold an intact number. */
  numbersIn({ gte, lt }: KeyBounds): readonly { key: Uint8Array; number: number }[] {
    return this.all().flatMap(({ key, value }) => {
      const isInside = compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0;
      const number = isInside ? unsealU48(key, value) : undefined;
      return number === undefined ? [] : [{ key, number }];
    });
  }

  apply(operation: FrameOperation): void {
    if (operation.kind !== 'put-raw' && operation.kind !== 'remove-raw') return;
    const { key } = operation;
    if (!isSystemKey(key) && !isOwnKey(key)) return;
    if (operation.kind === 'put-raw') this.#puts.set(byteText(key), operation);
    else this.#puts.delete(byteText(key));
  }
}
