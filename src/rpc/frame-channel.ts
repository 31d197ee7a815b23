import type { Duplex, Readable, Writable } from 'node:stream';
import { FrameJoiner } from './frame-joiner.js';
import type { FrameStream } from './frame-sender.js';
import { divertReads, http2StreamOf } from './grpc-internals/http2-objects.js';

/** A gRPC message starts with `compressed u8 | length u32be`. */
const PREFIX = 5;
/** Longer than any valid frame. gRPC applies its own limit to longer messages. */
const DIRECT_BYTES = 1024 * 1024;
/** Up to this size, copying a frame behind its prefix costs less than a second write. */
const COPIED_BYTES = 2048;

/**
 * Carries the messages of a streaming gRPC call directly on its HTTP/2 stream, which saves two
 * copies and several promises per message. The bytes on the wire are the same, and gRPC still
 * handles headers, status, deadlines and cancellation. A long message may arrive as several frames.
 *
 * From the first compressed or oversized message on, messages pass through gRPC.
 */
export class FrameChannel implements FrameStream {
  readonly #call: Readable & Writable;
  readonly #receive: (frame: Buffer) => void;
  #stream: Duplex | undefined;
  /** The stream to pause for backpressure. */
  #source: Readable;
  #giveBack: ((rest: Buffer) => void) | undefined;
  /** The start of a prefix, or of a message, that continues in the next chunk. */
  #prefix: Buffer | undefined;
  readonly #joiner = new FrameJoiner();
  #missingBytes = 0;

  constructor(call: Readable & Writable, receive: (frame: Buffer) => void) {
    this.#call = this.#source = call;
    this.#receive = receive;
  }

  get destroyed(): boolean {
    return (this.#stream ?? this.#call).destroyed;
  }

  /** Starts reading. */
  start(): void {
    this.#call.on('data', this.#receive);
  }

  /** Takes over the HTTP/2 stream, unless gRPC has read from it or still has messages to write. */
  bypass(): void {
    const stream = http2StreamOf(this.#call);
    if (stream === undefined || this.#call.writableLength > 0) return;
    this.#giveBack = divertReads(stream, this.#read);
    if (this.#giveBack !== undefined) this.#stream = this.#source = stream;
  }

  pause(): void {
    this.#source.pause();
  }

  resume(): void {
    this.#source.resume();
  }

  /** A server must send its headers first. After the call has ended, this drops the frame. */
  write(frame: Buffer, written?: (error?: Error | null) => void): boolean {
    const stream = this.#stream;
    if (stream === undefined) return this.#call.write(frame, written);
    if (!stream.writable) return false;
    const isCopied = frame.length <= COPIED_BYTES;
    const size = PREFIX + (isCopied ? frame.length : 0);
    // What waits behind other writes must not keep Node.js's pool alive.
    const first =
      stream.writableLength > 0 ? Buffer.allocUnsafeSlow(size) : Buffer.allocUnsafe(size);
    first[0] = 0;
    first.writeUInt32BE(frame.length, 1);
    if (isCopied) {
      first.set(frame, PREFIX);
      return stream.write(first, written);
    }
    stream.cork();
    stream.write(first);
    const hasRoom = stream.write(frame, written);
    stream.uncork();
    return hasRoom;
  }

  readonly #read = (chunk: Buffer): void => {
    const bytes = this.#prefix === undefined ? chunk : Buffer.concat([this.#prefix, chunk]);
    this.#prefix = undefined;
    for (let at = 0; at < bytes.length;) {
      if (this.#missingBytes === 0) {
        if (at + PREFIX > bytes.length) {
          this.#prefix = bytes.subarray(at);
          return;
        }
        this.#missingBytes = bytes.readUInt32BE(at + 1);
        if (bytes[at] !== 0 || this.#missingBytes > DIRECT_BYTES) {
          this.#handBack(bytes.subarray(at));
          return;
        }
        at += PREFIX;
      }
      const part = bytes.subarray(at, at + this.#missingBytes);
      at += part.length;
      this.#missingBytes -= part.length;
      if (this.#missingBytes > 0) this.#joiner.add(part);
      else this.#complete(part);
    }
  };

  #complete(last: Buffer): void {
    if (this.#joiner.isEmpty) this.#receive(last);
    else {
      this.#joiner.add(last);
      for (const frame of this.#joiner.finish()) this.#receive(frame);
    }
  }

  /** Lets gRPC read everything from the message that starts `rest`. */
  #handBack(rest: Buffer): void {
    if (this.#source.isPaused()) this.#call.pause();
    this.#source.resume();
    this.#source = this.#call;
    this.#giveBack?.(rest);
  }
}
