import { DATA_KEYS } from '../../core/version/data-key.js';
import type { CheckedPart, KeyRange, LogFolder, Storage } from '../../env/storage.js';
import { copyBytes } from '../../stdx/bytes.js';
import { keyAfter } from '../background-store.js';
import { frameEntries } from './frame.js';
import { decodeIndexEntry } from './index-entry.js';
import type { KeyFiles } from './key-files.js';
import { isDataKey, isWholeValue } from './record-keys.js';
import { SegmentReader } from './segment-reader.js';
import type { SegmentTable } from './segment-table.js';

export interface SegmentCheckParts {
  readonly files: Pick<LogFolder, 'read'>;
  readonly keyFiles: Pick<KeyFiles, 'lengthOf'>;
  readonly index: Pick<Storage, 'iterate'>;
  readonly table: Pick<SegmentTable, 'get'>;
}

/** Maximum bytes of a segment, and maximum index entries, per part. */
const PART = { bytes: 256 * 1024, entries: 1024 };
const NO_BYTES = new Uint8Array(0);

/**
 * Reads a segment from start to end, and verifies the large values of its records. Small values are
 * read from the index, so they are verified there. Ends early once the segment has no live data.
 * @throws KvError
 */
export async function* checkSegment(
  parts: SegmentCheckParts,
  number: number,
): AsyncGenerator<CheckedPart, void, undefined> {
  const { files, keyFiles, table } = parts;
  const isLive = (): boolean => (table.get(number)?.liveBytes ?? 0) > 0;
  const segment = table.get(number);
  if (segment === undefined || !isLive()) return;
  // The reader would take a collected segment for a damaged one, and try each of its blocks.
  const read: LogFolder['read'] = async (name, position, length) =>
    isLive() ? await files.read(name, position, length) : NO_BYTES;
  const { bytes } = segment;
  const reader = new SegmentReader({ read }, segment, { bytes, skipsBadBlocks: true });
  let suspects: Uint8Array[] = [];
  let from = 0;
  const partUpTo = (position: number): CheckedPart => {
    const part = { sizeBytes: position - from, position, suspects };
    [from, suspects] = [position, []];
    return part;
  };
  let gapAt: number | undefined;
  for await (const frame of reader.frames(keyFiles.lengthOf(number))) {
    if (typeof frame === 'number') {
      gapAt ??= frame;
      continue;
    }
    for (const { operation, place } of frameEntries(frame)) {
      if (operation.kind !== 'put' || place?.head === undefined) continue;
      const { key } = operation;
      const { position, length } = place;
      const value = await reader.valueAt(place);
      if (!isLive()) return;
      if (isDataKey(key) && !isWholeValue(key, value, length)) suspects.push(copyBytes(key));
      if (position + length - from >= PART.bytes) yield partUpTo(position + length);
    }
    if (frame.end - from >= PART.bytes) yield partUpTo(frame.end);
  }
  yield partUpTo(Math.max(from, bytes));
  if (gapAt === undefined) return;
  for await (const part of recordsFrom(parts.index, { segment: number, position: gapAt })) {
    if (!isLive()) return;
    yield { position: bytes, ...part };
  }
}

/** Searches the index for a segment's large values, because a damaged frame no longer lists them. */
async function* recordsFrom(
  index: SegmentCheckParts['index'],
  { segment, position }: { readonly segment: number; readonly position: number },
): AsyncGenerator<Omit<CheckedPart, 'position'>, void, undefined> {
  // Each part has its own iterator, because an open one keeps obsolete tables on the disk.
  for (let gte: Uint8Array | undefined = DATA_KEYS.gte; gte !== undefined;) {
    const range: KeyRange = { gte, lt: DATA_KEYS.lt, limit: PART.entries };
    const suspects: Uint8Array[] = [];
    let sizeBytes = 0;
    let last: Uint8Array | undefined;
    for await (const { key, value } of index.iterate(range)) {
      const place = decodeIndexEntry(key, value)?.place;
      if (place?.segment === segment && place.position >= position && place.head !== undefined)
        suspects.push(key);
      sizeBytes += key.length + value.length;
      last = key;
    }
    gte = last && keyAfter(last);
    yield { sizeBytes, suspects };
  }
}
