import { KvError } from '../../../core/errors.js';
import { slotOf } from '../../../core/ring/token.js';
import type { KeyValue, PartitionState } from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { encodeDataKey, isStorableKey, type DataKey } from '../../../core/version/data-key.js';
import { decodeRecord } from '../../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../../core/version/record.js';
import type { PageEntry, PageRange } from '../../../env/storage.js';
import type { Eventually } from '../../../stdx/eventually.js';
import { transientBytes } from '../../../stdx/transient-bytes.js';
import {
  garbled,
  keyAfter,
  writeSystemKeys,
  type DecidedRecord,
  type Raw,
  type ReadOutcome,
  type Store,
  type SystemWrite,
} from '../../../store/api/access.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

export type StateRange = Pick<PageRange, 'gte' | 'lt' | 'forRemoval'>;

/** Reads and writes Paxos state and the records that it decides. Methods throw KvError. */
export class StateStore {
  readonly #store: Store;
  readonly #heal: (copy: DataKey) => void;

  constructor(store: Store, heal: (copy: DataKey) => void) {
    this.#store = store;
    this.#heal = heal;
  }

  watermarkOf({ namespace, token }: PartitionAddress): number {
    return this.#store.watermarks.ofSlot(namespace, slotOf(token));
  }

  /** Reads a state key. It rejects, and does not throw. */
  get(key: Uint8Array, forWrite = false): Eventually<Raw<Uint8Array>> {
    return this.#store.readSystemKey(key, forWrite);
  }

  /** Reads a record, or only its version. Starts healing a corrupt one. */
  copyOf(
    { namespace, token }: PartitionAddress,
    key: Uint8Array,
    wantsValue: boolean,
  ): Promise<PartitionState['copies'][number]> {
    const query = { namespace, token, key };
    return new Promise((resolve, reject) => {
      const done = (outcome: ReadOutcome<StoredRecord | RecordHead>): void => {
        if (outcome.kind === 'found') {
          const { record } = outcome;
          resolve(wantsValue && 'encoded' in record ? record.encoded : record.version);
        } else if (outcome.kind === 'missing') resolve(undefined);
        else if (outcome.kind === 'corrupt') {
          this.#heal(query);
          reject(new KvError('KV_CORRUPT', 'the stored record is unreadable'));
        } else reject(outcome.kind === 'failed' ? outcome.error : overloaded());
      };
      if (wantsValue) this.#store.read(query, done);
      else this.#store.readHead(query, done);
    });
  }

  /** Writes state and records in one batch, and resolves when it is durable. */
  write(write: SystemWrite): Promise<void> {
    return new Promise((resolve, reject) => {
      this.submit(write, (error) => {
        if (error === undefined) resolve();
        else reject(error);
      });
    });
  }

  /**
   * Waits for a full disk to admit upkeep, and returns whether it has. A sweep must not wait
   * inside a partition's register, where it would hold up clients.
   */
  async awaitTurn(): Promise<boolean> {
    if (this.#store.engine.logUpkeep().admitsUpkeep()) return true;
    const write = { operations: [], priority: 'background', waitsForTurn: true } as const;
    const outcome = await writeSystemKeys(this.#store, write);
    if (outcome.kind === 'failed') throw outcome.error;
    return outcome.kind === 'written';
  }

  noteReceiptsSwept(beforeMs: number): void {
    this.#store.engine.logUpkeep().noteSwept('receipts', beforeMs);
  }

  /** Like `write`, but calls `done` exactly once, possibly before it returns. */
  submit(write: SystemWrite, done: (error: KvError | undefined) => void): void {
    this.#store.writeSystem(write, (outcome) => {
      if (outcome.kind === 'written') done(undefined);
      else done(outcome.kind === 'failed' ? outcome.error : overloaded());
    });
  }

  /** Reads the pages of a range that follow `after`. `until` is undefined at the end. */
  async page(
    { gte, lt, forRemoval }: StateRange,
    after: Uint8Array | undefined,
    pages = 1,
  ): Promise<{
    readonly entries: readonly PageEntry[];
    readonly until: Uint8Array | undefined;
    readonly sizeBytes: number;
  }> {
    const { pageEntries, pageBytes } = SERIAL_LIMITS;
    const { entries, until } = await this.#store.readPage({
      gte: after ? keyAfter(after) : gte,
      lt,
      forRemoval,
      limit: pages * pageEntries,
      maxBytes: pages * pageBytes,
    });
    let sizeBytes = 0;
    for (const { key, value } of entries) sizeBytes += key.length + value.length;
    return { entries, until, sizeBytes };
  }
}

/** Verifies a proposal's records against their keys. @throws KvError KV_CORRUPT */
export function verifyRecords(
  { namespace, token }: PartitionAddress,
  records: readonly KeyValue[],
): readonly DecidedRecord[] {
  return records.map(({ key, value }) => {
    const dataKey = encodeDataKey({ namespace, token, key }, transientBytes);
    const record = decodeRecord(dataKey, value);
    if (typeof record === 'string' || !isStorableKey(dataKey)) throw garbled();
    return { dataKey, record };
  });
}

function overloaded(): KvError {
  return new KvError('KV_OVERLOADED', 'too many requests are waiting for the store');
}
