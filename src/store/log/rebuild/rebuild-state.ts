import { concatBytes, readU32be, utf8Decode, utf8Encode, writeU32be } from '../../../stdx/bytes.js';
import { seal, unseal } from '../../system-keys.js';
import type { Origin } from '../frame.js';
import { REBUILD_KEY } from '../own-keys.js';
import { SegmentTable } from '../segment-table.js';
import type { RunFile } from './sorted-runs.js';

/** How far a rebuild has come. Everything before this point is durable. */
export interface RebuildState {
  /** Names the end of the log and the keys to rebuild. Progress is valid only for the same plan. */
  readonly plan: string;
  readonly stage: 'read' | 'merge' | 'count' | 'done';
  /** The first frame that is neither in a run nor in the index. Undefined at the end of the log. */
  readonly next: Origin | undefined;
  readonly runs: readonly RunFile[];
  /** The last key that the merge or the count has finished, in hexadecimal. */
  readonly after: string;
  /** Whether the merge writes all keys of an empty index, so that it can count them too. */
  readonly isOnlyMerge: boolean;
}

export interface SavedRebuild {
  readonly state: RebuildState;
  readonly table: SegmentTable;
}

/** Encodes `length u32be | state as JSON | segment table`, sealed. */
export function encodeRebuild({ state, table }: SavedRebuild): Uint8Array {
  const text = utf8Encode(JSON.stringify(state));
  const length = new Uint8Array(4);
  writeU32be(length, 0, text.length);
  return seal(REBUILD_KEY, concatBytes(length, text, table.encode()));
}

/** Returns undefined if the value is missing, damaged or from another plan. */
export function decodeRebuild(
  sealed: Uint8Array | undefined,
  plan: string,
): SavedRebuild | undefined {
  const body = sealed && unseal(REBUILD_KEY, sealed);
  if (body === undefined) return undefined;
  const end = 4 + readU32be(body, 0);
  // The checksum shows that `encodeRebuild` wrote this text.
  const state = JSON.parse(utf8Decode(body.subarray(4, end))) as RebuildState;
  if (state.plan !== plan) return undefined;
  return { state, table: SegmentTable.decode(body.subarray(end)) };
}
