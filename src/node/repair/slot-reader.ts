import { KvError } from '../../core/errors.js';
import type { LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import type { KeyBounds, Span } from '../../core/hash-tree/spans.js';
import { LIMITS } from '../../core/limits.js';
import type { RecordDigest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ListedCopy } from '../../core/repair/compare-copies.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type {
  RepairRequestBody,
  RepairReply,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import { isInParts, PartSums } from '../../core/repair/slot-parts.js';
import { slotOf } from '../../core/ring/token.js';
import { decodeDataKey, tokenOfData, type DataKey } from '../../core/version/data-key.js';
import { digestOf, decodeRecord, type DecodedHead } from '../../core/version/record-codec.js';
import type { Clock } from '../../env/clock.js';
import type { PageEntry } from '../../env/storage.js';
import { compareBytes, concatBytes, utf8Encode, writeU32be } from '../../stdx/bytes.js';
import { hash64, type Hash64 } from '../../stdx/hash64.js';
import {
  checkServed,
  dataOfSlots,
  keyAfter,
  readCopy,
  type HashedHead,
  type HashTree,
  type ReadCost,
  type ReadOutcome,
  type SlotState,
} from '../../store/api/access.js';
import { isWholeValue, slotIdOf } from '../../store/api/format.js';
import type { RepairStore } from './repair-store.js';

type Reply<K extends RepairReply['kind']> = Extract<RepairReply, { readonly kind: K }>;
type RequestOf<K extends RepairRequestBody['kind']> = Extract<
  RepairRequestBody,
  { readonly kind: K }
>;

/** A page is assumed to hold records of at least this size, with their keys. */
const SMALL_RECORD_BYTES = 128;

export interface SlotReaderParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly store: Pick<RepairStore, 'readPage' | 'read' | 'watermarks' | 'corruptRecords'>;
  readonly hashTree: Pick<HashTree, 'spans' | 'readLimit'>;
  readonly ownId: NodeId;
  /** Starts healing an unreadable record from a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
}

/** What a request is about, and the monotonic time at which it stops waiting for the read limit. */
export interface ReadScope {
  readonly namespace: number;
  readonly deadlineMs: number;
}

/** A listing in progress. */
interface OpenListing {
  readonly copies: ListedCopy[];
  readonly unreadable: Uint8Array[];
  last: Uint8Array | undefined;
  keyBytes: number;
}

/**
 * Reads a replica's slots as sums, spans, listings or full records. Only `fetch` and `scan` read
 * values. An unreadable record resets its slot's watermark, and a corrupt one is healed in the
 * background.
 */
export class SlotReader {
  readonly #parts: SlotReaderParts;

  constructor(parts: SlotReaderParts) {
    this.#parts = parts;
  }

  /** Sums as many leading slots as fit in one request. Returns undefined for a large slot. */
  async sums(
    { namespace, deadlineMs }: ReadScope,
    { slots, seed }: Pick<RequestOf<'sums'>, 'slots' | 'seed'>,
  ): Promise<readonly (LeafHashes | undefined)[]> {
    const { hashTree, clock, ownId } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const summed: (LeafHashes | undefined)[] = [];
    let left: number = REPAIR_LIMITS.sumKeys;
    for (const slot of slots) {
      const heads = await hashTree.spans.smallSlot(slotIdOf(namespace, slot), deadlineMs);
      const sums = new PartSums();
      for (const { key, record } of heads ?? []) {
        if (typeof record === 'string') await this.#onUnreadable(key, record);
        // An unreadable record forces a mismatch with every other replica, so that it is listed.
        const hash =
          typeof record === 'string'
            ? unreadableHash(key, ownId, seed)
            : copyHash(key, record, seed);
        sums.add(tokenOfData(key), hash);
      }
      summed.push(heads && sums.sums());
      left -= heads?.length ?? 0;
      if (left <= 0 || clock.monotonicMs() >= untilMs) break;
    }
    return summed;
  }

  /** Returns one page of a slot's spans. */
  async spans(
    { namespace, deadlineMs }: ReadScope,
    { slot, from }: Omit<RequestOf<'spans'>, 'kind'>,
  ): Promise<Reply<'spans'>> {
    const all = await this.#parts.hashTree.spans.spans(slotIdOf(namespace, slot), deadlineMs);
    const spans: Span[] = [];
    if (all === undefined) return { kind: 'spans', spans, next: undefined };
    let bytes = 0;
    for (let index = from === undefined ? 0 : all.indexOf(from); index < all.length; index++) {
      const span = all.at(index);
      if (spans.length === REPAIR_LIMITS.spans || bytes >= REPAIR_LIMITS.batchBytes)
        return { kind: 'spans', spans, next: span.start };
      spans.push(span);
      bytes += span.start.length;
    }
    return { kind: 'spans', spans, next: undefined };
  }

  /** Lists a slot, and further ones until a single fetch could not take their records. */
  async list(scope: ReadScope, request: Omit<RequestOf<'list'>, 'kind'>): Promise<Reply<'listed'>> {
    const { clock } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const first = await this.#listSlot(scope, request);
    const more: Reply<'listed'>[] = [];
    let left: number = REPAIR_LIMITS.fetchKeys;
    for (const further of request.more ?? []) {
      const { copies, unreadable } = more.at(-1) ?? first;
      left -= copies.length + unreadable.length;
      if (left <= 0 || clock.monotonicMs() >= untilMs) break;
      more.push(await this.#listSlot(scope, { after: undefined, ...further }));
    }
    return more.length === 0 ? first : { ...first, more };
  }

  /** Lists one page of the records in a slot, or in some of its parts or keys. */
  async #listSlot(
    scope: ReadScope,
    request: Omit<RequestOf<'list'>, 'kind'>,
  ): Promise<Reply<'listed'>> {
    const { hashTree, store } = this.#parts;
    const { namespace, deadlineMs } = scope;
    const { slot, parts } = request;
    const listing: OpenListing = { copies: [], unreadable: [], last: undefined, keyBytes: 0 };
    const { gte: first, lt } = boundsOf(namespace, request);
    let gte = first;
    let until: Uint8Array | undefined;
    while (until === undefined && compareBytes(gte, lt) < 0) {
      const { heads, end, state } = await hashTree.spans.around(gte, deadlineMs);
      for (const head of heads) {
        if (compareBytes(head.key, gte) < 0 || compareBytes(head.key, lt) >= 0) continue;
        if (parts.length > 0 && !isInParts(parts, tokenOfData(head.key))) continue;
        if (isFull(listing)) {
          until = listing.last;
          break;
        }
        await this.#add(listing, head, deadlineMs);
      }
      await this.#checkComplete(namespace, slot, state);
      gte = end;
    }
    const { copies, unreadable } = listing;
    const watermarkMs = store.watermarks.ofSlot(namespace, slot);
    return { kind: 'listed', copies, unreadable, watermarkMs, until };
  }

  /**
   * Reads as many leading records as fit in one reply.
   * @throws KvError KV_CORRUPT if a value is corrupt, which the next listing then reports
   */
  async fetch(
    dataKeys: readonly Uint8Array[],
    deadlineMs: number,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const records: (Uint8Array | undefined)[] = [];
    const corrupt: Uint8Array[] = [];
    const readAll = async (cost: ReadCost): Promise<void> => {
      for (const dataKey of dataKeys) {
        const outcome = await this.#read(dataKey, deadlineMs);
        if (outcome.kind === 'corrupt') corrupt.push(dataKey);
        const record = outcome.kind === 'found' ? outcome.record.encoded : undefined;
        cost.entries += 1;
        cost.bytes += record?.length ?? 0;
        if (records.length > 0 && cost.bytes > REPAIR_LIMITS.batchBytes) break;
        records.push(record);
      }
    };
    await this.#parts.hashTree.readLimit.read(deadlineMs, readAll);
    for (const dataKey of corrupt) await this.#onUnreadable(dataKey, 'corrupt');
    // Skipping the record would let the repair complete while other replicas lack it.
    if (corrupt.length > 0) throw new KvError('KV_CORRUPT', 'the stored record is unreadable');
    return records;
  }

  /**
   * Returns one page of the records in the slot runs. Skips unreadable records, which `list`
   * reports.
   */
  async scan(
    namespace: number,
    { runs, after, pageBytes }: Omit<RequestOf<'scan'>, 'kind'>,
  ): Promise<Pick<Extract<RepairReply, { kind: 'scanned' }>, 'copies' | 'until'>> {
    const { store, clock } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const copies: SentCopy[] = [];
    let maxBytes = Math.min(pageBytes, REPAIR_LIMITS.batchBytes);
    let limit = Math.min(REPAIR_LIMITS.scanKeys, Math.ceil(maxBytes / SMALL_RECORD_BYTES));
    let last: Uint8Array | undefined;
    for (const run of runs) {
      const range = behind(dataOfSlots(namespace, run), after);
      if (compareBytes(range.gte, range.lt) >= 0) continue;
      if (last !== undefined && clock.monotonicMs() >= untilMs) return { copies, until: last };
      const { entries, until } = await store.readPage({
        maxBytes,
        limit,
        asStored: true,
        ...range,
      });
      const over = entries.findIndex(({ key, value, savedBytes }, at) => {
        maxBytes -= key.length + value.length + savedBytes;
        return maxBytes < 0 && (at > 0 || last !== undefined);
      });
      const fitting = over < 0 ? entries : entries.slice(0, over);
      copies.push(...(await this.copiesOf(fitting)));
      last = fitting.at(-1)?.key ?? last;
      if (over >= 0) return { copies, until: last };
      if (until !== undefined) return { copies, until };
      limit -= entries.length;
    }
    return { copies, until: undefined };
  }

  /** Verifies records that were read as stored, and returns those that a bulk copy sends. */
  async copiesOf(entries: readonly PageEntry[]): Promise<SentCopy[]> {
    const { watermarks } = this.#parts.store;
    const copies: SentCopy[] = [];
    for (const { key, value, savedBytes } of entries) {
      const record = savedBytes === 0 ? decodeRecord(key, value) : undefined;
      if (record === undefined && isWholeValue(key, value, value.length))
        copies.push({ dataKey: key, record: value, savedBytes });
      else if (typeof record !== 'object') await this.#onUnreadable(key, record ?? 'corrupt');
      // Skip purgeable records, so that the result is the same whether or not they were purged.
      else if (!watermarks.isPurgeable(key, record)) copies.push({ dataKey: key, record: value });
    }
    return copies;
  }

  async #add(listing: OpenListing, head: HashedHead, deadlineMs: number): Promise<void> {
    const { key } = head;
    const record = this.#parts.store.corruptRecords.isSuspect(key)
      ? await this.#checkValue(head, deadlineMs)
      : head.record;
    listing.last = key;
    listing.keyBytes += key.length;
    if (typeof record === 'object') listing.copies.push({ dataKey: key, digest: digestOf(record) });
    else {
      await this.#onUnreadable(key, record);
      listing.unreadable.push(key);
    }
  }

  /**
   * Reads the value of a suspect record, because an intact head does not show that the value is
   * corrupt.
   */
  async #checkValue({ key, record }: HashedHead, deadlineMs: number): Promise<DecodedHead> {
    if (typeof record === 'string') return record;
    return await this.#parts.hashTree.readLimit.read(deadlineMs, async (cost) => {
      cost.bytes += record.encodedBytes;
      return (await this.#read(key, deadlineMs)).kind === 'corrupt' ? 'corrupt' : record;
    });
  }

  async #read(dataKey: Uint8Array, deadlineMs: number): Promise<ReadOutcome> {
    const outcome = await readCopy(this.#parts.store, decodeDataKey(dataKey), deadlineMs);
    checkServed(outcome);
    return outcome;
  }

  /**
   * Checks that a listing is complete, because the driver deletes unlisted records below this
   * watermark from other replicas.
   * @throws KvError
   */
  async #checkComplete(namespace: number, slot: number, state: SlotState): Promise<void> {
    const { watermarks } = this.#parts.store;
    if (state === 'corrupt') await watermarks.reset(namespace, slot);
    if (state !== 'intact' && watermarks.ofSlot(namespace, slot) > 0)
      throw new KvError('KV_NOT_READY', 'this node is still building its hash tree');
  }

  async #onUnreadable(dataKey: Uint8Array, why: 'corrupt' | 'unknown-format'): Promise<void> {
    const { store, heal } = this.#parts;
    const copy = decodeDataKey(dataKey);
    await store.watermarks.reset(copy.namespace, slotOf(copy.token));
    if (why === 'corrupt') heal(copy);
  }
}

