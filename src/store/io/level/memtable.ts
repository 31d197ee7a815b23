import type { BatchOperation } from '../../../env/storage.js';
import { assert } from '../../../stdx/assert.js';
import { copyOf, type Cursor, type FoundEntry } from './cursor.js';
import { bloomHash, type BloomKey } from './tables/bloom-filter.js';

/** An address is a chunk number and an offset in 4-byte words. */
const OFFSET_BITS = 16;
const OFFSET_MASK = (1 << OFFSET_BITS) - 1;
const CHUNK_WORDS = 1 << OFFSET_BITS;
const MAX_HEIGHT = 12;

/** A node is `key length << 4 | height`, its newest version, one link per level, and the key. */
const SHAPE = 0;
const NEWEST = 1;
const LINKS = 2;
/** A version is its batch, the version before it, the value's length, and the value. */
const BATCH = 0;
const OLDER = 1;
const LENGTH = 2;
const VALUE = 3;
const DELETED = -1;
/** The first node has no key. No link points to it, so its address also ends a list. */
const HEAD = 0;

/** About what LevelDB's own memtable needs for an operation, beside its key and value. */
const OPERATION_BYTES = 32;

/** The batches that a reader sees: those up to `last`, except the hidden ones. */
export interface VisibleBatches {
  readonly last: number;
  readonly hidden: readonly number[];
}

/** The chunks of earlier memtables. New ones would soon cause a full garbage collection (ADR 0015). */
export class SpareChunks {
  readonly #chunks: Int32Array[] = [];
  readonly #maxChunks: number;

  constructor(maxBytes: number) {
    this.#maxChunks = maxBytes / (4 * CHUNK_WORDS);
  }

  /** Returns zeros. A value that is larger than a chunk gets a longer chunk of its own. */
  take(words: number): Int32Array {
    if (words > CHUNK_WORDS) return new Int32Array(words);
    return this.#chunks.pop()?.fill(0) ?? new Int32Array(CHUNK_WORDS);
  }

  give(chunk: Int32Array): void {
    if (chunk.length === CHUNK_WORDS && this.#chunks.length < this.#maxChunks)
      this.#chunks.push(chunk);
  }
}

/**
 * The writes that are not yet in LevelDB's tables, as a skip list that keeps every version. A hash
 * table over its nodes serves lookups and overwrites, so new nodes join the list later, in bulk.
 *
 * It lives in typed arrays, so its size does not lengthen garbage collections.
 *
 * **Its chunks go to a later memtable when its last holder releases it.** Its creator is the first
 * holder. Any other code that uses it across an await must `hold` it, and only copies of its bytes may be kept.
 */
export class Memtable {
  readonly #spare: SpareChunks;
  readonly #words: Int32Array[] = [];
  readonly #bytes: Uint8Array[] = [];
  /** The last node before the sought key, on each level. */
  readonly #before = new Int32Array(MAX_HEIGHT);
  /** Pairs of a hash and a node, with linear probing. It is at most half full. */
  #table = new Int32Array(2 * 1024);
  #nodes = 0;
  #unlinked: number[] = [];
  /** The nodes that changed after batch `#taken`. */
  #changed: number[] = [];
  #taken = 0;
  #takenBytes = 0;
  #usedWords = CHUNK_WORDS;
  #height = 1;
  #heightSeed = 1;
  #sizeBytes = 0;
  #visible: VisibleBatches = { last: 0, hidden: [] };
  #holders = 1;

  constructor(spare: SpareChunks) {
    this.#spare = spare;
    this.#allocate(LINKS + MAX_HEIGHT);
  }

