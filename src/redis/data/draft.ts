import { byteText } from '../../stdx/byte-text.js';

/** A live key. */
export interface Entry {
  /** The value as it is stored; see `stored-value.ts`. */
  readonly stored: Uint8Array;
  readonly expiry: Expiry;
}

/** `after` counts from the commit. `default` is the namespace's time to live, if it has one. */
export type Expiry =
  | { readonly kind: 'never' | 'default' }
  | { readonly kind: 'at'; readonly atMs: number }
  | { readonly kind: 'after'; readonly ttlMs: number };

/** A write of one key. Without an entry, it is a delete. */
export interface Change {
  readonly key: Uint8Array;
  readonly entry: Entry | undefined;
}

/** Some keys of one partition at one instant. It is plain data, so a worker thread can receive it. */
export interface DraftBasis {
  /** Undefined until a script without declared keys uses its first key. */
  readonly partition: Uint8Array | undefined;
  /** The cluster's time. */
  readonly nowMs: number;
  readonly defaultTtlMs: number | undefined;
  /** The error text for a write, if the caller may only read. */
  readonly writeRefusal: string | undefined;
  /** The keys that were read, by `byteText`. A missing key maps to undefined. */
  readonly entries: ReadonlyMap<string, Entry | undefined>;
}

/** Collects the writes of commands on top of a basis, which it never changes. */
export class Draft {
  readonly basis: DraftBasis;
  /** The last write of each key, by `byteText`. */
  readonly changes = new Map<string, Change>();

  constructor(basis: DraftBasis) {
    this.basis = basis;
  }

  get(key: Uint8Array): Entry | undefined {
    const name = byteText(key);
    const change = this.changes.get(name);
    return change === undefined ? this.basis.entries.get(name) : change.entry;
  }

  set(key: Uint8Array, entry: Entry | undefined): void {
    this.changes.set(byteText(key), { key, entry });
  }
}
