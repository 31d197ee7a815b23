import type { LivenessState } from './node-views.js';

const STATES: readonly LivenessState[] = ['up', 'suspect', 'down', 'down'];

/**
 * Packs a list of states into two bits each, lowest bits first. Trailing `up` states are left out,
 * so the view of a healthy cluster is empty.
 */
export function packLiveness(states: readonly LivenessState[]): Uint8Array {
  const length = states.findLastIndex((state) => state !== 'up') + 1;
  const packed = new Uint8Array(Math.ceil(length / 4));
  for (let at = 0; at < length; at++)
    packed[at >> 2]! |= STATES.indexOf(states[at]!) << ((at & 3) * 2);
  return packed;
}

/** Returns the state at a position of a packed list. */
export function livenessAt(packed: Uint8Array, at: number): LivenessState {
  return STATES[((packed[at >> 2] ?? 0) >> ((at & 3) * 2)) & 3]!;
}