  hold(): void {
    assert(this.#holders > 0, 'a memtable is held before it loses its chunks');
    this.#holders += 1;
  }

  /** After the last release, a stray reader throws. It cannot see the bytes of another memtable. */
  release(): void {
    if (--this.#holders > 0) return;
    this.#bytes.length = 0;
    for (const chunk of this.#words.splice(0)) this.#spare.give(chunk);
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The part of `sizeBytes` that was added since the last `takeChanges`. */
  get changedBytes(): number {
    return this.#sizeBytes - this.#takenBytes;
  }

  /** Visits each key that changed since the last call, with its newest value, even if hidden. Both are views. */
  takeChanges(visit: (key: Uint8Array, value: Uint8Array | undefined) => void): void {
    const changed = this.#changed;
    this.#changed = [];
    this.#taken = this.#visible.last;
    this.#takenBytes = this.#sizeBytes;
    this.#link();
    for (const node of changed)
      visit(this.#keyOf(node), this.#valueOf(this.#word(node, NEWEST), viewOf));
  }

  /** Like `takeChanges`, but visits every key. */
  takeAll(visit: Parameters<Memtable['takeChanges']>[0]): void {
    this.#link();
    this.#changed = [];
    for (let node = this.#word(HEAD, LINKS); node !== HEAD; node = this.#word(node, LINKS))
      this.#changed.push(node);
    this.takeChanges(visit);
  }

  /** What a reader sees now. Later changes do not alter the result. */
  get visible(): VisibleBatches {
    return this.#visible;
  }

  /** Copies a batch and returns its number. A hidden batch keeps its place in the order. */
  add(operations: readonly BatchOperation[], options: { readonly isHidden: boolean }): number {
    const { last, hidden } = this.#visible;
    const batch = last + 1;
    for (const operation of operations)
      this.#set(operation.key, operation.type === 'put' ? operation.value : undefined, batch);
    this.#visible = { last: batch, hidden: options.isHidden ? [...hidden, batch] : hidden };
    return batch;
  }

  /** Shows a hidden batch to later readers. */
  reveal(batch: number): void {
    const { last, hidden } = this.#visible;
    this.#visible = { last, hidden: hidden.filter((other) => other !== batch) };
  }

  find({ key, hash }: BloomKey, visible: VisibleBatches): FoundEntry | undefined {
    const node = this.#table[this.#pairOf(key, hash) + 1]!;
    if (node === HEAD) return undefined;
    const version = this.#versionOf(node, visible);
    return version === HEAD ? undefined : { sequence: Infinity, value: this.#valueOf(version) };
  }

  /** Returns a cursor over the newest visible version of each key. `rank` becomes its `sequence`. */
  cursor(options: VisibleBatches & { readonly reverse: boolean; readonly rank: number }): Cursor {
    this.#link();
    let node = HEAD;
    let version = HEAD;
    const before = (key: Uint8Array): number => (this.#seek(key), this.#before[0]!);
    const step = (): number =>
      options.reverse
        ? before(cursor.key.subarray(cursor.keyAt, cursor.keyEnd))
        : this.#word(node, LINKS);
    const land = (first: number): undefined => {
      for (node = first; node !== HEAD; node = step()) {
        cursor.key = this.#bytes[node >>> OFFSET_BITS]!;
        cursor.keyAt = this.#keyAt(node);
        cursor.keyEnd = cursor.keyAt + (this.#word(node, SHAPE) >>> 4);
        version = this.#versionOf(node, options);
        if (version !== HEAD) return;
      }
      cursor.isDone = true;
    };
    const cursor = {
      key: this.#bytes[0]!,
      keyAt: 0,
      keyEnd: 0,
      isDone: false,
      sequence: () => options.rank,
      value: () => this.#valueOf(version),
      isDeletion: () => this.#word(version, LENGTH) === DELETED,
      start: (bound: Uint8Array) => land(options.reverse ? before(bound) : this.#seek(bound)),
      advance: () => land(step()),
    };
    return cursor;
  }

  #set(key: Uint8Array, value: Uint8Array | undefined, batch: number): void {
    const length = value?.length ?? 0;
    const hash = bloomHash(key);
    const pair = this.#pairOf(key, hash);
    let node = this.#table[pair + 1]!;
    if (node === HEAD) {
      this.#table[pair] = hash;
      this.#table[pair + 1] = node = this.#newNode(key);
      if (4 * ++this.#nodes > this.#table.length) this.#growTable();
    }
    const older = this.#word(node, NEWEST);
    if (older === HEAD || this.#word(older, BATCH) <= this.#taken) this.#changed.push(node);
    const version = this.#allocate(VALUE + wordsFor(length));
    const words = this.#words[version >>> OFFSET_BITS]!;
    const at = version & OFFSET_MASK;
    words[at + BATCH] = batch;
    words[at + OLDER] = older;
    words[at + LENGTH] = value === undefined ? DELETED : length;
    if (value !== undefined) this.#bytes[version >>> OFFSET_BITS]!.set(value, 4 * (at + VALUE));
    this.#setWord(node, NEWEST, version);
    this.#sizeBytes += key.length + length + OPERATION_BYTES;
  }

  /** Returns the position of the key's pair in the hash table, or of the empty one that it would take. */
  #pairOf(key: Uint8Array, hash: number): number {
    const table = this.#table;
    for (let pair = firstPair(table, hash); ; pair = (pair + 2) & (table.length - 1)) {
      const node = table[pair + 1]!;
      if (node === HEAD || (table[pair] === hash && this.#compare(node, key) === 0)) return pair;
    }
  }

  #growTable(): void {
    const old = this.#table;
    const table = (this.#table = new Int32Array(4 * old.length));
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === HEAD) continue;
      let pair = firstPair(table, old[from]!);
      while (table[pair + 1] !== HEAD) pair = (pair + 2) & (table.length - 1);
      table[pair] = old[from]!;
      table[pair + 1] = old[from + 1]!;
    }
  }

  #newNode(key: Uint8Array): number {
    const height = this.#nextHeight();
    const node = this.#allocate(LINKS + height + wordsFor(key.length));
    this.#setWord(node, SHAPE, (key.length << 4) | height);
    this.#bytes[node >>> OFFSET_BITS]!.set(key, this.#keyAt(node));
    this.#unlinked.push(node);
    return node;
  }

  #link(): void {
    let last = HEAD;
    for (const node of this.#unlinked) {
      const key = this.#keyOf(node);
      // The keys of a copy arrive in order, and each belongs right behind the one before it.
      if (last === HEAD || !this.#isRightBefore(last, key)) this.#seek(key);
      last = node;
      const height = this.#word(node, SHAPE) & 15;
      for (; this.#height < height; this.#height++) this.#before[this.#height] = HEAD;
      for (let level = 0; level < height; level++) {
        const before = this.#before[level]!;
        this.#setWord(node, LINKS + level, this.#word(before, LINKS + level));
        this.#setWord(before, LINKS + level, node);
        this.#before[level] = node;
      }
    }
    this.#unlinked = [];
  }

  #isRightBefore(node: number, key: Uint8Array): boolean {
    if (this.#compare(node, key) >= 0) return false;
    const next = this.#word(node, LINKS);
    return next === HEAD || this.#compare(next, key) > 0;
  }

  /** Each level has a quarter of the nodes of the one below, chosen by a xorshift sequence. */
  #nextHeight(): number {
    let seed = this.#heightSeed;
    seed ^= seed << 13;
    seed ^= seed >>> 17;
    this.#heightSeed = seed ^= seed << 5;
    return Math.min(MAX_HEIGHT, 1 + (Math.clz32(seed) >>> 1));
  }

  /** Returns the first node at or after the key. */
  #seek(key: Uint8Array): number {
    let node = HEAD;
    let next = HEAD;
    for (let level = this.#height - 1; level >= 0; level--) {
      const passed = next;
      for (;;) {
        next = this.#word(node, LINKS + level);
        if (next === HEAD || next === passed || this.#compare(next, key) >= 0) break;
        node = next;
      }
      this.#before[level] = node;
    }
    return next;
  }

  #compare(node: number, key: Uint8Array): number {
    const bytes = this.#bytes[node >>> OFFSET_BITS]!;
    const shape = this.#word(node, SHAPE);
    const at = 4 * ((node & OFFSET_MASK) + LINKS + (shape & 15));
    const length = shape >>> 4;
    const shared = length < key.length ? length : key.length;
    for (let i = 0; i < shared; i++) if (bytes[at + i] !== key[i]) return bytes[at + i]! - key[i]!;
    return length - key.length;
  }

  #keyAt(node: number): number {
    return 4 * ((node & OFFSET_MASK) + LINKS + (this.#word(node, SHAPE) & 15));
  }

  #keyOf(node: number): Uint8Array {
    const at = this.#keyAt(node);
    return this.#bytes[node >>> OFFSET_BITS]!.subarray(at, at + (this.#word(node, SHAPE) >>> 4));
  }

  #versionOf(node: number, { last, hidden }: VisibleBatches): number {
    let version = this.#word(node, NEWEST);
    while (version !== HEAD) {
      const batch = this.#word(version, BATCH);
      if (batch <= last && !hidden.includes(batch)) break;
      version = this.#word(version, OLDER);
    }
    return version;
  }

  #valueOf(version: number, take = copyOf): Uint8Array | undefined {
    const length = this.#word(version, LENGTH);
    if (length === DELETED) return undefined;
    const at = 4 * ((version & OFFSET_MASK) + VALUE);
    return take(this.#bytes[version >>> OFFSET_BITS]!, at, at + length);
  }

  #word(address: number, field: number): number {
    return this.#words[address >>> OFFSET_BITS]![(address & OFFSET_MASK) + field]!;
  }

  #setWord(address: number, field: number, word: number): void {
    this.#words[address >>> OFFSET_BITS]![(address & OFFSET_MASK) + field] = word;
  }

  #allocate(words: number): number {
    if (this.#usedWords + words > CHUNK_WORDS) {
      const chunk = this.#spare.take(words);
      this.#words.push(chunk);
      this.#bytes.push(new Uint8Array(chunk.buffer));
      this.#usedWords = 0;
    }
    this.#usedWords += words;
    return ((this.#words.length - 1) << OFFSET_BITS) | (this.#usedWords - words);
  }
}

function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return bytes.subarray(start, end);
}

function wordsFor(bytes: number): number {
  return (bytes + 3) >>> 2;
}

/** Mixes the hash again, because LevelDB's spreads the last bytes of a key poorly. */
function firstPair(table: Int32Array, hash: number): number {
  return (Math.imul(hash, 0x9e3779b1) >>> (Math.clz32(table.length) + 1)) & ~1;
}
