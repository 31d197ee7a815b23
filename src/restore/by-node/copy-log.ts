import { expected, KvError } from '../../core/errors.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { Disk, LogFolder } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { copyBytes } from '../../stdx/bytes.js';
import { formatSize } from '../../stdx/size.js';
import {
  decodeSegmentHeader,
  DirectoryCursor,
  FRAME_HEADER,
  isWholeValue,
  keyFileName,
  LOG_LIMITS,
  Progress,
  SEGMENT_HEADER,
  segmentName,
  type Frame,
  type ProgressEnv,
} from '../../store/api/format.js';
import { damagedPart, framesOf, type BackupLog, type SegmentName } from '../backup-log.js';

interface CopyParts {
  readonly env: ProgressEnv & Pick<NodeEnv, 'disk'>;
  readonly files: LogFolder;
  /** Readers of the same part. Each copies one segment at a time. */
  readonly lanes: readonly BackupLog[];
  readonly segments: readonly SegmentName[];
}

const RETRY = { times: 12, afterMs: 5_000 };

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
  const idle = [...lanes];
  await eachAtOnce(left, lanes.length, async (segment) => {
    const log = idle.pop();
    assert(log !== undefined, 'each copy has a lane');
    const copy = { log, segment, isLast: segment === segments.at(-1) };
    const corrupt = await copyWithRetry({ env, files }, copy);
    idle.push(log);
    corruptValues += corrupt;
    progress.reach((doneBytes += segment.bytes), totalBytes);
  });
  return corruptValues;
}

interface SegmentCopy {
  readonly log: BackupLog;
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
  const { log, segment, isLast } = copy;
  const name = segmentName(segment.number);
  const damaged = (what: string): KvError =>
    damagedPart(log.name, `${log.pathOf(segment)} has ${what}`);
  const header = copyBytes(await log.read(segment, 0, SEGMENT_HEADER));
  if (!hasHeader(segment, header)) throw damaged('a damaged header');
  await files.create(name, new Uint8Array(SEGMENT_HEADER));
  let written = SEGMENT_HEADER;
  const read: BackupLog['read'] = async (_segment, position, length) => {
    assert(position <= written, 'the check reads every byte');
    const bytes = await log.read(segment, position, length);
    const added = bytes.subarray(written - position);
    if (added.length > 0) await files.write(name, written, added);
    written += added.length;
    return bytes;
  };
  const heads: Uint8Array[] = [];
  let roomBytes = segment.bytes * LOG_LIMITS.keyFileShare;
  let corruptValues = 0;
  for await (const { frame, reader } of framesOf({ ...log, read }, segment)) {
    const whole = await reader.bytes(frame.position, frame.end - frame.position);
    const corrupt = corruptValuesIn(frame, whole);
    // The store would take this frame for a torn write, and drop its other records too.
    if (corrupt > 0 && isLast && frame.end === segment.bytes) throw damaged('a damaged last frame');
    corruptValues += corrupt;
    const head = whole.subarray(0, FRAME_HEADER + frame.directory.length);
    if ((roomBytes -= head.length) >= 0) heads.push(copyBytes(head));
  }
  if (roomBytes >= 0 && !isLast) await files.create(keyFileName(segment.number), joined(heads));
  await files.write(name, 0, header);
  return corruptValues;
}

function corruptValuesIn(frame: Frame, whole: Uint8Array): number {
  let count = 0;
  for (const cursor = new DirectoryCursor(frame); cursor.next();) {
    if (cursor.isRaw) continue;
    const { operation, place } = cursor.entry();
    if (operation.kind !== 'put' || place === undefined) continue;
    const value = whole.subarray(place.position - frame.position);
    if (!isWholeValue(operation.key, value, place.length)) count += 1;
  }
  return count;
}

/** A segment may have more frames than a call can have arguments. */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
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
