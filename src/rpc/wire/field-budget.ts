import { BinaryReader } from '@bufbuild/protobuf/wire';

/** A message has more fields than its decoder may read. */
export class TooManyFields extends Error {}

/**
 * Bounds the work of generated decoders, which allocate an object for a field of two bytes. It
 * counts the fields of nested messages too.
 */
export class FieldBudget {
  /** A decoder reads a field's tag, and most often a length or number. */
  #readsLeft: number;

  constructor(fields: number) {
    this.#readsLeft = 2 * fields;
  }

  /** Returns what to give a generated `decode` in place of the bytes. It may throw `TooManyFields`. */
  readerOf(bytes: Uint8Array): BinaryReader {
    const reader = new BinaryReader(bytes);
    const read = reader.uint32.bind(reader);
    reader.uint32 = (): number => {
      if (--this.#readsLeft < 0) throw new TooManyFields('the message has too many fields');
      return read();
    };
    return reader;
  }
}