function isFull({ copies, unreadable, keyBytes }: OpenListing): boolean {
  const { listKeys, batchBytes } = REPAIR_LIMITS;
  return copies.length + unreadable.length >= listKeys || keyBytes >= batchBytes;
}

/** Returns the keys of the slot that a listing still has to cover. */
function boundsOf(
  namespace: number,
  { slot, after, range }: Omit<RequestOf<'list'>, 'kind'>,
): KeyBounds {
  const whole = dataOfSlots(namespace, { from: slot, to: slot + 1 });
  const { gte, lt } = range ?? whole;
  const inSlot = {
    gte: compareBytes(gte, whole.gte) > 0 ? gte : whole.gte,
    lt: compareBytes(lt, whole.lt) < 0 ? lt : whole.lt,
  };
  return behind(inSlot, after);
}

/** Returns the part of a range after a key. */
function behind(range: KeyBounds, after: Uint8Array | undefined): KeyBounds {
  if (after === undefined || compareBytes(after, range.gte) < 0) return range;
  return { ...range, gte: keyAfter(after) };
}

const TWO_32 = 0x1_0000_0000;
/** Bytes before the data key: version, checksum and tombstone flag. */
const HEADER = 21;

// Hashing is synchronous, so all calls can share one buffer.
const buffer = new Uint8Array(HEADER + 9 + LIMITS.keyBytes);

