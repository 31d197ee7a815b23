import type { BatchOperation } from '../../env/storage.js';
import { readU48be, writeU48be } from '../../stdx/bytes.js';
import { seal, unseal } from '../system-keys.js';
import { pageIdOfKey, pageKey, STATE_KEY, type PageId } from './tree-keys.js';

/** Describes which part of the hash tree is built and valid. */
export interface TreeState {
  /** Pages and deltas written before this batch belong to a discarded tree. */
  readonly since: number;
  /** The first unbuilt page, or Infinity when all are built. */
  readonly next: PageId;
}

const SINCE_BYTES = 6;
const KEY_BYTES = 10;

/**
 * Returns the operation that stores the state: `since u48be`, followed during a build by the key of
 * the next page.
 */
export function stateOperation({ since, next }: TreeState): BatchOperation {
  const body = new Uint8Array(SINCE_BYTES + (next === Infinity ? 0 : KEY_BYTES));
  writeU48be(body, 0, since);
  if (next !== Infinity) body.set(pageKey(next), SINCE_BYTES);
  return { type: 'put', key: STATE_KEY, value: seal(STATE_KEY, body) };
}

/** Decodes the stored state. Returns undefined if it is damaged. */
export function decodeState(value: Uint8Array): TreeState | undefined {
  const body = unseal(STATE_KEY, value);
  if (body === undefined || body.length < SINCE_BYTES) return undefined;
  const since = readU48be(body, 0);
  const next = body.subarray(SINCE_BYTES);
  return { since, next: next.length === KEY_BYTES ? pageIdOfKey(next) : Infinity };
}
