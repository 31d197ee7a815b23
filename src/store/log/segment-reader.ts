import type { LogFolder, Place } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import {
  decodeFrame,
  FRAME_HEADER,
  FRAME_MAGIC,
  frameEntries,
  readFrameHeader,
  type Frame,
  type FrameEntry,
} from './frame.js';
import { keyFileName, SEGMENT_HEADER, segmentName, type SegmentId } from './segment.js';

/** Bytes per read. */
const WINDOW_BYTES = 256 * 1024;
/** A window of a key file holds thousands of frames, too many to decode in one turn. */
const GROUP_FRAMES = 128;
export const BLOCK_BYTES = 4096;

type Files = Pick<LogFolder, 'read'>;

export interface ReadOptions {
  /** Length of the file. */
  readonly bytes: number;
  /**
   * Reads a bad block as zeros, which fail their checksum. Do not use it for the log's tail, where
   * that would look like a torn write.
   */
  readonly skipsBadBlocks: boolean;
  /** Bytes per read. A reader of all values needs several frames, or it reads most bytes twice. */
  readonly windowBytes?: number;
  /** Reads the values that lie before the window, if the usual reads reuse their buffer. */
  readonly lookBack?: Files;
}

/** Reads the frames of one segment in order, with few large reads. */
export class SegmentReader {
  readonly id: SegmentId;
  readonly #files: Files;
  readonly #length: number;
  readonly #file: BufferedFile;
  readonly #behind: BufferedFile;

  constructor(files: Files, id: SegmentId, options: ReadOptions) {
    this.id = id;
    this.#files = files;
    this.#length = options.bytes;
    const name = segmentName(id.number);
    this.#file = new BufferedFile(files, name, options);
    this.#behind = new BufferedFile(options.lookBack ?? files, name, {
      ...options,
      windowBytes: 0,
    });
  }

  /**
   * Reads the frame at a position, without its body. Returns undefined if there is no valid frame.
   * @throws StoreDamage on a bad block
   */
  async frameAt(position: number): Promise<Frame | undefined> {
    return await this.#decode(this.#file, position, position);
  }

  /**
   * Yields the frames of a sealed segment, using its key file for as long as that is valid. For a
   * damaged frame, it yields the position.
   */
  async *frames(keyFileBytes: number): AsyncGenerator<Frame | number, void, undefined> {
    for await (const group of this.frameGroups(keyFileBytes))
      if (typeof group === 'number') yield group;
      else yield* group;
  }

  /** Like `frames`, but yields the frames of one read in groups. */
  async *frameGroups(
    keyFileBytes: number,
  ): AsyncGenerator<readonly Frame[] | number, void, undefined> {
    const options = { bytes: keyFileBytes, skipsBadBlocks: true };
    const keys = new BufferedFile(this.#files, keyFileName(this.id.number), options);
    let position = SEGMENT_HEADER;
    for (let at = 0; at < keyFileBytes;) {
      const group: Frame[] = [];
      let frame = await this.#decode(keys, at, position);
      for (
        ;
        frame !== undefined && frame.end <= this.#length;
        frame = this.#peek(keys, at, position)
      ) {
        group.push(frame);
        at += FRAME_HEADER + frame.directory.length;
        position = frame.end;
        if (group.length === GROUP_FRAMES) break;
      }
      if (group.length === 0) break;
      yield group;
    }
    while (position < this.#length) {
      const next = await this.frameAt(position);
      if (next === undefined) yield position;
      const group: Frame[] = [];
      let frame = next ?? (await this.findFrame(position));
      for (; frame !== undefined; frame = this.#peek(this.#file, position, position)) {
        group.push(frame);
        position = frame.end;
        if (group.length === GROUP_FRAMES) break;
      }
      if (group.length === 0) return;
      yield group;
    }
  }

  /**
   * Returns a frame's entries with their small values. Values are not verified here; a later read
   * detects corruption.
   */
  async entriesOf(frame: Frame): Promise<readonly FrameEntry[]> {
    const entries: FrameEntry[] = [];
    for (const entry of frameEntries(frame))
      entries.push(this.withBufferedValue(entry) ?? (await this.withValue(entry)));
    return entries;
  }

  /** Adds its small value to an entry. Returns undefined if that needs `withValue`. */
  withBufferedValue(entry: FrameEntry): FrameEntry | undefined {
    const { place } = entry;
    if (place === undefined || place.head !== undefined) return entry;
    const value = this.#file.peek(place.position, place.length);
    return value && putOf(entry, value);
  }

  /** Reads the small value of an entry. */
  async withValue(entry: FrameEntry): Promise<FrameEntry> {
    const { place } = entry;
    return place ? putOf(entry, await this.bytes(place.position, place.length)) : entry;
  }

  /** Up to `length` bytes from a position; fewer at the end of the file. The caller must not change them. */
  bytes(position: number, length: number): Promise<Uint8Array> {
    return this.#file.bytes(position, length);
  }

  /** Like `bytes`, but a shared value does not move the window back, which would read it all again. */
  valueAt({ position, length }: Place): Promise<Uint8Array> {
    const isBehind = this.#file.peekRest(position) === undefined;
    return (isBehind ? this.#behind : this.#file).bytes(position, length);
  }

  /** The first valid frame at or after a position. */
  async findFrame(from: number): Promise<Frame | undefined> {
    for (let position = from; ;) {
      const bytes = await this.bytes(position, WINDOW_BYTES);
      if (bytes.length < FRAME_HEADER) return undefined;
      for (let at = indexOfMagic(bytes, 0); at >= 0; at = indexOfMagic(bytes, at + 1)) {
        const frame = await this.frameAt(position + at);
        if (frame !== undefined) return frame;
      }
      // The last bytes may be the start of the magic.
      position += bytes.length - FRAME_MAGIC.length + 1;
    }
  }

  /** Decodes the frame that belongs at `position` of the segment from offset `at` of a file. */
  async #decode(file: BufferedFile, at: number, position: number): Promise<Frame | undefined> {
    const header = readFrameHeader(await file.bytes(at, FRAME_HEADER));
    // The length is not verified yet: it may be damaged, or part of a user's value.
    if (header === undefined || position + header.directoryBytes > this.#length) return undefined;
    const head = await file.bytes(at, FRAME_HEADER + header.directoryBytes);
    return decodeFrame(head, { segment: this.id.number, seed: this.id.seed, position });
  }

  /** Like `#decode`, but only for a frame that is in the file's buffer. */
  #peek(file: BufferedFile, at: number, position: number): Frame | undefined {
    const bytes = file.peekRest(at);
    return bytes && decodeFrame(bytes, { segment: this.id.number, seed: this.id.seed, position });
  }
}

