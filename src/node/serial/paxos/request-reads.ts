import { KvError } from '../../../core/errors.js';
import type {
  PartitionPage,
  PartitionRange,
  PartitionRequest,
  PartitionState,
  Receipt,
} from '../../../core/serial/serial-messages.js';
import {
  decodeReceipt,
  STATE_KIND,
  stateKey,
  type PartitionAddress,
} from '../../../core/serial/state-format.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { whenReady, type Eventually } from '../../../stdx/eventually.js';
import { formatSize } from '../../../stdx/size.js';
import type { ReceiptFilter } from '../receipts/receipt-filter.js';
import {
  damagedReceipt,
  isDamaged,
  isLostIds,
  isUserId,
  LOST_IDS,
  NO_RECEIPTS,
  timeOfId,
} from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { StateStore } from './state-store.js';

export interface RequestReadParts {
  readonly state: StateStore;
  readonly filter: ReceiptFilter;
  readonly readRange: (address: PartitionAddress, range: PartitionRange) => Promise<PartitionPage>;
}

/** What a Paxos request needs from the store. */
export type RequestReads = Pick<PartitionState, 'copies' | 'receipts' | 'page'>;

interface Partition {
  readonly address: PartitionAddress;
  /** Loads the head, if the request needs that. */
  readonly load: (() => Eventually<unknown>) | undefined;
}

const NONE: readonly Uint8Array[] = [];
const NOTHING_READ: RequestReads = { copies: [], receipts: NO_RECEIPTS, page: undefined };

/** Reads what a request asks for, all at once. It rejects with a KvError, and does not throw. */
export function readForRequest(
  parts: RequestReadParts,
  { address, load }: Partition,
  request: PartitionRequest,
): Eventually<RequestReads> {
  const { state, filter } = parts;
  const asked = request.kind === 'offer' ? request.basis : request;
  const keys = 'keys' in asked ? asked.keys : NONE;
  const range = 'range' in asked ? asked.range : undefined;
  const ids = 'ids' in asked ? asked.ids.filter((id) => !filter.isAbsent(id)) : NONE;
  if (keys.length + ids.length === 0 && range === undefined)
    return load === undefined ? NOTHING_READ : whenReady(load(), () => NOTHING_READ);
  const wantsValues = 'wantsValues' in request ? request.wantsValues : request.kind === 'prepare';
  const reads: Eventually<unknown>[] = [load?.()];
  const copies: PartitionState['copies'][number][] = [];
  const receipts: Receipt[] = [];
  let page: PartitionPage | undefined;
  // Most requests read one key, and need none of the promises that several do.
  if (keys.length === 1)
    reads.push(state.copyOf(address, keys[0]!, wantsValues).then((copy) => copies.push(copy)));
  else if (keys.length > 0) reads.push(readCopies(state, { address, keys, wantsValues }, copies));
  for (const id of ids.length > 0 && filter.mayHaveLostIds ? [LOST_IDS, ...ids] : ids) {
    const key = stateKey(STATE_KIND.receipt, address, id);
    const found = whenReady(state.get(key), (value) => {
      const receipt = value instanceof Uint8Array ? decodeReceipt(key, value) : undefined;
      if (value !== undefined) receipts.push(receipt ?? damagedReceipt(id, Infinity));
    });
    reads.push(found);
  }
  if (range !== undefined)
    reads.push(parts.readRange(address, range).then((read) => (page = read)));
  const waiting = reads.filter((read) => read instanceof Promise);
  if (waiting.length === 0) return { copies, receipts, page };
  if (waiting.length === 1) return waiting[0]!.then(() => ({ copies, receipts, page }));
  // Wait even after a failure: a load that outlived the mutex could overwrite a newer head.
  return Promise.allSettled(waiting).then((results) => {
    for (const read of results) if (read.status === 'rejected') throw read.reason;
    return { copies, receipts, page };
  });
}

/**
 * Returns the receipts of some ids, from the entries that were read and those that the head keeps.
 * @throws KvError KV_CORRUPT if one of them is unreadable, or may be lost
 */
export function receiptsFor(
  ids: readonly Uint8Array[],
  stored: readonly Receipt[],
  kept = NO_RECEIPTS,
): readonly Receipt[] {
  if (ids.length === 0 || stored.length + kept.length === 0) return NO_RECEIPTS;
  const concerns = ({ id: own, untilMs }: Receipt): boolean =>
    ids.some((id) =>
      isLostIds(own)
        ? !isUserId(id) && timeOfId(id) + SERIAL_LIMITS.retryMs <= untilMs
        : equalBytes(id, own),
    );
  const found = [...stored, ...kept].filter(concerns);
  if (found.some(isDamaged))
    throw new KvError('KV_CORRUPT', 'the stored result of this id is unreadable');
  return found;
}

/** @throws KvError KV_VALUE_TOO_LARGE if a reply cannot hold so many bytes */
export function checkSize(bytes: number): void {
  if (bytes > SERIAL_LIMITS.readBytes)
    throw new KvError(
      'KV_VALUE_TOO_LARGE',
      `a transaction can read at most ${formatSize(SERIAL_LIMITS.readBytes)}, but its keys hold at least ${formatSize(bytes)}; use fewer conditions`,
    );
}

interface CopyQuery {
  readonly address: PartitionAddress;
  readonly keys: readonly Uint8Array[];
  readonly wantsValues: boolean;
}

/** Reads a few keys at a time, so that a small request cannot load far more than a reply holds. */
async function readCopies(
  state: StateStore,
  { address, keys, wantsValues }: CopyQuery,
  copies: PartitionState['copies'][number][],
): Promise<void> {
  let bytes = 0;
  while (copies.length < keys.length) {
    const some = keys.slice(copies.length, copies.length + SERIAL_LIMITS.readKeys);
    for (const copy of await Promise.all(
      some.map((key) => state.copyOf(address, key, wantsValues)),
    )) {
      copies.push(copy);
      if (copy instanceof Uint8Array) bytes += copy.length;
    }
    checkSize(bytes);
  }
}
