import { KvError } from '../../core/errors.js';
import type { OwnersView } from '../../core/views/ring-views.js';

/** Asks for a key's owners. A caller who may not read the key gets them from the ring alone. */
export async function fetchOwners(
  fetch: (offline: boolean) => Promise<OwnersView>,
  offline = false,
): Promise<{ readonly view: OwnersView; readonly refusal?: KvError }> {
  try {
    return { view: await fetch(offline) };
  } catch (error) {
    if (offline || !(error instanceof KvError) || error.code !== 'KV_FORBIDDEN') throw error;
    return { view: await fetch(true), refusal: error };
  }
}
