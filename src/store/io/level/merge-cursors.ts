import type { KeyRange, StorageEntry } from '../../../env/storage.js';
import { nextTurn } from '../../../host/turn.js';
import { compareKey, copyOf, type Cursor } from './cursor.js';

/**
 * A page ends at whichever of these limits it reaches first. The first page is short, because many
 * callers stop early, and each further one is twice as long.
 */
const PAGE = { firstEntries: 16, maxEntries: 512, bytes: 256 * 1024 };
/** Entries to examine, including deleted and replaced ones, before yielding to the event loop. */
const STEPS_AT_ONCE = 2048;
/** An iteration reports a stretch of this many deleted keys in a row. */
const MANY_DELETIONS = 20_000;

/** Receives a range that has many deleted keys and no others. Both bounds are inclusive. */
export type OnDeletions = (first: Uint8Array, last: Uint8Array) => void;

/**
 * Merges cursors into pages of the current entries in a range. Entries before a damaged block are
 * delivered before its error.
 */
export async function* mergeCursors(
  cursors: readonly Cursor[],
  range: KeyRange,
  onDeletions: OnDeletions,
): AsyncGenerator<StorageEntry[], void, undefined> {
  let left = range.limit === undefined || range.limit < 0 ? Infinity : range.limit;
  if (left === 0) return;
  const merge = new Merge(range, onDeletions);
  await merge.start(cursors);
  for (let size = PAGE.firstEntries; left > 0 && !merge.isDone;) {
    const page: StorageEntry[] = [];
    try {
      await merge.fill(page, Math.min(left, size));
    } finally {
      left -= page.length;
      if (page.length > 0) yield page;
    }
    size = Math.min(PAGE.maxEntries, 2 * size);
  }
}

class Merge {
  isDone = false;
  readonly #range: KeyRange;
  readonly #onDeletions: OnDeletions;
  /** 1, or -1 in reverse. */
  readonly #sign: number;
  /** The unfinished cursors, with the next key first. */
  #cursors: Cursor[] = [];
  #steps = 0;
  #deletions = 0;
  #firstDeleted: Uint8Array | undefined;

  constructor(range: KeyRange, onDeletions: OnDeletions) {
    this.#range = range;
    this.#onDeletions = onDeletions;
    this.#sign = range.reverse === true ? -1 : 1;
  }

  async start(cursors: readonly Cursor[]): Promise<void> {
    const bound = this.#sign < 0 ? this.#range.lt : this.#range.gte;
    // Wait for all of them even if one fails, because the caller then closes their files.
    const started = await Promise.allSettled(cursors.map(async (cursor) => cursor.start(bound)));
    for (const result of started) if (result.status === 'rejected') throw result.reason;
    this.#cursors = cursors.filter(({ isDone }) => !isDone).sort((a, b) => this.#compare(a, b));
  }

  async fill(page: StorageEntry[], entries: number): Promise<void> {
    const cursors = this.#cursors;
    let last: Uint8Array | undefined;
    for (let bytes = 0; page.length < entries && bytes < PAGE.bytes;) {
      let cursor = cursors[0];
      this.isDone = cursor === undefined || this.#isPastEnd(cursor);
      if (cursor === undefined || this.isDone) break;
      const key = (last = copyOf(cursor.key, cursor.keyAt, cursor.keyEnd));
      let sequence = -1;
      let value: Uint8Array | undefined;
      do {
        if (cursor.sequence() > sequence) {
          sequence = cursor.sequence();
          value = cursor.value();
        }
        const moving = cursor.advance();
        if (moving !== undefined) await moving;
        this.#reorder();
        if (++this.#steps % STEPS_AT_ONCE === 0) await nextTurn();
        cursor = cursors[0];
      } while (cursor !== undefined && compareKey(cursor, key) === 0);
      if (value === undefined) {
        this.#firstDeleted ??= key;
        this.#deletions += 1;
        continue;
      }
      if (this.#deletions > 0) this.#endDeletions(key);
      page.push({ key, value });
      bytes += key.length + value.length;
    }
    if (last !== undefined) this.#endDeletions(last);
  }

  #endDeletions(last: Uint8Array): void {
    if (this.#deletions >= MANY_DELETIONS && this.#firstDeleted !== undefined) {
      if (this.#sign > 0) this.#onDeletions(this.#firstDeleted, last);
      else this.#onDeletions(last, this.#firstDeleted);
    }
    this.#deletions = 0;
    this.#firstDeleted = undefined;
  }

  #isPastEnd(cursor: Cursor): boolean {
    return this.#sign < 0
      ? compareKey(cursor, this.#range.gte) < 0
      : compareKey(cursor, this.#range.lt) >= 0;
  }

  /** Puts the first cursor back in order after it has moved. Usually it stays first. */
  #reorder(): void {
    const cursors = this.#cursors;
    const moved = cursors[0]!;
    if (moved.isDone) {
      cursors.shift();
      return;
    }
    let at = 0;
    for (; at + 1 < cursors.length && this.#compare(cursors[at + 1]!, moved) < 0; at++)
      cursors[at] = cursors[at + 1]!;
    cursors[at] = moved;
  }

  #compare(a: Cursor, b: Cursor): number {
    const { key: keyA, keyAt: atA } = a;
    const { key: keyB, keyAt: atB } = b;
    const longer = a.keyEnd - atA - (b.keyEnd - atB);
    const shared = longer < 0 ? a.keyEnd - atA : b.keyEnd - atB;
    for (let i = 0; i < shared; i++) {
      const order = keyA[atA + i]! - keyB[atB + i]!;
      if (order !== 0) return this.#sign * order;
    }
    return this.#sign * longer;
  }
}
