import { LIMITS } from '../../core/limits.js';
import { BadFrame } from './bad-frame.js';
import { takeSlab } from './frame-slabs.js';
import { ProtoReader, type Writable } from './proto-reader.js';
import { ProtoWriter } from './proto-writer.js';

/** A piece of a frame that exceeds the message size limit. */
export interface Chunk {
  readonly id: number;
  readonly index: number;
  readonly last: boolean;
  readonly part: Uint8Array;
}

/** Maximum size of a chunked frame: the largest value plus its key and overhead. */
const CHUNKED_BYTES = LIMITS.valueBytesHard + 64 * 1024;

/** Overhead per chunk. */
const AROUND_BYTES = 64;

/** The field numbers of a Chunk. */
const CHUNK = { id: 1, index: 2, last: 3, part: 4 } as const;

/** Reads the Chunk at the reader's position. */
export function readChunk(reader: ProtoReader): Chunk {
  return reader.message({ id: 0, index: 0, last: false, part: new Uint8Array(0) }, readField);
}

function readField(reader: ProtoReader, field: number, chunk: Writable<Chunk>): void {
  if (field === CHUNK.id) chunk.id = reader.uint();
  else if (field === CHUNK.index) chunk.index = reader.uint();
  else if (field === CHUNK.last) chunk.last = reader.bool();
  else if (field === CHUNK.part) chunk.part = reader.keptBytes();
}

/** Splits a frame into frames of at most `messageBytes`, each with a Chunk in `chunkField`. */
export function cutIntoChunks(
  frame: Uint8Array,
  id: number,
  { chunkField, messageBytes }: { readonly chunkField: number; readonly messageBytes: number },
): Buffer[] {
  const step = messageBytes - AROUND_BYTES;
  const frames: Buffer[] = [];
  for (let from = 0, index = 0; from < frame.length; from += step, index++) {
    const part = frame.subarray(from, from + step);
    const writer = new ProtoWriter(takeSlab(part.length + AROUND_BYTES));
    const start = writer.begin(chunkField);
    writer.uint(CHUNK.id, id);
    writer.uint(CHUNK.index, index);
    writer.bool(CHUNK.last, from + step >= frame.length);
    writer.bytes(CHUNK.part, part);
    writer.end(start);
    frames.push(writer.finish());
  }
  return frames;
}

/** Divides a frame between its fields. Only a part with a single field exceeds `messageBytes`. */
export function cutBetweenFields(frame: Uint8Array, messageBytes: number): Uint8Array[] {
  const reader = new ProtoReader(frame);
  const parts: Uint8Array[] = [];
  let from = 0;
  let to = 0;
  while (reader.tag() !== 0) {
    reader.skip();
    if (reader.position - from > messageBytes && to > from) {
      parts.push(frame.subarray(from, to));
      from = to;
    }
    to = reader.position;
  }
  return [...parts, frame.subarray(from)];
}

/** Reassembles a stream's chunks, one frame at a time, buffering at most `maxBytes`. */
export class ChunkAssembly {
  readonly #maxBytes: number;
  #id = 0;
  #parts: Uint8Array[] = [];
  #bytes = 0;

  constructor(maxBytes = CHUNKED_BYTES) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Returns the whole frame after its last chunk, otherwise undefined.
   * @throws BadFrame if the chunk is out of sequence, empty or over the limit
   */
  add(chunk: Chunk): Uint8Array | undefined {
    if (chunk.index !== this.#parts.length) throw new BadFrame('a chunk out of order');
    if (chunk.index > 0 && chunk.id !== this.#id)
      throw new BadFrame('interleaved chunks from two frames');
    if (chunk.part.length === 0) throw new BadFrame('an empty chunk');
    this.#id = chunk.id;
    this.#bytes += chunk.part.length;
    if (this.#bytes > this.#maxBytes) throw new BadFrame('a chunked frame over the limit');
    this.#parts.push(chunk.part);
    if (!chunk.last) return undefined;
    const whole = Buffer.concat(this.#parts, this.#bytes);
    this.#parts = [];
    this.#bytes = 0;
    return whole;
  }
}
