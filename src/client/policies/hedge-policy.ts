import { LIMITS } from '../../core/limits.js';
import { payloadBytes, type ClientRequest } from '../../core/operations.js';
import type { TokenMap } from '../cluster/token-map.js';

/** Whether a second copy would cost much, and the transfer may explain a late reply. */
export function isLarge(request: ClientRequest): boolean {
  const bytes = request.kind === 'put' ? request.value.length : payloadBytes(request);
  return bytes > LIMITS.hedgeBytesMax;
}

/**
 * Whether a request may run on two nodes at once, although one copy may apply long after the other
 * was acknowledged.
 *
 * - In `lww`, both copies have one version, so the late one loses to every later write. If their
 *   expiry times differ, the earlier one wins.
 * - In `serial`, the late copy finds the stored result of the first.
 * - In `siblings`, a delete removes only what its context saw. A put is not safe: a set remembers
 *   only its last 32 puts, and a later copy would come back as a new sibling. So a put also needs
 *   a namespace whose mode is known.
 */
export function mayHedge(request: ClientRequest, map: TokenMap | undefined): boolean {
  if (isLarge(request)) return false;
  if (request.kind !== 'put') return true;
  const mode = map?.modeOf(request.namespace);
  return request.context === undefined && (mode === 'lww' || mode === 'serial');
}
