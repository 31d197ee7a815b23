import type { NodeEnv } from '../../env/env.js';
import type { LogFolder } from '../../env/storage.js';
import { asError } from '../../stdx/as-error.js';
import { assert } from '../../stdx/assert.js';
import { assertReadsBack } from './frame-invariants.js';
import { FrameWriter, type OnPlaced } from './frame-writer.js';
import { headOfFrame, type FrameOperation } from './frame.js';
import type { KeyFiles } from './key-files.js';
import type { LogLimits } from './log-limits.js';
import type { Segment, SegmentTable } from './segment-table.js';
import {
  decodeSegmentHeader,
  encodeSegmentHeader,
  SALT_BYTES,
  SEGMENT_HEADER,
  segmentName,
  type SegmentId,
} from './segment.js';

/**
 * A segment's target size is this share of the live bytes, within the limits, but at least
 * `FIRST_FRAMES` times its first frame.
 */
const SEGMENT_SHARE = 1 / 32;
const FIRST_FRAMES = 32;
/**
 * On a nearly full disk, a segment takes at most this share of the spare space, because the active
 * segment and the copy of a victim must both fit beside the garbage. It shrinks to no less than
 * half the usual minimum, and not so far that first frames waste the space.
 */
const SPARE_SHARE = 1 / 32;
const FITTED_FIRST_FRAMES = 128;
/** The next segment is created when the active one reaches this share of its target size. */
const NEXT_AT = 0.5;
/** At this length, writes wait for the next segment, because positions have 32 bits. */
const OVERGROWN_BYTES = 1024 * 1024 * 1024;

/** Where the log ends. */
export interface LogEnd {
  readonly segment: number;
  readonly position: number;
  /** Number of the last frame. */
  readonly number: number;
}

export interface RecordLogParts {
  readonly files: LogFolder;
  readonly keyFiles: KeyFiles;
  readonly random: NodeEnv['random'];
  readonly table: SegmentTable;
  readonly end: LogEnd;
  readonly limits: LogLimits;
  /** A lower limit for the size of a segment. */
  readonly maxBytes?: number | undefined;
  /** Also runs the assertions that read every frame back. The simulator sets it. */
  readonly costlyChecks?: boolean | undefined;
}

/** Creates the file of a new segment. @throws KvError KV_STORE_FAILED */
export async function createSegment(
  { files, random }: Pick<RecordLogParts, 'files' | 'random'>,
  number: number,
): Promise<SegmentId> {
  const header = encodeSegmentHeader(number, random.bytes(SALT_BYTES));
  await files.create(segmentName(number), header);
  const id = decodeSegmentHeader(number, header);
  assert(id !== undefined, 'a newly encoded header decodes');
  return id;
}

/** Appends frames to the active segment, one at a time, and rolls over to new segments. */
export class RecordLog {
  readonly #parts: RecordLogParts;
  readonly #writer = new FrameWriter();
  #active: Segment;
  #number: number;
  /** The next segment, once its file is durable. */
  #next: SegmentId | undefined;
  /** Settles when `#next` is set, or the log has failed. */
  #making: Promise<void> | undefined;
  #isSealWanted = false;
  #isAppending = false;
  #failed: Error | undefined;
  #writtenBytes = 0;
  /** Length of the most recently written first frame. */
  #firstBytes = 0;
  #spareBytes = Infinity;

  constructor(parts: RecordLogParts) {
    this.#parts = parts;
    this.#active = parts.table.at(parts.end.segment);
    this.#number = parts.end.number;
  }

  get end(): LogEnd {
    const { number: segment, bytes: position } = this.#active;
    return { segment, position, number: this.#number };
  }

  /** Whether a frame has begun that is not durable. */
  get isAppending(): boolean {
    return this.#isAppending;
  }

  /** Frame bytes written since startup. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** The bytes that each segment repeats in its first frame. */
  get firstBytes(): number {
    return this.#firstBytes;
  }

  /** Sizes segments for the room above the disk reserve that the log would have without garbage. */
  fitInto(spareBytes: number): void {
    this.#spareBytes = spareBytes;
  }

  /** Why the next segment could not be created. */
  get failure(): Error | undefined {
    return this.#failed;
  }

  /** Whether the next frame starts a new segment. */
  get isTurning(): boolean {
    if (this.#next === undefined) return false;
    return this.#isSealWanted || this.#active.bytes >= this.#maxBytes();
  }

  /** Makes the next frame start a new segment, however short the active one is. */
  async sealEarly(): Promise<void> {
    this.#isSealWanted = true;
    this.#makeNext();
    await this.#making;
  }

  /**
   * Rolls over to the next segment. The next frame must hold the state that has to outlive older
   * segments.
   */
  turn(): void {
    if (this.#next === undefined) return;
    assert(this.#next.number === this.#active.number + 1, 'segments are numbered without gaps');
    this.#parts.keyFiles.seal(this.#active.number);
    this.#active = this.#parts.table.add(this.#next, SEGMENT_HEADER);
    this.#next = this.#making = undefined;
    this.#isSealWanted = false;
  }

  /**
   * Appends a frame and resolves when it is durable.
   * @throws KvError KV_STORE_FAILED, after which nothing may be appended
   */
  async append(operations: readonly FrameOperation[], placed: OnPlaced): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    assert(!this.#isAppending, 'a frame is appended after the previous one is durable');
    this.#isAppending = true;
    const { files, keyFiles, table } = this.#parts;
    const active = this.#active;
    const target = {
      segment: active.number,
      seed: active.seed,
      position: active.bytes,
      number: this.#number + 1,
      isFirst: active.bytes === SEGMENT_HEADER,
    };
    const frame = this.#writer.write(target, operations, placed);
    if (this.#parts.costlyChecks === true) assertReadsBack(frame, target, operations);
    if (active.bytes === SEGMENT_HEADER) {
      this.#firstBytes = frame.length;
      keyFiles.begin(this.#maxBytes());
    }
    keyFiles.add(headOfFrame(frame));
    await files.write(segmentName(active.number), active.bytes, frame);
    table.count(active.number, 'bytes', frame.length);
    this.#number += 1;
    this.#isAppending = false;
    this.#writtenBytes += frame.length;
    if (active.bytes >= this.#maxBytes() * NEXT_AT) this.#makeNext();
    if (active.bytes >= OVERGROWN_BYTES) await this.#making;
  }

  #maxBytes(): number {
    const { table, limits, maxBytes = Infinity } = this.#parts;
    const { min } = limits.segmentBytes;
    const max = Math.min(limits.segmentBytes.max, maxBytes);
    const bounded = Math.min(max, Math.max(min, table.totals.liveBytes * SEGMENT_SHARE));
    const fitting = Math.max(
      min / 2,
      this.#spareBytes * SPARE_SHARE,
      this.#firstBytes * FITTED_FIRST_FRAMES,
    );
    return Math.max(Math.min(bounded, fitting), this.#firstBytes * FIRST_FRAMES);
  }

  /** Creates the next segment in the background. The active one keeps growing until it is ready. */
  #makeNext(): void {
    this.#making ??= createSegment(this.#parts, this.#active.number + 1).then(
      (id) => {
        this.#next = id;
      },
      (error: unknown) => {
        // Fail the next append, so that a full disk cannot cause one segment to grow without bound.
        this.#failed = asError(error);
      },
    );
  }
}
