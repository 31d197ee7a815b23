import { FifoQueue } from '../stdx/fifo-queue.js';
import { realTime } from './real-time.js';
import { SENT_AT_BYTES, writeSentAt } from './frame-delay.js';
import { cutBetweenFields, cutIntoChunks } from './wire/chunk.js';
import { giveSlab, takeSlab } from './wire/frame-slabs.js';
import { ProtoWriter } from './wire/proto-writer.js';

/**
 * Maximum bytes buffered in the stream. Further items stay in the sender's queue, where they can
 * still expire.
 */
const STREAM_BYTES = 1024 * 1024;

/** A message with this many items or bytes gains little from waiting for more. */
const ENOUGH = { items: 16, bytes: 64 * 1024 };

/** How one kind of stream encodes items into frames. */
export interface FrameFormat<T> {
  /** The frame's field number for a Chunk. */
  readonly chunkField: number;
  /** Whether an item has several fields, which may travel in separate messages. */
  readonly isDivisible?: boolean;
  /** Returns the current maximum message size. */
  messageBytes(): number;
  /** Estimates the encoded size, which is never below the payload size. */
  bytesOf(item: T): number;
  /** Returns how long a new message may wait for more items. Default: until the end of the turn. */
  lingerMs?(): number;
  /** If present, each frame starts with this monotonic time; see `FrameDelay`. */
  readonly sentAtMs?: (() => number) | undefined;
  /** Appends the item, unless it has expired or failed. */
  write(writer: ProtoWriter, item: T): void;
}

/** The writing half of a stream. */
export interface FrameStream {
  readonly destroyed?: boolean;
  write(frame: Buffer, written: (error?: Error | null) => void): boolean;
}

/**
 * Sends items over one stream in push order. Items pushed in the same event-loop turn are batched
 * into messages of bounded size, and larger items are chunked. Under backpressure items queue here;
 * the owner must limit the queue using `queuedBytes`.
 */
export class FrameSender<T> {
  readonly #format: FrameFormat<T>;
  readonly #onWritten: () => void;
  readonly #queue = new FifoQueue<T>();
  /** Remaining chunks of the current item, sent before anything in the queue. */
  readonly #chunks = new FifoQueue<Buffer>();
  #stream: FrameStream | undefined;
  #scheduled = false;
  #lingering: NodeJS.Timeout | undefined;
  #waitingBytes = 0;
  #streamBytes = 0;
  #chunkedFrames = 0;

  /**
   * `onWritten` is called after each frame is written to the network, which lowers `queuedBytes`.
   */
  constructor(format: FrameFormat<T>, onWritten: () => void = () => undefined) {
    this.#format = format;
    this.#onWritten = onWritten;
  }

  /** Returns the bytes pushed but not yet written to the network. */
  queuedBytes(): number {
    return this.#waitingBytes + this.#streamBytes;
  }

  /** Returns the number of items that are about to leave together. */
  gathered(): number {
    return this.#scheduled ? this.#queue.size : 0;
  }

  /** Whether some item has not been encoded yet. */
  hasItems(): boolean {
    return this.#queue.size > 0;
  }

