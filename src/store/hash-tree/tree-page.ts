import { emptyLeaves, type LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import { readU48be, writeU48be } from '../../stdx/bytes.js';

/** A page of leaves as of one batch. */
export interface TreePage {
  /** The last batch included in the page. */
  readonly sequence: number;
  /** Undefined means that all leaves are empty. */
  readonly leaves: LeafHashes | undefined;
}

const HEADER = 6;
const BYTES = HEADER + 8 * PAGE_LEAVES;

/** Encodes a page as `sequence u48be`, then `hash u64be` for each leaf. */
export function encodePage({ sequence, leaves }: TreePage): Uint8Array {
  const bytes = new Uint8Array(BYTES);
  writeU48be(bytes, 0, sequence);
  if (leaves === undefined) return bytes;
  const view = new DataView(bytes.buffer);
  for (let i = 0; i < leaves.length; i++) view.setUint32(HEADER + 4 * i, leaves[i] ?? 0);
  return bytes;
}

/** Decodes a page. Returns undefined if the length is wrong. */
export function decodePage(bytes: Uint8Array): TreePage | undefined {
  if (bytes.length !== BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const leaves = emptyLeaves(PAGE_LEAVES);
  for (let i = 0; i < leaves.length; i++) leaves[i] = view.getUint32(HEADER + 4 * i);
  return { sequence: readU48be(bytes, 0), leaves };
}
