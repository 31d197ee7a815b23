import { assert } from '../../stdx/assert.js';
import { compareBytes } from '../../stdx/bytes.js';
import { plainValue } from './compression.js';
import type { FrameTarget } from './frame-writer.js';
import { decodeFrame, frameEntries, isShared, type FrameOperation } from './frame.js';
import { headOf, plainLength, type Place } from './index-entry.js';
import { isRecordKey, isWholeValue } from './record-keys.js';
import type { SegmentTable } from './segment-table.js';

/** Asserts that an operation may join a new frame. Recovery replays no segment below `safeSegment`. */
export function assertOperation(
  operation: FrameOperation,
  table: SegmentTable,
  safeSegment: number,
): void {
  const { kind } = operation;
  if (kind === 'drop') {
    const liveBytes = table.get(operation.segment)?.liveBytes ?? 0;
    assert(liveBytes <= 0, 'a dropped segment has no live record');
    assert(operation.segment < safeSegment, 'recovery does not need a dropped segment');
  } else if (kind === 'put-raw' || kind === 'remove-raw')
    assert(!isRecordKey(operation.key), 'a record key is never written without its location');
  else assert(isRecordKey(operation.key), 'only a record key has a location in the log');
}

/** Reads a new frame as recovery would, and asserts that it holds these operations. It is costly. */
export function assertReadsBack(
  bytes: Uint8Array,
  target: FrameTarget,
  operations: readonly FrameOperation[],
): void {
  const frame = decodeFrame(bytes, target);
  assert(frame?.end === target.position + bytes.length, 'a new frame decodes');
  let count = 0;
  for (const { operation: read, place } of frameEntries(frame)) {
    const written = operations[count++];
    assert(read.kind === written?.kind, 'a frame holds its operations in order');
    if (read.kind === 'drop' || written.kind === 'drop') continue;
    assert(compareBytes(read.key, written.key) === 0, 'a frame holds the keys of its operations');
    if (place === undefined || isShared(frame, place)) continue;
    const at = place.position - target.position;
    assertValue(read.key, bytes.subarray(at, at + place.length), place);
  }
  assert(count === operations.length, 'a frame holds all its operations');
}

function assertValue(key: Uint8Array, stored: Uint8Array, place: Place): void {
  const value = plainValue(key, stored, place);
  assert(isWholeValue(key, value, plainLength(place)), 'a value matches its key and its checksum');
  assert(
    place.head === undefined || compareBytes(place.head, headOf(value)) === 0,
    'the index gets the head of the stored value',
  );
}