function putOf(entry: FrameEntry, value: Uint8Array): FrameEntry {
  const { operation, replaced, place } = entry;
  if (operation.kind !== 'put') return entry;
  return { operation: { kind: 'put', key: operation.key, value }, replaced, place };
}

class BufferedFile {
  readonly #files: Files;
  readonly #name: string;
  readonly #options: ReadOptions;
  #window: Uint8Array = new Uint8Array(0);
  #windowAt = 0;

  constructor(files: Files, name: string, options: ReadOptions) {
    this.#files = files;
    this.#name = name;
    this.#options = options;
  }

  /** Returns the bytes if they need no read. */
  peek(position: number, length: number): Uint8Array | undefined {
    const at = position - this.#windowAt;
    const isHeld = at >= 0 && at + length <= this.#window.length;
    return isHeld ? this.#window.subarray(at, at + length) : undefined;
  }

  /** Returns all bytes from a position that need no read. */
  peekRest(position: number): Uint8Array | undefined {
    return position < this.#windowAt ? undefined : this.#window.subarray(position - this.#windowAt);
  }

  async bytes(position: number, length: number): Promise<Uint8Array> {
    const held = this.peek(position, length);
    if (held !== undefined) return held;
    const { bytes, windowBytes = WINDOW_BYTES } = this.#options;
    const left = Math.max(0, bytes - position);
    this.#window = await this.#read(position, Math.min(left, Math.max(length, windowBytes)));
    this.#windowAt = position;
    return this.#window.subarray(0, length);
  }

  async #read(position: number, length: number): Promise<Uint8Array> {
    try {
      return await this.#files.read(this.#name, position, length);
    } catch (error) {
      if (!(error instanceof StoreDamage) || !this.#options.skipsBadBlocks) throw error;
    }
    const bytes = new Uint8Array(length);
    if ((position % BLOCK_BYTES) + length <= BLOCK_BYTES) return bytes;
    for (let at = 0; at < length;) {
      const blockBytes = Math.min(length - at, BLOCK_BYTES - ((position + at) % BLOCK_BYTES));
      bytes.set(await this.#read(position + at, blockBytes), at);
      at += blockBytes;
    }
    return bytes;
  }
}

function indexOfMagic(bytes: Uint8Array, from: number): number {
  for (let at = bytes.indexOf(FRAME_MAGIC[0]!, from); at >= 0;) {
    if (FRAME_MAGIC.every((byte, i) => bytes[at + i] === byte)) return at;
    at = bytes.indexOf(FRAME_MAGIC[0]!, at + 1);
  }
  return -1;
}
