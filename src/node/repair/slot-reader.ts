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

export interface SlotReaderParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly store: Pick<RepairStore, 'scan' | 'floors' | 'checkSlot'>;
  readonly ownId: NodeId;
  /** Has a copy that cannot be read replaced by what a quorum of the other owners holds. */
  readonly heal: (copy: DataKey) => void;
}

/**
 * Tells which copies a replica holds of slots, as sums or as lists. A slot with a copy that cannot be read is not complete any more,
 * and the copy is healed by the others, beside the repair.
 */
export class SlotReader {
  readonly #parts: SlotReaderParts;

  constructor(parts: SlotReaderParts) {
    this.#parts = parts;
  }

  /** The sums of the first of some slots, as many as one question may take; undefined for one that is too much by itself. */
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
      // Slots are mostly alike: what would be read of one more would be for nothing.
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
          // Not as the others sum it, whatever they hold: it is to be listed.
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

  /** The copies of a slot, or of parts of it, one page after the other. */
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
    const [floor] = store.floors.within(namespace, { from: slot, to: slot + 1 });
    const until = left === 0 ? last : undefined;
    return { kind: 'listed', copies, unreadable, floorMs: floor?.value ?? 0, until };
  }

  /** The records of runs of slots, as many as one answer takes; those that cannot be read are left to lists. */
  async scan(
    namespace: number,
    { runs, after, pageBytes }: Omit<Question<'scan'>, 'kind'>,
  ): Promise<Pick<Extract<RepairReply, { kind: 'scanned' }>, 'copies' | 'until'>> {
    const { store, clock } = this.#parts;
    const untilMs = clock.monotonicMs() + REPAIR_LIMITS.sumMs;
    const mostBytes = Math.min(pageBytes, REPAIR_LIMITS.batchBytes);
    const copies: SentCopy[] = [];
    let bytes = 0;
    for (const run of runs) {
      const range = behind(runKeys(namespace, run), after);
      if (compareBytes(range.gte, range.lt) >= 0) continue;
      for await (const { key, value } of store.scan(range)) {
        bytes += key.length + value.length;
        const last = copies.at(-1)?.dataKey;
        const isFull = bytes > mostBytes || copies.length === REPAIR_LIMITS.listKeys;
        if (last !== undefined && isFull) return { copies, until: last };
        const record = decodeRecord(key, value);
        if (typeof record !== 'object') await this.#meet(key, record);
        // Whether a tombstone of that age has gone already must make no difference to anybody.
        else if (!record.tombstone || record.version.ms > store.floors.ofKey(key))
          copies.push({ dataKey: key, record: value });
        if (clock.monotonicMs() >= untilMs) return { copies, until: key };
      }
    }
    return { copies, until: undefined };
  }

  /** The driver deletes other replicas' records that are below this floor and not listed, so the list must be complete. @throws KvError */
  async #vouchFor(namespace: number, slot: number): Promise<void> {
    const { store } = this.#parts;
    const state = await store.checkSlot(namespace, slot);
    if (state === 'corrupt') await store.floors.reset(namespace, slot);
    const [floor] = store.floors.within(namespace, { from: slot, to: slot + 1 });
    if (state === 'unknown' && (floor?.value ?? 0) > 0)
      throw new KvError('KV_NOT_READY', 'the hash grid of this node is still being computed');
  }

  async #meet(dataKey: Uint8Array, why: 'corrupt' | 'unknown-format'): Promise<void> {
    const { store, heal } = this.#parts;
    const copy = decodeDataKey(dataKey);
    await store.floors.reset(copy.namespace, slotOf(copy.token));
    if (why === 'corrupt') heal(copy);
  }
}

/** What of a range comes after a key. */
function behind(range: BoundedKeys, after: Uint8Array | undefined): BoundedKeys {
  if (after === undefined || compareBytes(after, range.gte) < 0) return range;
  return { ...range, gte: keyAfter(after) };
}

const TWO_32 = 0x1_0000_0000;
/** What stands before the data key: version, checksum, tombstone. */
const HEADER = 21;

// Hashing is synchronous, so one buffer serves all: nothing is allocated but the hash.
const buffer = new Uint8Array(HEADER + 9 + LIMITS.keyBytes);

/**
 * A 64-bit hash of one copy under a seed: the same on every replica for copies that a list would show as equal. The seed is fresh
 * for every comparison: two copies that collide under one do not under the next.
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
  // A loop, because keys are short, and `set` costs as much as the hash.
  for (let i = 0; i < dataKey.length; i++) input[HEADER + i] = dataKey[i] ?? 0;
  return hash64(input, seed, length);
}

/** A hash of a copy that its holder cannot read: no other replica has the same for its own. */
function unreadableHash(dataKey: Uint8Array, holder: NodeId, seed: Hash64): Hash64 {
  return hash64(concatBytes(utf8Encode(holder), dataKey), seed);
}

const NO_KEY = new Uint8Array(0);

/** A range of keys with both ends. */
type BoundedKeys = Required<Pick<KeyRange, 'gte' | 'lt'>>;

/** The keys of all records of one slot of a namespace, or of some of its parts. */
function slotKeys(namespace: number, slot: number, parts: PartRun = WHOLE_SLOT): BoundedKeys {
  const first = (token: number): Uint8Array =>
    token === RING_SIZE
      ? encodeDataKey({ namespace: namespace + 1, token: 0, key: NO_KEY })
      : encodeDataKey({ namespace, token, key: NO_KEY });
  const { start, end } = tokensOfParts(slot, parts);
  return { gte: first(start), lt: first(end) };
}

/** The keys of all records of a run of slots of a namespace. */
function runKeys(namespace: number, { from, to }: SlotRun): BoundedKeys {
  return { gte: slotKeys(namespace, from).gte, lt: slotKeys(namespace, to - 1).lt };
}
