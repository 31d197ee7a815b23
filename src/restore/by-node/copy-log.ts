import { expected, KvError } from '../../core/errors.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { Disk, LogFolder } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { copyBytes } from '../../stdx/bytes.js';
import { formatSize } from '../../stdx/size.js';
import { SpareBuffer } from '../../stdx/spare-buffer.js';
import {
  decodeFrame,
  decodeSegmentHeader,
  DirectoryCursor,
  FRAME_HEADER,
  isShared,
  isWholeValue,
  keyFileName,
  LOG_LIMITS,
  Progress,
  readFrameHeader,
  SEGMENT_HEADER,
  segmentName,
  type Frame,
  type ProgressEnv,
} from '../../store/api/format.js';
import { damagedPart, type BackupLog, type SegmentName } from '../backup-log.js';

interface CopyParts {
  readonly env: ProgressEnv & Pick<NodeEnv, 'disk'>;
  readonly files: LogFolder;
  /** Readers of the same part. Each copies one segment at a time. */
  readonly lanes: readonly BackupLog[];
  readonly segments: readonly SegmentName[];
}

const RETRY = { times: 12, afterMs: 5_000 };
const WINDOW_BYTES = 4 * 1024 * 1024;

/**
 * Copies and verifies the segments that the log folder lacks, and returns how many corrupt values
 * they hold. A segment gets its header last, so one that has it is whole.
 * @throws KvError KV_BACKUP_DAMAGED if the part is unusable; KV_DISK_FULL, KV_IO_FAILED
 */
export async function copyLog({ env, files, lanes, segments }: CopyParts): Promise<number> {
  const found = new Set((await files.list()).map(({ name }) => name));
  const left: SegmentName[] = [];
  for (const segment of segments) {
    const name = segmentName(segment.number);
    if (found.has(name) && hasHeader(segment, await files.read(name, 0, SEGMENT_HEADER))) continue;
    if (found.has(name)) await removeCopy(files, segment);
    left.push(segment);
  }
  const totalBytes = bytesOf(segments);
  await checkRoom(env.disk, bytesOf(left));
  const progress = new Progress(env, `copying ${formatSize(totalBytes)} from the backup`);
  let doneBytes = totalBytes - bytesOf(left);
  if (doneBytes > 0) env.log.info(`resuming: ${formatSize(doneBytes)} are already copied`);
  progress.reach(doneBytes, totalBytes);
  let corruptValues = 0;
  const idle = lanes.map((log): Lane => ({
    log,
    window: new SpareBuffer(),
    heads: new SpareBuffer(),
  }));
  await eachAtOnce(left, lanes.length, async (segment) => {
    const lane = idle.pop();
    assert(lane !== undefined, 'each copy has a lane');
    const copy = { lane, segment, isLast: segment === segments.at(-1) };
    const corrupt = await copyWithRetry({ env, files }, copy);
    idle.push(lane);
    corruptValues += corrupt;
    progress.reach((doneBytes += segment.bytes), totalBytes);
  });
  return corruptValues;
}

/** New buffers would cost page faults and full garbage collections, so each lane reuses its own. */
interface Lane {
  readonly log: BackupLog;
  readonly window: SpareBuffer;
  readonly heads: SpareBuffer;
}

interface SegmentCopy {
  readonly lane: Lane;
  readonly segment: SegmentName;
  readonly isLast: boolean;
}

async function copyWithRetry(
  { env, files }: Pick<CopyParts, 'env' | 'files'>,
  copy: SegmentCopy,
): Promise<number> {
  for (let tries = 0; ; tries++) {
    try {
      return await copySegment(files, copy);
    } catch (error) {
      if (expected(error).code !== 'KV_IO_FAILED' || tries === RETRY.times) throw error;
      if (tries === 0) env.log.warn('could not read the backup; will retry', { error });
      await removeCopy(files, copy.segment);
      await pause(env.clock, RETRY.afterMs);
    }
  }
}

