import type { HeadEntry, LogFolder, StorageEntry, ValueHead } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { decodeIndexEntry, isPlainValue, type IndexEntry, type Place } from './index-entry.js';
import { isRecordKey, isWholeValue } from './record-keys.js';
import { segmentName } from './segment.js';

/** Values that are read from the log at once: syncs and reads share the threads of the process. */
const READS_AT_ONCE = 16;

export interface ValueReaderParts {
  readonly files: Pick<LogFolder, 'read'>;
  /** What the index holds of a key now. */
  readonly current: (key: Uint8Array) => Promise<Uint8Array | undefined>;
}

/** What is known of a key: what the index holds, or where a large value lies. */
export type Stored = Uint8Array | Place | undefined;

interface FarValue {
  readonly index: number;
  readonly key: Uint8Array;
  readonly place: Place;
}

/** Gives the values of what the index holds. */
export class ValueReader {
  readonly #parts: ValueReaderParts;

  constructor(parts: ValueReaderParts) {
    this.#parts = parts;
  }

  /**
   * The values of keys of which this is known, in their order. One that cannot be read is given as no bytes at all, which no record and no
   * hint is: so it is met as a corrupt copy, and the other replicas heal it. `met` is told of each entry of a large value.
   */
  async values(
    keys: readonly Uint8Array[],
    stored: readonly Stored[],
    met?: (key: Uint8Array, place: Place) => void,
  ): Promise<(Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    const far: FarValue[] = [];
    for (const [index, key] of keys.entries()) {
      const held = stored[index];
      const entry = held instanceof Uint8Array ? entryOf(key, held) : held;
      if (entry === undefined || entry instanceof Uint8Array) values.push(entry);
      else if ('place' in entry && entry.value !== undefined) values.push(entry.value);
      else {
        values.push(undefined);
        far.push({ index, key, place: 'place' in entry ? entry.place : entry });
        if ('place' in entry) met?.(key, entry.place);
      }
    }
    if (far.length === 1) values[far[0]!.index] = await this.#read(far[0]!);
    else if (far.length > 1) await this.#readAll(far, values);
    return values;
  }

  async #readAll(far: readonly FarValue[], values: (Uint8Array | undefined)[]): Promise<void> {
    for (let i = 0; i < far.length; i += READS_AT_ONCE) {
      const part = far.slice(i, i + READS_AT_ONCE);
      const read = await Promise.all(part.map((value) => this.#read(value)));
      for (const [at, { index }] of part.entries()) values[index] = read[at];
    }
  }

  /** A segment that was collected meanwhile has left its copies elsewhere: the index is asked again, once. */
  async #read({ key, place }: FarValue): Promise<Uint8Array | undefined> {
    const { files } = this.#parts;
    const value = await readAt(files, place);
    if (value !== UNREADABLE) return value;
    const held = await this.#parts.current(key);
    const entry = held && entryOf(key, held);
    if (entry === undefined || entry instanceof Uint8Array) return entry;
    if (entry.value !== undefined) return entry.value;
    return entry.place.segment === place.segment ? UNREADABLE : await readAt(files, entry.place);
  }
}

async function readAt(
  files: ValueReaderParts['files'],
  { segment, position, length }: Place,
): Promise<Uint8Array> {
  try {
    const value = await files.read(segmentName(segment), position, length);
    return value.length === length ? value : UNREADABLE;
  } catch (error) {
    if (error instanceof StoreDamage) return UNREADABLE;
    throw error;
  }
}

/** Whether the log holds a value of this key at the place, with a valid checksum. */
export async function isWholeInLog(
  files: ValueReaderParts['files'],
  key: Uint8Array,
  place: Place,
): Promise<boolean> {
  return isWholeValue(key, await readAt(files, place), place.length);
}

const UNREADABLE = new Uint8Array(0);

/** What the index holds of a key: an entry, or a value that is not in the log. */
function entryOf(key: Uint8Array, held: Uint8Array): IndexEntry | Uint8Array {
  if (!isRecordKey(key) || isPlainValue(held)) return held;
  return decodeIndexEntry(key, held) ?? UNREADABLE;
}

/** The head of what the index holds of a key. */
export function headOf(key: Uint8Array, held: Uint8Array): ValueHead {
  const entry = entryOf(key, held);
  return entry instanceof Uint8Array
    ? { length: entry.length, bytes: entry }
    : { length: entry.place.length, bytes: entry.value ?? entry.place.head ?? UNREADABLE };
}

export async function* headsIn(
  entries: AsyncIterable<StorageEntry>,
): AsyncGenerator<HeadEntry, void, undefined> {
  for await (const { key, value } of entries) yield { key, head: headOf(key, value) };
}

/** Bytes that the value of an entry of the index has. */
export function lengthOf({ key, value }: StorageEntry): number {
  if (!isRecordKey(key) || isPlainValue(value)) return value.length;
  return decodeIndexEntry(key, value)?.place.length ?? value.length;
}
