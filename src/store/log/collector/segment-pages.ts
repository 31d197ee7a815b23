import type { LogFolder } from '../../../env/storage.js';
import type { Pacer } from '../../../pacing/pacer.js';
import type { SpareBuffer } from '../../../stdx/spare-buffer.js';
import { frameEntries, isShared, type FrameOperation, type Origin } from '../frame.js';
import { plainLength, type Place } from '../index-entry.js';
import type { LogLimits } from '../log-limits.js';
import { SegmentReader } from '../segment-reader.js';
import type { Segment } from '../segment-table.js';

type Files = Pick<LogFolder, 'read'>;

/** Maximum directory entries per step. */
export const STEP_ENTRIES = 512;

/** A segment, and the pace at which the collector reads it. */
export interface SegmentScan {
  readonly files: LogFolder;
  readonly limits: LogLimits;
  readonly pacer: Pick<Pacer, 'step'>;
  readonly victim: Segment;
  readonly keyFileBytes: number;
  /** The window of `valuesOf`. All scans share it, because the collector runs one at a time. */
  readonly spare: SpareBuffer;
}

/** A value in the segment, live or not. */
export interface Candidate {
  readonly key: Uint8Array;
  readonly place: Place;
}

export type CarriedRemoval = Extract<FrameOperation, { readonly kind: 'carried' }>;

/** The entries of a part of a segment. */
export interface Page {
  readonly records: Candidate[];
  readonly removals: CarriedRemoval[];
  /** A frame was unreadable, so its entries are missing. */
  hasGap: boolean;
  entries: number;
  bytes: number;
  /** The size of `records` without compression. */
  wantedBytes: number;
}

function readerOf(files: Files, victim: Segment, lookBack = files): SegmentReader {
  return new SegmentReader(files, victim, { bytes: victim.bytes, skipsBadBlocks: true, lookBack });
}

/** Reads a segment's values. It reuses its window, so a value is valid only until the next call. */
export type SegmentValues = Pick<SegmentReader, 'valueAt'>;

export function valuesOf({ files, victim, spare }: SegmentScan): SegmentValues {
  const read: LogFolder['read'] = async (name, position, length) => {
    const window = spare.take(length);
    spare.give(window);
    return window.subarray(0, await files.readInto(name, position, window));
  };
  return readerOf({ read }, victim, files);
}

/** Lists a segment's removals and wanted records, one step's worth at a time. It reads no values. */
export async function* pagesOf(
  scan: SegmentScan,
  isWanted: (key: Uint8Array, place: Place) => boolean,
): AsyncGenerator<Page, void, undefined> {
  const { files, victim, keyFileBytes, limits, pacer } = scan;
  const nextMax = (): Pick<Page, 'entries' | 'wantedBytes'> => ({
    entries: pacer.step(STEP_ENTRIES),
    wantedBytes: pacer.step(limits.moveBytes),
  });
  let page = emptyPage();
  let max = nextMax();
  for await (const frame of readerOf(files, victim).frames(keyFileBytes)) {
    if (typeof frame === 'number') {
      page.hasGap = true;
      continue;
    }
    page.bytes += frame.directory.length;
    const origin: Origin = { segment: frame.segment, position: frame.position };
    for (const { operation, place } of frameEntries(frame)) {
      if (operation.kind === 'put' && place !== undefined) {
        if (isWanted(operation.key, place)) {
          page.records.push({ key: operation.key, place });
          page.wantedBytes += plainLength(place);
        }
        if (!isShared(frame, place)) page.bytes += place.length;
      } else if (operation.kind === 'carried') page.removals.push(operation);
      else if (operation.kind === 'remove')
        page.removals.push({ kind: 'carried', key: operation.key, origin });
      const hasRoom = page.bytes < limits.moveBytes && page.wantedBytes < max.wantedBytes;
      if (++page.entries < max.entries && hasRoom) continue;
      yield page;
      [page, max] = [emptyPage(), nextMax()];
    }
  }
  yield page;
}

function emptyPage(): Page {
  return { records: [], removals: [], hasGap: false, entries: 0, bytes: 0, wantedBytes: 0 };
}
