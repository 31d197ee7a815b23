import type { WriteResult } from '../../client/client.js';
import type { Operation } from './operation-error.js';

/** Returns the JSON fields that describe a write's id, if the user gave it. */
export function idFacts(
  id: Operation['id'],
  { repeated = false, idExpiresAtMs }: WriteResult,
): { readonly id?: string; readonly repeated?: boolean; readonly idExpiresAt?: string } {
  if (id?.isGiven !== true || idExpiresAtMs === undefined) return {};
  return { id: id.text, repeated, idExpiresAt: new Date(idExpiresAtMs).toISOString() };
}
