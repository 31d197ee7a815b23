import { OPEN_KEYS, STATE_KEYS } from '../../core/serial/state-format.js';
import type { NodeEnv } from '../../env/env.js';
import type { Place, Storage, StorageEntry } from '../../env/storage.js';
import { estimateBytes } from '../estimate-bytes.js';
import { logBytesOf } from './frame.js';
import { decodeIndexEntry, indexBytesOf } from './index-entry.js';

/** Heads, and receipts. The open proposals between them last only for a round trip. */
const RANGES = [
  { gte: STATE_KEYS.gte, lt: OPEN_KEYS.gte },
  { gte: OPEN_KEYS.lt, lt: STATE_KEYS.lt },
] as const;
const SAMPLE_BYTES = 2 * 1024 * 1024;

/**
 * The space that the heads and receipts of serial namespaces take in the log and the index.
 *
 * It is measured from a sample at the start, and then follows each change exactly. The error of a
 * sample would remain after the state is gone, so it is taken again whenever the size has halved.
 */
export class SerialStateSize {
  readonly #index: Storage;
  readonly #log: NodeEnv['log'];
  #bytes = 0;
  #measureBelowBytes = -Infinity;
  #isStopped = false;

  constructor(index: Storage, log: NodeEnv['log']) {
    this.#index = index;
    this.#log = log;
  }

  /** Undefined if there is no such state. */
  get bytes(): number | undefined {
    if (this.#bytes < this.#measureBelowBytes) void this.measure();
    return this.#bytes > 0 ? this.#bytes : undefined;
  }

  /** Call it for each change of a head or a receipt, with its locations before and after. */
  changed(key: Uint8Array, before: Place | undefined, after: Place | undefined): void {
    this.#bytes = Math.max(0, this.#bytes + sizeOf(key, after) - sizeOf(key, before));
  }

  /** Never rejects. */
  async measure(): Promise<void> {
    const beforeBytes = this.#bytes;
    let bytes = 0;
    this.#measureBelowBytes = -Infinity;
    try {
      for (const range of RANGES)
        if ((await this.#index.approximateSize(range)) > 0)
          bytes += await estimateBytes(this.#index, range, { bytes: SAMPLE_BYTES, sizeOfEntry });
    } catch (error) {
      if (!this.#isStopped) this.#log.warn('could not measure the Paxos state', { error });
      return;
    }
    this.#bytes += bytes - beforeBytes;
    if (bytes >= SAMPLE_BYTES) this.#measureBelowBytes = bytes / 2;
  }

  /** Call it before the index closes, which ends a running measurement. */
  stop(): void {
    this.#isStopped = true;
  }
}

function sizeOf(key: Uint8Array, place: Place | undefined): number {
  return place === undefined ? 0 : logBytesOf(key, place) + indexBytesOf(key, place);
}

function sizeOfEntry({ key, value }: StorageEntry): number {
  return sizeOf(key, decodeIndexEntry(key, value)?.place);
}