/** Also writes the segment's key file, so that the index is built without reading large values again. */
async function copySegment(files: LogFolder, copy: SegmentCopy): Promise<number> {
  const { lane, segment, isLast } = copy;
  const { log } = lane;
  const name = segmentName(segment.number);
  const damaged = (what: string): KvError =>
    damagedPart(log.name, `${log.pathOf(segment)} has ${what}`);
  const header = copyBytes(await log.read(segment, 0, SEGMENT_HEADER));
  if (!hasHeader(segment, header)) throw damaged('a damaged header');
  await files.create(name, new Uint8Array(SEGMENT_HEADER));
  const heads = lane.heads.take(Math.floor(segment.bytes * LOG_LIMITS.keyFileShare));
  let headBytes = 0;
  let corruptValues = 0;
  let frameBytes = 0;
  for (let from = SEGMENT_HEADER; from < segment.bytes;) {
    const length = Math.min(segment.bytes - from, Math.max(frameBytes, WINDOW_BYTES));
    const window = await read(copy, from, length);
    let at = 0;
    for (; from + at < segment.bytes; at += frameBytes) {
      const rest = window.subarray(at);
      const position = from + at;
      const sizes = readFrameHeader(rest);
      frameBytes = FRAME_HEADER + (sizes ? sizes.directoryBytes + sizes.bodyBytes : 0);
      const fits = position + frameBytes <= segment.bytes && window.length === length;
      if (fits && frameBytes > rest.length) break;
      const frame =
        fits && decodeFrame(rest, { segment: segment.number, seed: segment.seed, position });
      if (!frame) throw damaged(`a damaged frame at byte ${position}`);
      const corrupt = corruptValuesIn(frame, rest);
      // The store would take this frame for a torn write, and drop its other records too.
      if (corrupt > 0 && isLast && frame.end === segment.bytes)
        throw damaged('a damaged last frame');
      corruptValues += corrupt;
      const head = rest.subarray(0, FRAME_HEADER + frame.directory.length);
      if (headBytes + head.length <= heads.length) heads.set(head, headBytes);
      headBytes += head.length;
    }
    if (at > 0) await files.write(name, from, window.subarray(0, at));
    from += at;
  }
  if (headBytes <= heads.length && !isLast)
    await files.create(keyFileName(segment.number), heads.subarray(0, headBytes));
  lane.heads.give(heads);
  await files.write(name, 0, header);
  return corruptValues;
}

function corruptValuesIn(frame: Frame, whole: Uint8Array): number {
  let count = 0;
  for (const cursor = new DirectoryCursor(frame); cursor.next();) {
    if (cursor.isRaw) continue;
    const { operation, place } = cursor.entry();
    if (operation.kind !== 'put' || place === undefined || isShared(frame, place)) continue;
    const value = whole.subarray(place.position - frame.position);
    if (!isWholeValue(operation.key, value, place.length)) count += 1;
  }
  return count;
}

/** The result is valid until the lane's next read. */
async function read(
  { lane, segment }: SegmentCopy,
  from: number,
  length: number,
): Promise<Uint8Array> {
  if (lane.log.readInto === undefined) return await lane.log.read(segment, from, length);
  const window = lane.window.take(length);
  lane.window.give(window);
  return await lane.log.readInto(segment, from, window);
}

function hasHeader({ number, seed }: SegmentName, header: Uint8Array): boolean {
  return decodeSegmentHeader(number, header)?.seed === seed;
}

async function removeCopy(files: LogFolder, { number }: SegmentName): Promise<void> {
  const found = new Set((await files.list()).map(({ name }) => name));
  for (const name of [keyFileName(number), segmentName(number)])
    if (found.has(name)) await files.remove(name);
}

function bytesOf(segments: readonly SegmentName[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function checkRoom(disk: Disk, neededBytes: number): Promise<void> {
  const freeBytes = (await disk.freeBytes()) ?? Infinity;
  if (freeBytes < neededBytes)
    throw new KvError(
      'KV_DISK_FULL',
      `the restore needs ${formatSize(neededBytes)} and room for the index, but only ${formatSize(freeBytes)} are free: use a larger disk`,
    );
}
