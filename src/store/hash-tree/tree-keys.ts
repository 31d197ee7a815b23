import { LEAF_COUNT, PAGE_COUNT, PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import type { KeyBounds } from '../../core/hash-tree/spans.js';
import { slotOf } from '../../core/ring/token.js';
import {
  DATA_KEYS,
  DATA_PREFIX,
  decodeDataKey,
  namespaceOfData,
  tokenOfData,
} from '../../core/version/data-key.js';
import type { KeyRange } from '../../env/storage.js';
import { readU32be, readU48be, writeU32be, writeU48be } from '../../stdx/bytes.js';
import { dataOfSlots } from '../data-range.js';

const PREFIX = 0x67;
const DELTA = 0x64;
const SEARCH = 0x66;
const SPAN = 0x6b;
const PAGE = 0x70;
const STATE = 0x73;
const UNKNOWN = 0x75;

/** The key of the tree state, `g | s`. See docs/internals/storage-format.md. */
export const STATE_KEY = Uint8Array.of(PREFIX, STATE);

/** The key of the position of the search for large slots, `g | f`. */
export const SEARCH_KEY = Uint8Array.of(PREFIX, SEARCH);

export const SPANS = rangeOfKind(SPAN);
export const DELTAS = rangeOfKind(DELTA);
export const PAGES = rangeOfKind(PAGE);
export const UNKNOWN_PAGES = rangeOfKind(UNKNOWN);

/** A namespace and a slot combined into one number. */
export type SlotId = number;

export function slotIdOf(namespace: number, slot: number): SlotId {
  return namespace * LEAF_COUNT + slot;
}

/** Returns the slot of a data key, or of a span's start. */
export function slotIdOfData(dataKey: Uint8Array): SlotId {
  return slotIdOf(namespaceOfData(dataKey), slotOf(tokenOfData(dataKey)));
}

/** Reverses `slotIdOf`. */
export function slotOfId(id: SlotId): { readonly namespace: number; readonly slot: number } {
  return { namespace: Math.floor(id / LEAF_COUNT), slot: id % LEAF_COUNT };
}

/** Returns the key range of a slot's records. */
export function dataOfSlot(id: SlotId): KeyBounds {
  const { namespace, slot } = slotOfId(id);
  return dataOfSlots(namespace, { from: slot, to: slot + 1 });
}

/** A namespace and a page number combined into one number that sorts in data key order. */
export type PageId = number;

/** Page ids reserved per namespace, enough for the finest tree that the format allows. */
const PAGE_ROOM = 2 ** 19;
const LEAF_TOKENS = 2 ** 32 / LEAF_COUNT;

export function pageIdOf(namespace: number, leaf: number): PageId {
  return namespace * PAGE_ROOM + Math.floor(leaf / PAGE_LEAVES);
}

export function namespaceOf(id: PageId): number {
  return Math.floor(id / PAGE_ROOM);
}

/** Returns the first leaf of a page. A leaf's `place` is its offset from this leaf. */
export function firstLeafOf(id: PageId): number {
  return (id % PAGE_ROOM) * PAGE_LEAVES;
}

/** Returns the next page, moving to the next namespace after the last one. */
export function pageAfter(id: PageId): PageId {
  return (id + 1) % PAGE_ROOM < PAGE_COUNT ? id + 1 : (namespaceOf(id) + 1) * PAGE_ROOM;
}

/** The key of a batch's delta: `g | d | sequence u48be`. */
export function deltaKey(sequence: number): Uint8Array {
  const key = new Uint8Array(8);
  key.set(DELTAS.gte);
  writeU48be(key, 2, sequence);
  return key;
}

export function sequenceOfDelta(key: Uint8Array): number {
  return readU48be(key, 2);
}

/** The key of a page: `g | p | namespace u32be | page u32be`. */
export function pageKey(id: PageId): Uint8Array {
  return keyOf(PAGE, id);
}

/** The key that flags a page for recomputation: `g | u | namespace u32be | page u32be`. */
export function unknownKey(id: PageId): Uint8Array {
  return keyOf(UNKNOWN, id);
}

/** Reverses `pageKey` or `unknownKey`. */
export function pageIdOfKey(key: Uint8Array): PageId {
  return readU32be(key, 2) * PAGE_ROOM + readU32be(key, 6);
}

/** Returns the page that covers a data key. */
export function pageIdOfData(dataKey: Uint8Array): PageId {
  const { namespace, token } = decodeDataKey(dataKey);
  return pageIdOf(namespace, Math.floor(token / LEAF_TOKENS));
}

/** Returns the key range of a page's records. */
export function dataOf(id: PageId): KeyRange {
  return { gte: dataFrom(id).gte, lt: dataFrom(pageAfter(id)).gte };
}

/** Returns the key range of the records in this page and all later ones. */
export function dataFrom(id: PageId): KeyRange {
  const namespace = namespaceOf(id);
  if (namespace > 0xffff_ffff) return { gte: DATA_KEYS.lt, lt: DATA_KEYS.lt };
  const gte = new Uint8Array(9);
  gte[0] = DATA_PREFIX;
  writeU32be(gte, 1, namespace);
  writeU32be(gte, 5, firstLeafOf(id) * LEAF_TOKENS);
  return { gte, lt: DATA_KEYS.lt };
}

function keyOf(kind: number, id: PageId): Uint8Array {
  const key = new Uint8Array(10);
  key[0] = PREFIX;
  key[1] = kind;
  writeU32be(key, 2, namespaceOf(id));
  writeU32be(key, 6, id % PAGE_ROOM);
  return key;
}

function rangeOfKind(kind: number): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  return { gte: Uint8Array.of(PREFIX, kind), lt: Uint8Array.of(PREFIX, kind + 1) };
}
