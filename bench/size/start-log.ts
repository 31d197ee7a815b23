import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeDataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import { concatBytes, utf8Encode } from '../../src/stdx/bytes.js';
import { murmur3_x86_32 } from '../../src/stdx/murmur3.js';
import { transientBytes } from '../../src/stdx/transient-bytes.js';
import { DATA_FORMAT_NUMBER, FORMAT_FILE, LOG_FOLDER } from '../../src/store/format.js';
import { FrameWriter } from '../../src/store/log/frame-writer.js';
import { headOfFrame, NOTHING_REPLACED, type FrameOperation } from '../../src/store/log/frame.js';
import { SEGMENTS_KEY, WHOLE_KEY } from '../../src/store/log/own-keys.js';
import { SegmentTable } from '../../src/store/log/segment-table.js';
import {
  decodeSegmentHeader,
  encodeSegmentHeader,
  keyFileName,
  SALT_BYTES,
  SEGMENT_HEADER,
  segmentName,
} from '../../src/store/log/segment.js';
import { seal } from '../../src/store/system-keys.js';

const FRAME_RECORDS = 16;

export interface LogShape {
  readonly segments: number;
  readonly recordsPerSegment: number;
  readonly valueBytes: number;
}

/** Returns record `n` of a generated log. */
export function recordOf(
  n: number,
  valueBytes: number,
): { readonly key: Uint8Array; readonly value: Uint8Array } {
  const name = utf8Encode(`key:${String(n).padStart(12, '0')}`);
  const token = murmur3_x86_32(name, 0);
  const key = encodeDataKey({ namespace: 1, token, key: name }, transientBytes);
  const value = transientBytes(valueBytes);
  for (let i = 0; i < Math.min(100, valueBytes); i++) value[i] = Math.imul(token, i + 1) >>> 24;
  const version = { ms: 1_700_000_000_000 + n, logical: 0, writerHi: 1, writerLo: 1 };
  const content = { version, tombstone: false, expiresAtMs: undefined, value };
  return { key, value: encodeRecord(key, content, transientBytes) };
}

/**
 * Writes a data directory that has a record log with key files, but no index. A store could not make
 * these segments: it lets them grow with the segment table.
 */
export function writeLog(path: string, shape: LogShape): void {
  const folder = join(path, LOG_FOLDER);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(path, FORMAT_FILE), `kv-data ${DATA_FORMAT_NUMBER}\n`);
  const table = new SegmentTable();
  const writer = new FrameWriter();
  let number = 0;
  for (let segment = 1; segment <= shape.segments; segment++) {
    const header = encodeSegmentHeader(segment, new Uint8Array(SALT_BYTES).fill(segment));
    const seed = decodeSegmentHeader(segment, header)?.seed ?? 0;
    const row = table.add({ number: segment, seed }, SEGMENT_HEADER);
    const frames: Uint8Array[] = [];
    const isNewest = segment === shape.segments;
    for (const operations of framesOf(segment, shape, isNewest ? table : undefined)) {
      const isFirst = frames.length === 0;
      const target = { segment, seed, position: row.bytes, number: ++number, isFirst };
      const frame = writer.write(target, operations, () => NOTHING_REPLACED).slice();
      frames.push(frame);
      table.count(segment, 'bytes', frame.length);
    }
    writeFileSync(join(folder, segmentName(segment)), concatBytes(header, ...frames));
    if (!isNewest && shape.valueBytes >= 512)
      writeFileSync(join(folder, keyFileName(segment)), concatBytes(...frames.map(headOfFrame)));
  }
}

/** Only the newest segment needs the table. */
function* framesOf(
  segment: number,
  { recordsPerSegment, valueBytes }: LogShape,
  table: SegmentTable | undefined,
): Generator<readonly FrameOperation[], void, undefined> {
  const whole = { kind: 'put-raw', key: WHOLE_KEY, value: new Uint8Array(0) } as const;
  const value = table && seal(SEGMENTS_KEY, table.encode());
  yield value ? [whole, { kind: 'put-raw', key: SEGMENTS_KEY, value }] : [whole];
  const first = (segment - 1) * recordsPerSegment;
  for (let at = 0; at < recordsPerSegment; at += FRAME_RECORDS)
    yield Array.from({ length: Math.min(FRAME_RECORDS, recordsPerSegment - at) }, (_, i) => ({
      kind: 'put',
      ...recordOf(first + at + i, valueBytes),
    }));
}
