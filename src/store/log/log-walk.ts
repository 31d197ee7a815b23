import type { BackupSegment } from '../../core/backup/manifest.js';
import type { LogFile, LogFolder } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { noteDroppedFrame, type DroppedFramesEnv } from '../loss/dropped-frames.js';
import { FRAME_HEADER, frameEntries, isShared, readFrameHeader, type Frame } from './frame.js';
import { historiesIn, historyName, type PersistedHistory } from './kept-segments.js';
import { isWholeValue } from './record-keys.js';
import type { LogEnd } from './record-log.js';
import { holdName, holdsIn, type PersistedHold } from './segment-holds.js';
import { BLOCK_BYTES, SegmentReader } from './segment-reader.js';
import type { SegmentTable } from './segment-table.js';
import {
  decodeSegmentHeader,
  keyFileName,
  runFileName,
  SEGMENT_HEADER,
  segmentName,
  type SegmentId,
} from './segment.js';

/** The segment files on disk. */
export class SegmentFiles {
  readonly files: LogFolder;
  /** File lengths by segment number. */
  readonly lengths = new Map<number, number>();
  readonly keyFileLengths = new Map<number, number>();
  /** The numbers of an index rebuild's temporary files. */
  readonly runs = new Set<number>();
  /** The numbers of the hold files, highest first. */
  readonly holds: number[];
  /** The same for the history files. */
  readonly #histories: number[];
  readonly #acceptsLoss: boolean;

  constructor(files: LogFolder, list: readonly LogFile[], acceptsLoss = false) {
    this.files = files;
    this.holds = [...holdsIn(list)];
    this.#histories = [...historiesIn(list)];
    this.#acceptsLoss = acceptsLoss;
    for (const { name, bytes } of list) {
      const number = Number.parseInt(name, 10);
      if (name === segmentName(number)) this.lengths.set(number, bytes);
      if (name === keyFileName(number)) this.keyFileLengths.set(number, bytes);
      if (name === runFileName(number)) this.runs.add(number);
    }
  }

  lengthOf(number: number): number {
    return this.lengths.get(number) ?? 0;
  }

