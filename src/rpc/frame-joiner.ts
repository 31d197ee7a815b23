import { LIMITS } from '../core/limits.js';

/** The header of an HTTP/2 DATA frame. No other frame fits in so few bytes. */
const DATA_HEADER_BYTES = 9;
/** The longest varint that a tag or a length needs. */
const VARINT_BYTES = 5;
const FIXED64 = 1;
const LENGTH_DELIMITED = 2;

/**
 * Joins the parts of a frame, which HTTP/2 delivers in pieces of at most 16 KiB, with as few new
 * buffers as possible. Their bytes count towards V8's next full garbage collection.
 *
 * Parts from one socket read are views of one buffer, and are joined in place. A frame that spans
 * reads becomes several frames instead, which is valid because a frame is a list of independent
 * fields. Only a field that spans reads is copied.
 */
export class FrameJoiner {
  /** The bytes so far, with one entry for each socket read. */
  #runs: Buffer[] = [];
  /** Where the last part ended in its buffer, before it was moved. */
  #lastEnd = 0;
  readonly #maxBytes: number;

  constructor(maxBytes: number = LIMITS.streamMessageBytes) {
    this.#maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** Takes over `part`, and the DATA header before it. */
  add(part: Buffer): void {
    if (part.length === 0) return;
    const run = this.#runs.at(-1);
    const isNext = part.byteOffset === this.#lastEnd + DATA_HEADER_BYTES;
    this.#lastEnd = part.byteOffset + part.length;
    if (isNext && run?.buffer === part.buffer) {
      const joined = Buffer.from(run.buffer, run.byteOffset, run.length + part.length);
      joined.set(part, run.length);
      this.#runs[this.#runs.length - 1] = joined;
    } else this.#runs.push(part);
  }

  /** Returns the frames that the parts add up to, and starts over. */
  finish(): readonly Buffer[] {
    const runs = this.#runs;
    this.#runs = [];
    return runs.length === 1 ? runs : (cutAtFields(runs, this.#maxBytes) ?? [Buffer.concat(runs)]);
  }
}

/** Returns undefined for a malformed or oversized frame, which its decoder must see whole. */
function cutAtFields(runs: readonly Buffer[], maxBytes: number): Buffer[] | undefined {
  const cursor = new BufferCursor(runs);
  if (cursor.leftBytes > maxBytes) return undefined;
  const frames: Buffer[] = [];
  let frameAt = 0;
  for (let fields = 1; cursor.leftBytes > 0; fields++) {
    const { index, at: fieldAt } = cursor;
    if (fields > LIMITS.frameFields || !cursor.skipField()) return undefined;
    const run = runs[index]!;
    if (cursor.index === index) {
      if (cursor.at < run.length) continue;
      frames.push(run.subarray(frameAt));
    } else {
      if (fieldAt > frameAt) frames.push(run.subarray(frameAt, fieldAt));
      const middle = runs.slice(index + 1, cursor.index);
      const last = runs[cursor.index]!.subarray(0, cursor.at);
      frames.push(Buffer.concat([run.subarray(fieldAt), ...middle, last]));
    }
    cursor.leaveFinishedRun();
    frameAt = cursor.at;
  }
  return frames;
}

/** A position in a list of buffers, none of which is empty. */
class BufferCursor {
  readonly #runs: readonly Buffer[];
  index = 0;
  at = 0;
  leftBytes = 0;

  constructor(runs: readonly Buffer[]) {
    this.#runs = runs;
    for (const run of runs) this.leftBytes += run.length;
  }

  /** Returns false unless a whole length-delimited or 64-bit field follows. */
  skipField(): boolean {
    const type = this.#varint() % 8;
    const length = type === LENGTH_DELIMITED ? this.#varint() : type === FIXED64 ? 8 : Infinity;
    if (length > this.leftBytes) return false;
    this.#skip(length);
    return true;
  }

  leaveFinishedRun(): void {
    if (this.at < this.#runs[this.index]!.length) return;
    this.index += 1;
    this.at = 0;
  }

  /** Returns Infinity if the number is truncated or too long. */
  #varint(): number {
    let value = 0;
    for (let i = 0; i < VARINT_BYTES && this.leftBytes > 0; i++) {
      this.#skip(1);
      const byte = this.#runs[this.index]![this.at - 1]!;
      value += (byte & 0x7f) * 2 ** (7 * i);
      if (byte < 0x80) return value;
    }
    return Infinity;
  }

  #skip(bytes: number): void {
    this.leftBytes -= bytes;
    this.at += bytes;
    while (this.at > this.#runs[this.index]!.length) this.at -= this.#runs[this.index++]!.length;
  }
}
