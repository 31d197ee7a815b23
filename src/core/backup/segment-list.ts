import { utf8Encode } from '../../stdx/bytes.js';
import type { Steps } from '../../stdx/steps.js';
import { KvError } from '../errors.js';

const SEGMENTS_PER_STEP = 4096;
const ZERO = 0x30;
const NINE = 0x39;
/** The text around the three numbers of an entry. */
const TEXT = {
  first: utf8Encode('"'),
  next: utf8Encode(',"'),
  bytes: utf8Encode('":{"bytes":'),
  seed: utf8Encode(',"seed":'),
  history: utf8Encode(',"history":true'),
  end: utf8Encode('}'),
};

/** An entry in a manifest's list of segments. */
export interface ListedSegment {
  readonly number: number;
  /** The checksum of the segment's salt. */
  readonly seed: number;
  /** Only this many bytes of the file belong to the backup. */
  readonly bytes: number;
  /** It was collected, and serves only earlier moments. The removals of its records may be gone. */
  readonly isHistory?: true;
}

/** Encodes the members of a JSON object, such as `"7":{"bytes":4096,"seed":1}`, in pieces. */
export function* encodeSegmentList(
  segments: readonly ListedSegment[],
): Steps<readonly Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < segments.length; at += SEGMENTS_PER_STEP) {
    const entries = segments
      .slice(at, at + SEGMENTS_PER_STEP)
      .map(
        ({ number, bytes, seed, isHistory }) =>
          `"${number}":{"bytes":${bytes},"seed":${seed}${isHistory ? ',"history":true' : ''}}`,
      );
    pieces.push(utf8Encode(`${at === 0 ? '' : ','}${entries.join(',')}`));
    yield;
  }
  return pieces;
}

/**
 * Decodes the list, oldest segment first. `JSON.parse` could not work in steps.
 * @throws KvError KV_FORMAT_UNKNOWN
 */
export function* decodeSegmentList(
  list: Uint8Array,
  what: string,
): Steps<readonly ListedSegment[]> {
  const cursor = new Cursor(list, what);
  // Release 0.2.0 sorts the numbers as text, so only those of equal length are in order.
  const byLength: ListedSegment[][] = [];
  while (cursor.readInto(byLength)) yield;
  return ([] as ListedSegment[]).concat(...Object.values(byLength));
}

class Cursor {
  readonly #list: Uint8Array;
  readonly #what: string;
  #at = 0;
  #digits = 0;

  constructor(list: Uint8Array, what: string) {
    this.#list = list;
    this.#what = what;
  }

  /** Reads one step's entries, and returns whether more follow. */
  readInto(byLength: ListedSegment[][]): boolean {
    for (let count = 0; count < SEGMENTS_PER_STEP && this.#at < this.#list.length; count++) {
      const number = this.#readNumberAfter(this.#at === 0 ? TEXT.first : TEXT.next);
      const group = (byLength[this.#digits] ??= []);
      const bytes = this.#readNumberAfter(TEXT.bytes);
      const seed = this.#readNumberAfter(TEXT.seed);
      const isHistory = this.#list[this.#at] === TEXT.history[0];
      if (isHistory) this.#skip(TEXT.history);
      this.#skip(TEXT.end);
      if (number <= (group.at(-1)?.number ?? -1)) throw this.#buildError();
      group.push(isHistory ? { number, seed, bytes, isHistory } : { number, seed, bytes });
    }
    return this.#at < this.#list.length;
  }

  #skip(text: Uint8Array): void {
    for (let offset = 0; offset < text.length; offset++)
      if (this.#list[this.#at + offset] !== text[offset]) throw this.#buildError();
    this.#at += text.length;
  }

  #readNumberAfter(text: Uint8Array): number {
    this.#skip(text);
    const list = this.#list;
    let at = this.#at;
    let value = 0;
    for (let byte = list[at] ?? 0; byte >= ZERO && byte <= NINE; byte = list[++at] ?? 0)
      value = value * 10 + (byte - ZERO);
    this.#digits = at - this.#at;
    if (this.#digits === 0 || value > Number.MAX_SAFE_INTEGER) throw this.#buildError();
    this.#at = at;
    return value;
  }

  #buildError(): KvError {
    return new KvError('KV_FORMAT_UNKNOWN', `${this.#what} has an unreadable list of segments`);
  }
}

/** Returns the bytes of the segments that an older part of the same node lacks. Both lists are in order. */
export function bytesAdded(
  segments: readonly ListedSegment[],
  older: readonly ListedSegment[],
): number {
  let bytes = 0;
  let at = 0;
  for (const segment of segments) {
    while ((older[at]?.number ?? Infinity) < segment.number) at += 1;
    const same = older[at];
    if (
      same?.number !== segment.number ||
      same.seed !== segment.seed ||
      same.bytes !== segment.bytes
    )
      bytes += segment.bytes;
  }
  return bytes;
}