  /** With `isLast`, no other event of this turn will add an item, so the message leaves before them. */
  push(item: T, isLast = false): void {
    this.#waitingBytes += this.#format.bytesOf(item);
    this.#queue.push(item);
    if (this.#stream === undefined) return;
    const isEnough = this.#queue.size >= ENOUGH.items || this.#waitingBytes >= ENOUGH.bytes;
    if (isEnough) this.#stopLingering();
    if (this.#scheduled) return;
    this.#scheduled = true;
    const lingerMs = isEnough ? 0 : (this.#format.lingerMs?.() ?? 0);
    if (lingerMs >= 1) this.#lingering = realTime.setTimeout(this.#flush, lingerMs);
    else if (isLast) realTime.nextTick(this.#flush);
    else realTime.setImmediate(this.#flush);
  }

  /** Starts sending on `stream`, beginning with the items already queued. */
  open(stream: FrameStream): void {
    this.#stream = stream;
    this.#flush();
  }

  /** Detaches the stream and drops all queued items. */
  reset(): void {
    this.#stopLingering();
    this.#stream = undefined;
    this.#queue.clear();
    this.#chunks.clear();
    this.#waitingBytes = 0;
    this.#streamBytes = 0;
  }

  #stopLingering(): void {
    if (this.#lingering === undefined) return;
    realTime.clearTimeout(this.#lingering);
    this.#lingering = undefined;
    this.#scheduled = false;
  }

  readonly #flush = (): void => {
    this.#stopLingering();
    this.#scheduled = false;
    while (this.#stream !== undefined && this.#streamBytes < STREAM_BYTES) {
      const frame = this.#nextFrame();
      if (frame === undefined) return;
      this.#write(this.#stream, frame);
    }
  };

  #write(stream: FrameStream, frame: Buffer): void {
    const { length } = frame;
    this.#streamBytes += length;
    stream.write(frame, (error) => {
      // A failed write closes the stream, which resets this sender.
      if (error !== undefined && error !== null) return;
      if (stream !== this.#stream) return;
      // A destroyed stream reports success, although its socket may still refer to the frame.
      if (stream.destroyed !== true) giveSlab(frame.buffer);
      this.#streamBytes -= length;
      this.#onWritten();
      if (!this.#scheduled && this.queuedBytes() > this.#streamBytes) this.#flush();
    });
  }

  #nextFrame(): Buffer | undefined {
    const chunk = this.#chunks.shift();
    if (chunk !== undefined) {
      this.#waitingBytes -= chunk.length;
      return chunk;
    }
    const messageBytes = this.#format.messageBytes();
    while (this.#queue.size > 0) {
      const frame = this.#pack(messageBytes);
      if (frame.length > messageBytes) {
        this.#cut(frame, messageBytes);
        return this.#nextFrame();
      }
      if (frame.length > (this.#format.sentAtMs === undefined ? 0 : SENT_AT_BYTES)) return frame;
    }
    return undefined;
  }

  /** Packs as many queued items as fit into one frame, and always at least one. */
  #pack(messageBytes: number): Buffer {
    const first = this.#queue.peek();
    const firstBytes = first === undefined ? 0 : this.#format.bytesOf(first);
    const roomBytes = Math.max(firstBytes, Math.min(this.#waitingBytes, messageBytes));
    const writer = new ProtoWriter(takeSlab(roomBytes, this.#streamBytes > 0));
    const { sentAtMs } = this.#format;
    if (sentAtMs !== undefined) writeSentAt(writer, sentAtMs());
    let frameBytes = 0;
    for (let item = this.#queue.peek(); item !== undefined; item = this.#queue.peek()) {
      const bytes = this.#format.bytesOf(item);
      if (frameBytes > 0 && frameBytes + bytes > messageBytes) break;
      this.#queue.shift();
      this.#waitingBytes -= bytes;
      frameBytes += bytes;
      this.#format.write(writer, item);
    }
    return writer.finish();
  }

  #cut(frame: Buffer, messageBytes: number): void {
    const { chunkField, isDivisible = false } = this.#format;
    for (const part of isDivisible ? cutBetweenFields(frame, messageBytes) : [frame]) {
      const messages =
        part.length > messageBytes
          ? cutIntoChunks(part, ++this.#chunkedFrames, { chunkField, messageBytes })
          : [inSlab(part)];
      for (const message of messages) {
        this.#waitingBytes += message.length;
        this.#chunks.push(message);
      }
    }
    giveSlab(frame.buffer);
  }
}

function inSlab(bytes: Uint8Array): Buffer {
  const slab = takeSlab(bytes.length);
  slab.set(bytes);
  return slab.subarray(0, bytes.length);
}
