import { partitionOf } from '../core/ring/token.js';
import { isOpenKey, STATE_KIND, stateKey } from '../core/serial/state-format.js';
import { decodeDataKey } from '../core/version/data-key.js';
import { byteText } from '../stdx/byte-text.js';
import { copyBytes } from '../stdx/bytes.js';
import type { Place } from '../store/api/format.js';

const NO_BYTES = new Uint8Array(0);

/**
 * Keeps the open proposals of a segment that is read from front to back, because a record may share
 * their bytes. A bucket cannot be read backwards cheaply. The node held no more of them in memory.
 */
export class SharedValues {
  readonly #open = new Map<string, { readonly position: number; readonly value: Uint8Array }>();

  /** Call it for each put of the segment, in order. */
  put(key: Uint8Array, { position, head }: Place, value: Uint8Array): void {
    if (isOpenKey(key) && head !== undefined)
      this.#open.set(byteText(key), { position, value: copyBytes(value) });
  }

  remove(key: Uint8Array): void {
    if (isOpenKey(key)) this.#open.delete(byteText(key));
  }

  /** Returns a shared record. If its proposal is not there, it is empty, and so corrupt. */
  valueOf(dataKey: Uint8Array, { position, length }: Place): Uint8Array {
    const { namespace, token, key } = decodeDataKey(dataKey);
    const address = { namespace, token, partition: partitionOf(key) };
    const open = this.#open.get(byteText(stateKey(STATE_KIND.open, address)));
    if (open === undefined) return NO_BYTES;
    return open.value.subarray(position - open.position, position - open.position + length);
  }
}
