import { isOpenKey } from '../../core/serial/state-format.js';
import type { BatchOperation, SeenEntry, Storage } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { cacheHash } from '../../stdx/byte-cache.js';
import { ByteMap } from '../../stdx/byte-map.js';
import { readU32be } from '../../stdx/bytes.js';
import type { BackgroundWrite, Move } from './collector/evacuation.js';
import type { FrameOperation } from './frame.js';
import {
  decodeIndexEntry,
  HEAD_BYTES,
  INLINE_BYTES,
  isPlainValue,
  isSamePlace,
} from './index-entry.js';
import type { KnownPlace, PlaceCache } from './place-cache.js';
import type { ProposalEntries } from './proposal-entries.js';

export interface LocatorParts {
  readonly index: Storage;
  readonly places: PlaceCache;
  readonly proposals: ProposalEntries;
  readonly isRebuildable: () => boolean;
}

/** A key of the frame being built. */
export interface LocatedKey {
  readonly key: Uint8Array;
  readonly hash: number;
  readonly isProposal: boolean;
  /** The key is unlikely to be used soon, so caching it would only evict useful entries. */
  readonly isCold: boolean;
  /** The location of its latest record. */
  place: KnownPlace;
  /** Its last change to the index, once the frame has one. */
  entry: BatchOperation | undefined;
}

/**
 * Finds the records that the operations of one frame replace. No other frame may be in flight, so
 * the index is current.
 */
export class Locator {
  /** The frame's operations. */
  readonly operations: FrameOperation[] = [];
  /** The key of each record operation, by position. Operations on the same key share it. */
  readonly records: (LocatedKey | undefined)[] = [];
  readonly #parts: LocatorParts;
  readonly #segment: number;
  readonly #located = new ByteMap<LocatedKey>();
  #unknown: LocatedKey[] = [];

  /** @param segment the segment that gets the frame */
  constructor(parts: LocatorParts, segment: number) {
    this.#parts = parts;
    this.#segment = segment;
  }

  /** Builds `operations` and `records`. Returns a promise if it must read the index. */
  locate(writes: readonly BackgroundWrite[]): Promise<void> | undefined {
    if (writes.every(({ moves }) => moves.length === 0)) return this.#add(writes);
    return this.#addMoves(writes.flatMap(({ moves }) => moves)).then(() => this.#add(writes));
  }

  #add(writes: readonly BackgroundWrite[]): Promise<void> | undefined {
    for (const { operations } of writes)
      for (const operation of operations) {
        this.operations.push(operation.kind === 'put' ? this.#shared(operation) : operation);
        this.records.push(this.#recordOf(operation));
      }
    return this.#unknown.length > 0 ? this.#lookUp() : undefined;
  }

  /**
   * Lets a large record share the bytes of its proposal, on two conditions. They are in this segment,
   * so that segments stay independent. And its key has not changed since, so that positions still
   * order the changes of a key.
   */
  #shared(put: Extract<FrameOperation, { kind: 'put' }>): FrameOperation {
    const { key, value, original, within } = put;
    if (within === undefined || original !== undefined || value.length < INLINE_BYTES) return put;
    const { places, proposals } = this.#parts;
    const { place, frames = 0 } = proposals.held(within.key) ?? {};
    const isThere =
      typeof place === 'object' &&
      place.segment === this.#segment &&
      place.head !== undefined &&
      readU32be(place.head, HEAD_BYTES - 4) === within.checksum;
    if (!isThere || !places.isUnchanged(key, frames) || this.#located.get(key) !== undefined)
      return put;
    return { kind: 'put', key, value, sharedAt: place.position + within.offset };
  }

  #recordOf(operation: FrameOperation): LocatedKey | undefined {
    if (operation.kind === 'remove')
      return this.#find(operation.key, this.#placeIfCurrent(operation.removal?.seen));
    if (operation.kind !== 'put') return undefined;
    return this.#find(operation.key, operation.isNew === true ? 'none' : undefined);
  }