  /**
   * Opens a segment for reading. Returns undefined if it is missing or has no valid header.
   * @throws StoreDamage
   */
  async open(number: number): Promise<SegmentReader | undefined> {
    if (!this.lengths.has(number)) return undefined;
    const options = { bytes: this.lengthOf(number), skipsBadBlocks: this.#acceptsLoss };
    const unverified = new SegmentReader(
      this.files,
      { number, seed: 0 },
      { ...options, bytes: SEGMENT_HEADER },
    );
    const id = decodeSegmentHeader(number, await unverified.bytes(0, SEGMENT_HEADER));
    // The header is durable before the first frame is written, so this cannot be a torn write.
    if (id === undefined && options.bytes > SEGMENT_HEADER && !this.#acceptsLoss)
      throw new StoreDamage(`The header of segment ${number} of the log is damaged`);
    return id && new SegmentReader(this.files, id, options);
  }

  async remove(number: number): Promise<void> {
    await this.files.remove(segmentName(number));
    this.lengths.delete(number);
  }

  /** Deletes all run files but the first `count`. */
  async keepRuns(count: number): Promise<void> {
    for (const number of [...this.runs]) {
      if (number < count) continue;
      await this.files.remove(runFileName(number));
      this.runs.delete(number);
    }
  }

  /** Deletes all hold files and all history files but the newest `count` of each. */
  async keepHolds(count: number): Promise<void> {
    for (const newest of this.holds.splice(count)) await this.files.remove(holdName(newest));
    for (const from of this.#histories.splice(count)) await this.files.remove(historyName(from));
  }

  /** Whether a backup may have kept the file of this segment after its drop. */
  mayBeKept(number: number): boolean {
    return number <= (this.holds[0] ?? 0) || this.#histories.length > 0;
  }

  /** Deletes the segments that are not in the table, unless a hold or the history has them. */
  async removeDropped(table: SegmentTable): Promise<void> {
    for (const number of [...this.lengths.keys()]) {
      const isNeeded = table.get(number) !== undefined || number <= (this.holds[0] ?? 0);
      if (!isNeeded && (await this.#historySegment(number, table)) === undefined)
        await this.remove(number);
    }
  }

  async persistedHistory(table: SegmentTable): Promise<PersistedHistory | undefined> {
    const [from] = this.#histories;
    if (from === undefined) return undefined;
    const segments: BackupSegment[] = [];
    for (const number of [...this.lengths.keys()].sort((a, b) => a - b)) {
      const segment = await this.#historySegment(number, table);
      if (segment !== undefined) segments.push(segment);
    }
    return { from, segments };
  }

  /** A file after the active segment was made ahead, and has no frame. */
  async #historySegment(number: number, table: SegmentTable): Promise<BackupSegment | undefined> {
    const bytes = this.lengthOf(number);
    const isDropped = table.get(number) === undefined && number < (table.all().at(-1)?.number ?? 0);
    if (!isDropped || number < (this.#histories[0] ?? Infinity) || bytes < SEGMENT_HEADER)
      return undefined;
    const header = await this.files.read(segmentName(number), 0, SEGMENT_HEADER);
    const id = decodeSegmentHeader(number, header);
    return id && { bytes, ...id };
  }

  persistedHold(): PersistedHold | undefined {
    const [newest] = this.holds;
    if (newest === undefined) return undefined;
    return { newest, lengths: new Map([...this.lengths].filter(([number]) => number <= newest)) };
  }

  /** Deletes the key files of all segments not in `sealed`. */
  async keepKeyFiles(sealed: readonly SegmentId[]): Promise<void> {
    const kept = new Set(sealed.map(({ number }) => number));
    for (const number of [...this.keyFileLengths.keys()]) {
      if (kept.has(number)) continue;
      await this.files.remove(keyFileName(number));
      this.keyFileLengths.delete(number);
    }
  }
}

export interface WalkSteps {
  readonly env: DroppedFramesEnv;
  /** The last frame applied to the index. It was durable, so the log must contain it. */
  readonly knownNumber: number;
  /** Called when the walk first enters a segment. */
  readonly entered: (id: SegmentId) => void;
  /** Whether to continue past damage. */
  readonly acceptsLoss?: boolean | undefined;
  /** Called for each durable frame, in log order. */
  readonly apply: (frame: Frame, reader: SegmentReader) => Promise<void>;
}

/**
 * Walks the frames from a position to the end of the log, and makes the tail durable. It truncates
 * a bad last frame, and notes its slots first. It also rewrites the last intact frame, whose pages
 * may be only in memory after a failed sync.
 *
 * Each frame is written only after the previous one is durable. Only the last frame can therefore
 * be torn, and an intact frame after a bad one means damage. The last frame is applied after its
 * rewrite, because the index must not point into a frame that may not be durable.
 * @throws StoreDamage
 */
export async function walkLog(
  segments: SegmentFiles,
  from: LogEnd,
  steps: WalkSteps,
): Promise<LogEnd> {
  let end = from;
  let last: Frame | undefined;
  let reader = await segments.open(from.segment);
  if (reader === undefined) {
    if (steps.acceptsLoss !== true)
      throw new StoreDamage(`Segment ${from.segment} of the log is damaged or missing`);
    const later = await findLaterFrame(segments, undefined, end);
    if (later === undefined) return end;
    reader = later.reader;
    steps.entered(reader.id);
    end = endBefore(later.frame);
  }
  let readerOfLast = reader;
  for (;;) {
    const frame = await reader.frameAt(end.position);
    const isNext = frame?.number === end.number + 1;
    if (isNext && frame.end <= segments.lengthOf(end.segment)) {
      if (last !== undefined) await steps.apply(last, readerOfLast);
      last = frame;
      readerOfLast = reader;
      end = { segment: frame.segment, position: frame.end, number: frame.number };
      continue;
    }
    const next = await nextSegment(segments, end);
    if (next !== undefined) {
      reader = next;
      end = { ...end, segment: reader.id.number, position: SEGMENT_HEADER };
      steps.entered(reader.id);
      continue;
    }
    const later = await findLaterFrame(segments, reader, end);
    if (later === undefined) break;
    if (steps.acceptsLoss !== true) throw gapError(end);
    if (later.reader.id.number !== end.segment) steps.entered(later.reader.id);
    reader = later.reader;
    end = endBefore(later.frame);
  }
  if (end.number < steps.knownNumber && steps.acceptsLoss !== true)
    throw new StoreDamage(
      `The log ends at frame ${end.number}, but frame ${steps.knownNumber} was written`,
    );
  if (last !== undefined && end.number > steps.knownNumber && !(await isWhole(readerOfLast, last)))
    end = { segment: last.segment, position: last.position, number: last.number - 1 };
  else if (last !== undefined) {
    await writeAgain(segments, readerOfLast, last);
    await steps.apply(last, readerOfLast);
  }
  if (steps.acceptsLoss !== true) await noteTail(segments, end, steps.env);
  await truncateAfter(segments, end);
  return end;
}

/** Returns the next segment if this one is exhausted and the frame numbers continue there. */
async function nextSegment(
  segments: SegmentFiles,
  { segment, position, number }: LogEnd,
): Promise<SegmentReader | undefined> {
  if (position !== segments.lengthOf(segment)) return undefined;
  const next = await segments.open(segment + 1);
  const first = await next?.frameAt(SEGMENT_HEADER);
  return first?.number === number + 1 ? next : undefined;
}

function endBefore({ segment, position, number }: Frame): LogEnd {
  return { segment, position, number: number - 1 };
}

/**
 * Finds the next intact frame after `end`. If there is one, everything before it was once durable.
 */
async function findLaterFrame(
  segments: SegmentFiles,
  reader: SegmentReader | undefined,
  end: LogEnd,
): Promise<{ readonly reader: SegmentReader; readonly frame: Frame } | undefined> {
  const frame = await reader?.findFrame(end.position + 1);
  if (reader !== undefined && frame !== undefined) return { reader, frame };
  for (const number of [...segments.lengths.keys()].sort((a, b) => a - b)) {
    const next = number > end.segment ? await segments.open(number) : undefined;
    const first = await next?.findFrame(SEGMENT_HEADER);
    if (next !== undefined && first !== undefined) return { reader: next, frame: first };
  }
  return undefined;
}

function gapError({ segment, position, number }: LogEnd): StoreDamage {
  const place = `segment ${segment} at ${position}`;
  return new StoreDamage(`The log is damaged in ${place}: frame ${number + 1} is missing`);
}

/**
 * Whether all values in a frame's body are intact. A crash can persist the directory without the
 * body.
 */
async function isWhole(reader: SegmentReader, frame: Frame): Promise<boolean> {
  for (const { operation, place } of frameEntries(frame)) {
    if (operation.kind !== 'put' || place === undefined || isShared(frame, place)) continue;
    const value = await reader.bytes(place.position, place.length);
    if (!isWholeValue(operation.key, value, place.length)) return false;
  }
  return true;
}

async function writeAgain(
  { files }: SegmentFiles,
  reader: SegmentReader,
  { segment, position, end }: Frame,
): Promise<void> {
  const bytes = await reader.bytes(position, end - position);
  await files.write(segmentName(segment), position, bytes);
}

/** Notes what follows the end of the log, unless it cannot have been acknowledged. */
async function noteTail(segments: SegmentFiles, end: LogEnd, env: DroppedFramesEnv): Promise<void> {
  for (const [number, length] of segments.lengths) {
    const position = number === end.segment ? end.position : SEGMENT_HEADER;
    if (number < end.segment || length <= position) continue;
    const reader = await segments.open(number);
    const frame = await reader?.frameAt(position);
    if (frame !== undefined && frame.end >= length) await noteDroppedFrame(env, frame);
    else if (reader === undefined || !(await endsInDirectory(reader, position, length)))
      await noteDroppedFrame(env, 'unreadable');
  }
}

/**
 * Whether the file ends on a block boundary within a frame's header or directory. An interrupted
 * write leaves that, while damage in place does not shorten a file.
 */
async function endsInDirectory(
  reader: SegmentReader,
  position: number,
  length: number,
): Promise<boolean> {
  const header = readFrameHeader(await reader.bytes(position, FRAME_HEADER));
  const directoryEnd = position + FRAME_HEADER + (header?.directoryBytes ?? 0);
  return length % BLOCK_BYTES === 0 && length < directoryEnd;
}

async function truncateAfter(segments: SegmentFiles, { segment, position }: LogEnd): Promise<void> {
  if (segments.lengthOf(segment) > position) {
    await segments.files.cut(segmentName(segment), position);
    segments.lengths.set(segment, position);
  }
  // Later segments were created in advance and never received a durable frame.
  for (const number of [...segments.lengths.keys()])
    if (number > segment) await segments.remove(number);
}
