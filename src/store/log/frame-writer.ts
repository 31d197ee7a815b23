import { assert } from '../../stdx/assert.js';
import { writeU16be, writeU32be, writeU48be } from '../../stdx/bytes.js';
import { unreachable } from '../../stdx/unreachable.js';
import * as codec from './frame.js';
import type { FrameOperation, ReplacedRecord } from './frame.js';
import { HEAD_BYTES, headOf, isCopiedToIndex, type Place } from './index-entry.js';

type PutOperation = Extract<FrameOperation, { readonly kind: 'put' }>;

const MIN_BYTES = 64 * 1024;
/** A buffer that grows beyond this size is not reused. */
const KEPT_BYTES = 4 * 1024 * 1024;

export interface FrameTarget {
  readonly segment: number;
  readonly seed: number;
  readonly position: number;
  readonly number: number;
  readonly isFirst?: boolean | undefined;
}

/**
 * Returns the record that a put or removal replaces. Called once per operation, in order, with the
 * location of its value if it has one.
 */
export type OnPlaced = (operation: FrameOperation, place: Place | undefined) => ReplacedRecord;

/** Encodes frames one at a time into a reused buffer. */
export class FrameWriter {
  #buffer = new Uint8Array(MIN_BYTES);
  /** The frame being encoded. */
  #frame: Uint8Array = this.#buffer;
  /** Offsets of the next directory entry and the next value in the body. */
  #entryAt = 0;
  #bodyAt = 0;

  /** Encodes a frame. The result is valid until the next call. */
  write(target: FrameTarget, operations: readonly FrameOperation[], placed: OnPlaced): Uint8Array {
    const { directoryBytes, bodyBytes } = sizeOf(operations);
    const frame = this.#makeRoom(codec.FRAME_HEADER + directoryBytes + bodyBytes);
    this.#frame = frame;
    this.#entryAt = codec.FRAME_HEADER;
    this.#bodyAt = codec.FRAME_HEADER + directoryBytes;
    for (const operation of operations)
      if (operation.kind === 'put') this.#writePut(target, operation, placed);
      else this.#writeOther(operation, placed(operation, undefined));
    assert(this.#entryAt === codec.FRAME_HEADER + directoryBytes, 'the directory ends at the body');
    assert(this.#bodyAt === frame.length, 'the frame has its computed length');
    writeU32be(frame, 0, codec.MAGIC);
    writeU16be(frame, 4, target.isFirst === true ? codec.FLAG_FIRST : 0);
    writeU48be(frame, 6, target.number);
    writeU32be(frame, 12, directoryBytes);
    writeU32be(frame, 16, bodyBytes);
    const summed = frame.subarray(0, codec.FRAME_HEADER + directoryBytes);
    const checksum = codec.checksumOf(summed, target.seed, target.position);
    writeU32be(frame, codec.CHECKSUM_AT, checksum);
    return frame;
  }

  #writePut({ segment, position }: FrameTarget, operation: PutOperation, placed: OnPlaced): void {
    const { key, value, original, sharedAt } = operation;
    const { length } = value;
    const savedBytes = original?.savedBytes ?? 0;
    const head = original?.head ?? (isCopiedToIndex(key, value) ? undefined : headOf(value));
    const op = head === undefined ? codec.PUT : codec.PUT_LARGE;
    this.#beginEntry(op, key, sharedAt === undefined ? original && codec.SNAPPY : codec.SHARED);
    const at = sharedAt ?? position + this.#bodyAt;
    const place = { segment, position: at, length, savedBytes, head };
    const replaced = placed(operation, place);
    this.#writeU32(replaced.segment);
    this.#writeU32(replaced.bytes);
    this.#writeU32(value.length);
    if (head !== undefined) this.#writeBytes(head);
    if (original !== undefined) this.#writeU32(savedBytes);
    if (sharedAt !== undefined) this.#writeU32(sharedAt);
    else {
      this.#frame.set(value, this.#bodyAt);
      this.#bodyAt += value.length;
    }
  }

  #writeOther(operation: Exclude<FrameOperation, PutOperation>, replaced: ReplacedRecord): void {
    switch (operation.kind) {
      case 'remove':
        this.#beginEntry(codec.REMOVE, operation.key);
        this.#writeU32(replaced.segment);
        this.#writeU32(replaced.bytes);
        return;
      case 'carried':
        this.#beginEntry(codec.CARRIED, operation.key);
        this.#writeU32(operation.origin.segment);
        this.#writeU32(operation.origin.position);
        return;
      case 'put-raw':
        this.#beginEntry(codec.PUT_RAW, operation.key);
        this.#writeU32(operation.value.length);
        this.#writeBytes(operation.value);
        return;
      case 'remove-raw':
        this.#beginEntry(codec.REMOVE_RAW, operation.key);
        return;
      case 'drop':
        this.#beginEntry(codec.DROP, NO_KEY);
        this.#writeU32(operation.segment);
        return;
      default:
        unreachable(operation);
    }
  }

  #beginEntry(op: number, key: Uint8Array, valueCodec = 0): void {
    this.#frame[this.#entryAt] = op;
    this.#frame[this.#entryAt + 1] = valueCodec;
    writeU16be(this.#frame, this.#entryAt + 2, key.length);
    this.#entryAt += codec.ENTRY;
    this.#writeBytes(key);
  }

  #writeU32(value: number): void {
    writeU32be(this.#frame, this.#entryAt, value);
    this.#entryAt += 4;
  }

  #writeBytes(bytes: Uint8Array): void {
    this.#frame.set(bytes, this.#entryAt);
    this.#entryAt += bytes.length;
  }

  #makeRoom(length: number): Uint8Array {
    if (this.#buffer.length < length) {
      const grown = new Uint8Array(Math.max(length, 2 * this.#buffer.length));
      if (grown.length > KEPT_BYTES) return grown.subarray(0, length);
      this.#buffer = grown;
    }
    return this.#buffer.subarray(0, length);
  }
}

const NO_KEY = new Uint8Array(0);

function sizeOf(operations: readonly FrameOperation[]): {
  readonly directoryBytes: number;
  readonly bodyBytes: number;
} {
  let directoryBytes = 0;
  let bodyBytes = 0;
  for (const operation of operations) {
    directoryBytes += codec.ENTRY + (operation.kind === 'drop' ? 0 : operation.key.length);
    switch (operation.kind) {
      case 'put': {
        if (operation.sharedAt !== undefined) {
          directoryBytes += codec.PUT_FIELDS + codec.SHARED_FIELDS;
          break;
        }
        const headBytes = isCopiedToIndex(operation.key, operation.value) ? 0 : HEAD_BYTES;
        directoryBytes += codec.PUT_FIELDS + (operation.original ? codec.SNAPPY_FIELDS : headBytes);
        bodyBytes += operation.value.length;
        break;
      }
      case 'remove':
      case 'carried':
        directoryBytes += 8;
        break;
      case 'put-raw':
        directoryBytes += 4 + operation.value.length;
        break;
      case 'drop':
        directoryBytes += 4;
        break;
      case 'remove-raw':
        break;
      default:
        unreachable(operation);
    }
  }
  return { directoryBytes, bodyBytes };
}