  #placeIfCurrent(seen: SeenEntry | undefined): KnownPlace | undefined {
    return seen && this.#parts.places.isUnchanged(seen.key, seen.frames) ? seen.place : undefined;
  }

  /**
   * Converts moves to puts, skipping records whose location has changed. These puts must go first
   * in the frame, so that another write to the same key wins.
   */
  async #addMoves(moves: readonly Move[]): Promise<void> {
    const records = moves.map((move) =>
      this.#find(move.key, move.isUnchanged?.(move.key) === true ? move.from : undefined),
    );
    await this.#lookUp();
    for (const [at, { key, value, original, from }] of moves.entries()) {
      const { place } = records[at]!;
      const isSame =
        typeof place === 'object' && typeof from === 'object'
          ? isSamePlace(place, from)
          : place === from;
      if (!isSame) continue;
      this.operations.push({ kind: 'put', key, value, original });
      this.records.push(records[at]);
    }
  }

  /** How the frame changes the bytes that compression saves. Call it before the frame is encoded. */
  addedSavings(): number {
    const latest = new Map<LocatedKey, number>();
    let bytes = 0;
    for (const [at, record] of this.records.entries()) {
      if (record === undefined) continue;
      const operation = this.operations[at]!;
      const { place } = record;
      const after = operation.kind === 'put' ? (operation.original?.savedBytes ?? 0) : 0;
      bytes += after - (latest.get(record) ?? (typeof place === 'object' ? place.savedBytes : 0));
      latest.set(record, after);
    }
    return bytes;
  }

  /** Adds the records' changes to a batch for the index. Call it when the frame is durable. */
  addEntries(entries: BatchOperation[]): void {
    const {
      proposals,
      places: { frames },
    } = this.#parts;
    for (const { entry, place, isProposal } of this.#located.values())
      if (entry !== undefined && !(isProposal && proposals.take(entry, { place, frames })))
        entries.push(entry);
  }

  /** Call it when the index has that batch. */
  finish(): void {
    const changed: LocatedKey[] = [];
    // The location of a skipped move may lack its head.
    for (const record of this.#located.values())
      if (record.entry !== undefined) changed.push(record);
    this.#parts.places.written(changed);
  }

  /** `stated` is the location that the caller vouches for. */
  #find(key: Uint8Array, stated: KnownPlace | undefined): LocatedKey {
    const earlier = this.#located.get(key);
    if (earlier !== undefined) return earlier;
    const { places, proposals } = this.#parts;
    const hash = cacheHash(key);
    const isProposal = isOpenKey(key);
    let known: KnownPlace | undefined;
    if (isProposal) known = proposals.placeOf(key);
    else if (stated !== 'none') known = places.locate(key, hash);
    const isCold = isProposal || (known === undefined && stated !== undefined);
    known ??= isProposal ? undefined : stated;
    const record = { key, hash, isProposal, isCold, place: known ?? 'none', entry: undefined };
    if (known === undefined) this.#unknown.push(record);
    this.#located.set(key, record);
    return record;
  }

  async #lookUp(): Promise<void> {
    const { index, proposals, isRebuildable } = this.#parts;
    const unknown = this.#unknown;
    if (unknown.length === 0) return;
    this.#unknown = [];
    if (!proposals.isLoaded && unknown.some(({ isProposal }) => isProposal)) await proposals.load();
    const held = await index.getMany(unknown.map(({ key }) => key));
    for (const [at, record] of unknown.entries()) {
      record.place = placeOf(record.key, held[at]);
      if (record.place === 'none' && held[at] !== undefined && isRebuildable())
        throw new StoreDamage('An index entry is damaged');
    }
  }
}

/** Returns a record's location if that needs no lookup. It omits the head of a large value. */
export function knownPlace(
  { places, proposals }: LocatorParts,
  key: Uint8Array,
): KnownPlace | undefined {
  return isOpenKey(key) ? proposals.placeOf(key) : places.locate(key, cacheHash(key));
}

/** Returns the location that an index entry points to. */
export function placeOf(key: Uint8Array, held: Uint8Array | undefined): KnownPlace {
  if (held === undefined) return 'none';
  if (isPlainValue(held)) return 'index';
  return decodeIndexEntry(key, held)?.place ?? 'none';
}
