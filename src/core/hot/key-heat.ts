import { HOT_LIMITS } from './hot-limits.js';

/** What one window counted for a key or hash tag. */
export interface HeatCounts {
  /** Operations from clients, including those that were refused. */
  reads: number;
  writes: number;
  /** Serial reads that another node has already counted. */
  forwardedReads: number;
  /** Operations that a limit refused. */
  limited: number;
  /** One for each operation, forwarded or not, and one more for each 16 KiB. */
  load: number;
  /** The part of the load that was forwarded. */
  forwardedLoad: number;
}

function noCounts(): HeatCounts {
  return {
    reads: 0,
    writes: 0,
    forwardedReads: 0,
    limited: 0,
    load: 0,
    forwardedLoad: 0,
  };
}

/**
 * The traffic of a frequent key or hash tag. A sketch returns the same object for as long as the
 * key stays frequent. Its rates are the higher of the running window's count and the last one's,
 * so they never exceed what one second really had.
 */
export class KeyHeat {
  readonly namespace: string;
  /** The key or the hash tag without its braces. Empty for the rare keys of a frequent tag. */
  readonly bytes: Uint8Array;
  /** The traffic of the key's hash tag, if it has one. */
  tag: KeyHeat | undefined;
  /** The counts of the running window. */
  counts = noCounts();
  /** The bytes of its operations that the coordinator is running. A tag counts those of its keys. */
  admittedBytes = 0;
  #last = noCounts();
  #rareKeys: KeyHeat | undefined;

  constructor(namespace: string, bytes: Uint8Array) {
    this.namespace = namespace;
    this.bytes = bytes;
  }

  get isHot(): boolean {
    return Math.max(this.counts.load, this.#last.load) >= HOT_LIMITS.hotPerSecond;
  }

  get readsPerSecond(): number {
    const { counts } = this;
    const last = this.#last;
    return Math.max(counts.reads + counts.forwardedReads, last.reads + last.forwardedReads);
  }

  /** For a hash tag: stands for those of its keys that are not frequent. It is never hot. */
  get rareKeys(): KeyHeat {
    this.#rareKeys ??= new KeyHeat(this.namespace, new Uint8Array(0));
    this.#rareKeys.tag = this;
    return this.#rareKeys;
  }

  addLoad(load: number, isForwarded: boolean): void {
    this.counts.load += load;
    if (isForwarded) this.counts.forwardedLoad += load;
  }

  /** Counts an operation that a limit refused, for the key and its hash tag. */
  countLimited(): void {
    this.counts.limited++;
    this.tag?.countLimited();
  }

  /** Starts the next window. */
  endWindow(): void {
    this.#last = this.counts;
    this.counts = noCounts();
  }
}
