import { readU16be, readU32be } from '../bytes.js';

export interface Item {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** How items are packed and ordered: `[kind u8] | key length u16be | value length u32be | key | value`. */
export class ItemFormat {
  readonly kindBytes: number;
  readonly headerBytes: number;
  /** Whether items with equal keys sort by value. Otherwise they keep their order. */
  readonly sortsValues: boolean;

  constructor(options: { readonly hasKind: boolean; readonly sortsValues: boolean }) {
    this.kindBytes = Number(options.hasKind);
    this.headerBytes = this.kindBytes + 6;
    this.sortsValues = options.sortsValues;
  }

  endOfKey(bytes: Uint8Array, at: number): number {
    return at + this.headerBytes + readU16be(bytes, at + this.kindBytes);
  }

  endOfItem(bytes: Uint8Array, at: number): number {
    return this.endOfKey(bytes, at) + readU32be(bytes, at + this.kindBytes + 2);
  }

  value(bytes: Uint8Array, at: number): Uint8Array {
    return bytes.subarray(this.endOfKey(bytes, at), this.endOfItem(bytes, at));
  }
}