/**
 * Returns a seeded 64-bit hash of a record, equal on all replicas whose listings would match. Each
 * comparison uses a new seed, so a collision does not persist.
 */
export function copyHash(
  dataKey: Uint8Array,
  { version, checksum, tombstone }: Pick<RecordDigest, 'version' | 'checksum' | 'tombstone'>,
  seed: Hash64,
): Hash64 {
  const length = HEADER + dataKey.length;
  const input = length <= buffer.length ? buffer : new Uint8Array(length);
  const high = Math.floor(version.ms / TWO_32);
  writeU32be(input, 0, high * 0x1_0000 + version.logical);
  writeU32be(input, 4, version.ms % TWO_32);
  writeU32be(input, 8, version.writerHi);
  writeU32be(input, 12, version.writerLo);
  writeU32be(input, 16, checksum);
  input[20] = tombstone ? 1 : 0;
  // Keys are short, so a loop beats `set`, which costs as much as the hash.
  for (let i = 0; i < dataKey.length; i++) input[HEADER + i] = dataKey[i] ?? 0;
  return hash64(input, seed, length);
}

/** Hashes an unreadable record with its holder's id, so that it matches no other replica. */
function unreadableHash(dataKey: Uint8Array, holder: NodeId, seed: Hash64): Hash64 {
  return hash64(concatBytes(utf8Encode(holder), dataKey), seed);
}
