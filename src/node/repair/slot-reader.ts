import { KvError } from '../../core/errors.js';
import type { LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import { LIMITS } from '../../core/limits.js';
import type { RecordDigest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ListedCopy } from '../../core/repair/compare-copies.js';
import type { RepairQuestion, RepairReply, SentCopy } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { PartSums, tokensOfParts, WHOLE_SLOT, type PartRun } from '../../core/repair/slot-parts.js';
import { RING_SIZE, slotOf } from '../../core/ring/token.js';
import {
  decodeDataKey,
  encodeDataKey,
  tokenOfData,
  type DataKey,
} from '../../core/version/data-key.js';
import { digestOf, decodeRecord } from '../../core/version/record-codec.js';
import type { Clock } from '../../env/clock.js';
import type { KeyRange } from '../../env/storage.js';
import { compareBytes, concatBytes, utf8Encode, writeU32be } from '../../stdx/bytes.js';
import { hash64, type Hash64 } from '../../stdx/hash64.js';
import { keyAfter } from '../store/background-store.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import type { RepairStore } from './repair-store.js';

type Question<K extends RepairQuestion['kind']> = Extract<RepairQuestion, { readonly kind: K }>;

/** A page is assumed to hold records of at least this size, with their keys. */
const SMALL_RECORD_BYTES = 128;
/**
 * How far the storage may read beyond a page. It omits records that are removed during the scan. If
 * more are, the copy ends early and the repair supplies the rest.
 */
const SPARE_RECORDS = 16;

export interface SlotReaderParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly store: Pick<RepairStore, 'scan' | 'watermarks' | 'checkSlot'>;
  readonly ownId: NodeId;
  /** Starts healing an unreadable record from a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
}

/**
 * Reads a replica's slots as sums, listings or full records. An unreadable record resets its slot's
 * watermark, and a corrupt one is healed in the background.
 */
export class SlotReader {
  readonly #parts: SlotReaderParts;

  constructor(parts: SlotReaderParts) {
    this.#parts = parts;
  }

  /**
   * Sums as many leading slots as fit in one request. Returns undefined for a slot that alone
   * exceeds the limits.
   */
  async sums(
    namespace: number,
    { slots, seed }: Pick<Question<'sums'>, 'slots' | 'seed'>,
  ): Promise<readonly (LeafHashes | undefined)[]> {
    const { store, clock } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const summed: (LeafHashes | undefined)[] = [];
    let left: number = REPAIR_LIMITS.sumKeys;
    let largest = 0;
    for (const slot of slots) {
      // Slots are similar in size, so the next one would probably not fit.
      if (left < largest) break;
      const before = left;
      const sums = new PartSums();
      for await (const { key, value } of store.scan({
        ...slotKeys(namespace, slot),
        limit: left,
      })) {
        left -= 1;
        const record = decodeRecord(key, value);
        if (typeof record === 'object') sums.add(tokenOfData(key), copyHash(key, record, seed));
        else {
          await this.#meet(key, record);
          // Force a mismatch with every other replica, so that the record is listed.
          sums.add(tokenOfData(key), unreadableHash(key, this.#parts.ownId, seed));
        }
        if (clock.monotonicMs() >= untilMs) left = 0;
        if (left === 0) break;
      }
      if (left === 0) return summed.length === 0 ? [undefined] : summed;
      await store.checkSlot(namespace, slot);
      summed.push(sums.sums());
      largest = Math.max(largest, before - left);
    }
    return summed;
  }

  /** Lists one page of the records in a slot, or in parts of it. */
  async list(
    namespace: number,
    { slot, after, parts }: Pick<Question<'list'>, 'slot' | 'after' | 'parts'>,
  ): Promise<Extract<RepairReply, { kind: 'listed' }>> {
    const { store } = this.#parts;
    const copies: ListedCopy[] = [];
    const unreadable: Uint8Array[] = [];
    let last: Uint8Array | undefined;
    let left: number = REPAIR_LIMITS.listKeys;
    for (const run of parts.length === 0 ? [WHOLE_SLOT] : parts) {
      const range = { ...behind(slotKeys(namespace, slot, run), after), limit: left };
      if (left === 0 || compareBytes(range.gte, range.lt) >= 0) continue;
      for await (const { key, value } of store.scan(range)) {
        left -= 1;
        last = key;
        const record = decodeRecord(key, value);
        if (typeof record === 'object') copies.push({ dataKey: key, digest: digestOf(record) });
        else {
          await this.#meet(key, record);
          unreadable.push(key);
        }
      }
    }
    await this.#vouchFor(namespace, slot);
    const [floor] = store.watermarks.within(namespace, { from: slot, to: slot + 1 });
    const until = left === 0 ? last : undefined;
    return { kind: 'listed', copies, unreadable, floorMs: floor?.value ?? 0, until };
  }

  /**
   * Returns one page of the records in the slot runs. Skips unreadable records, which `list`
   * reports.
   */
  async scan(
    namespace: number,
    { runs, after, pageBytes }: Omit<Question<'scan'>, 'kind'>,
  ): Promise<Pick<Extract<RepairReply, { kind: 'scanned' }>, 'copies' | 'until'>> {
    const { store, clock } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const mostBytes = Math.min(pageBytes, REPAIR_LIMITS.batchBytes);
    const copies: SentCopy[] = [];
    let bytes = 0;
    let left = Math.min(REPAIR_LIMITS.listKeys, Math.ceil(mostBytes / SMALL_RECORD_BYTES));
    for (const run of runs) {
      const range = behind(runKeys(namespace, run), after);
      if (compareBytes(range.gte, range.lt) >= 0) continue;
      for await (const { key, value } of store.scan({ limit: left + SPARE_RECORDS, ...range })) {
        bytes += key.length + value.length;
        const last = copies.at(-1)?.dataKey;
        if (last !== undefined && bytes > mostBytes) return { copies, until: last };
        const record = decodeRecord(key, value);
        if (typeof record !== 'object') await this.#meet(key, record);
        // Skip tombstones at or below the watermark, so that the result is the same whether or not
        // they were purged.
        else if (!record.tombstone || record.version.ms > store.watermarks.ofKey(key))
          copies.push({ dataKey: key, record: value });
        left -= 1;
        if (left === 0 || clock.monotonicMs() >= untilMs) return { copies, until: key };
      }
    }
    return { copies, until: undefined };
  }

  /**
   * Checks that a listing is complete, because the driver deletes unlisted records below this
   * watermark from other replicas.
   * @throws KvError
   */
  async #vouchFor(namespace: number, slot: number): Promise<void> {
    const { store } = this.#parts;
    const state = await store.checkSlot(namespace, slot);
    if (state === 'corrupt') await store.watermarks.reset(namespace, slot);
    const [floor] = store.watermarks.within(namespace, { from: slot, to: slot + 1 });
    if (state === 'unknown' && (floor?.value ?? 0) > 0)
      throw new KvError('KV_NOT_READY', 'this node is still building its hash tree');
  }

  async #meet(dataKey: Uint8Array, why: 'corrupt' | 'unknown-format'): Promise<void> {
    const { store, heal } = this.#parts;
    const copy = decodeDataKey(dataKey);
    await store.watermarks.reset(copy.namespace, slotOf(copy.token));
    if (why === 'corrupt') heal(copy);
  }
}

/** Returns the part of a range after a key. */
function behind(range: BoundedKeys, after: Uint8Array | undefined): BoundedKeys {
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

const NO_KEY = new Uint8Array(0);

/** A key range with both bounds. */
type BoundedKeys = Required<Pick<KeyRange, 'gte' | 'lt'>>;

/** Returns the key range of one slot in a namespace, or of some of its parts. */
function slotKeys(namespace: number, slot: number, parts: PartRun = WHOLE_SLOT): BoundedKeys {
  const first = (token: number): Uint8Array =>
    token === RING_SIZE
      ? encodeDataKey({ namespace: namespace + 1, token: 0, key: NO_KEY })
      : encodeDataKey({ namespace, token, key: NO_KEY });
  const { start, end } = tokensOfParts(slot, parts);
  return { gte: first(start), lt: first(end) };
}

/** Returns the key range of a run of slots in a namespace. */
function runKeys(namespace: number, { from, to }: SlotRun): BoundedKeys {
  return { gte: slotKeys(namespace, from).gte, lt: slotKeys(namespace, to - 1).lt };
}
