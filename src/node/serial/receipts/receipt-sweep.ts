import { ballotAt } from '../../../core/serial/paxos-rules.js';
import {
  decodeReceipt,
  decodeStateKey,
  encodeReceipt,
  STATE_KEYS,
  STATE_KIND,
  STATE_PREFIX,
  type StateKey,
} from '../../../core/serial/state-format.js';
import type { ClusterSettings } from '../../../core/settings.js';
import type { HlcService } from '../../../core/version/hlc.js';
import type { PageEntry } from '../../../env/storage.js';
import { eachAtOnce } from '../../../stdx/at-once.js';
import { nameOf } from '../paxos/registers.js';
import { putReceipt, type RangeStateParts } from '../handover/range-state.js';
import { damagedReceipt, encodeId, isUserId, removableBeforeMs } from './receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

export interface ReceiptSweepParts extends RangeStateParts {
  readonly hlc: HlcService;
  readonly settings: () => ClusterSettings;
}

/** The store range of all receipts, and the marks of heads with a lock table. */
export const RECEIPT_KEYS = {
  gte: Uint8Array.of(STATE_PREFIX, STATE_KIND.receipt),
  lt: STATE_KEYS.lt,
  forRemoval: true,
} as const;

/**
 * How many receipts a sweep visits for each one that is written meanwhile. It must be several,
 * because most of those visited have not expired yet.
 */
const VISITS_PER_WRITE = 4;

/** An id of each kind. The kind alone decides which clock a receipt expires by. */
const GENERATED_ID = encodeId(ballotAt(0));
const USER_ID = encodeId('');

/** One pass over the receipts. It removes the expired ones, and marks the corrupt ones. */
export class ReceiptSweep {
  /** The whole pass leaves no receipt of an id that was generated before this time. */
  readonly sweptBeforeMs: number;
  readonly #parts: ReceiptSweepParts;
  #written: number;

  constructor(parts: ReceiptSweepParts) {
    this.#parts = parts;
    this.#written = parts.filter.written;
    this.sweptBeforeMs = removableBeforeMs(parts, GENERATED_ID) - SERIAL_LIMITS.retryMs;
  }

  /**
   * Returns how many pages to sweep next. Any number takes as long as a write, so with a fixed one the
   * sweep would fall behind under load.
   */
  nextPages(): number {
    const { written } = this.#parts.filter;
    const pages = (VISITS_PER_WRITE * (written - this.#written)) / SERIAL_LIMITS.pageEntries;
    this.#written = written;
    return Math.min(SERIAL_LIMITS.sweepPages, 1 + Math.floor(pages));
  }

  /** Sweeps the entries that this node owns, and passes the others to `disown`. @throws KvError */
  async visit(
    entries: readonly PageEntry[],
    disown: (address: StateKey, key: Uint8Array) => Promise<void>,
  ): Promise<void> {
    const { filter, isOwned } = this.#parts;
    const work: Promise<void>[] = [];
    const generated: PageEntry[] = [];
    const damaged: { address: StateKey; key: Uint8Array }[] = [];
    const byPartition = new Map<string, { address: StateKey; keys: Uint8Array[] }>();
    const beforeMs = {
      generated: removableBeforeMs(this.#parts, GENERATED_ID),
      user: removableBeforeMs(this.#parts, USER_ID),
    };
    for (const entry of entries) {
      const { key, value } = entry;
      const address = decodeStateKey(key);
      if (address?.kind === STATE_KIND.pending && !isOwned(address))
        work.push(disown(address, key));
      if (address?.kind !== STATE_KIND.receipt) continue;
      filter.note(address.id);
      const receipt = decodeReceipt(key, value);
      if (!isOwned(address)) work.push(disown(address, key));
      else if (receipt === undefined) damaged.push({ address, key });
      else if (receipt.untilMs >= (isUserId(address.id) ? beforeMs.user : beforeMs.generated))
        continue;
      else if (!isUserId(address.id)) generated.push(entry);
      else {
        const group = byPartition.getOrInsert(nameOf(address), { address, keys: [] });
        group.keys.push(key);
      }
    }
    while (generated.length > 0)
      work.push(this.#remove(generated.splice(0, SERIAL_LIMITS.pageEntries)));
    for (const { address, keys } of byPartition.values())
      work.push(this.#removeUsersIds(address, keys));
    // Mark few receipts at once: each may need the mutex of the same register, whose queue is
    // bounded.
    await Promise.all([
      ...work,
      eachAtOnce(damaged, SERIAL_LIMITS.settlesAtOnce, (one) =>
        this.#markDamaged(one.address, one.key),
      ),
    ]);
  }

  /**
   * Removes expired receipts of users' ids. A commit may have reused an id since the page was read,
   * so each is checked again under the register's mutex, which a whole page shares.
   */
  async #removeUsersIds(address: StateKey, keys: Uint8Array[]): Promise<void> {
    const { registers, state } = this.#parts;
    const isExpired = async (key: Uint8Array): Promise<boolean> => {
      const value = await state.get(key);
      const receipt = value instanceof Uint8Array ? decodeReceipt(key, value) : undefined;
      return receipt !== undefined && receipt.untilMs < removableBeforeMs(this.#parts, address.id);
    };
    while (keys.length > 0) {
      const page = keys.splice(0, SERIAL_LIMITS.pageEntries);
      await registers.of(address).withMutex(async () => {
        const expired = await Promise.all(page.map(isExpired));
        await this.#remove(page.filter((_, at) => expired[at]).map((key) => ({ key })));
      });
    }
  }

  #remove(entries: readonly Pick<PageEntry, 'key' | 'seen'>[]): Promise<void> {
    const operations = entries.map(
      ({ key, seen }) => ({ type: 'del', key, removal: { seen } }) as const,
    );
    return this.#parts.state.write({ operations, priority: 'background' });
  }

  #markDamaged(address: StateKey, key: Uint8Array): Promise<void> {
    const untilMs = this.#parts.hlc.read().ms + SERIAL_LIMITS.userIdMs;
    const value = encodeReceipt(key, damagedReceipt(address.id, untilMs));
    return putReceipt(this.#parts, address, {
      entry: { key, value },
      replaces: (held) => held === undefined,
    });
  }
}
