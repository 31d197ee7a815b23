import { DATA_KEY_HEADER } from '../version/data-key.js';
import { RECORD_OVERHEAD } from '../version/record-codec.js';

/** A node's reported data size. */
export interface HeldBytes {
  /** Share of the keys that the node replicates, 0..1. */
  readonly holds: number;
  /** Undefined if the node did not report. */
  readonly loadBytes: number | undefined;
}

/**
 * Estimates the size of one copy of all data, as stored bytes divided by replicated share.
 * Undefined if no node reported.
 */
export function bytesOfRing(nodes: Iterable<HeldBytes>): number | undefined {
  let bytes = 0;
  let copies = 0;
  for (const { holds, loadBytes } of nodes) {
    if (holds === 0 || loadBytes === undefined) continue;
    bytes += loadBytes;
    copies += holds;
  }
  return copies === 0 ? undefined : bytes / copies;
}

/** Adds the headers to the bytes of keys and values, which gives the unit of a node's load. */
export function storedBytes(live: { readonly keys: number; readonly bytes: number }): number {
  return live.bytes + live.keys * (DATA_KEY_HEADER + RECORD_OVERHEAD.plain);
}
