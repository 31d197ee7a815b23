import { KvError } from '../../core/errors.js';

/**
 * Stops a removal once its signal is aborted. Removed records stay removed, and a later run handles
 * the rest.
 * @throws KvError KV_NOT_READY
 */
export function endWhenCutOff(signal: AbortSignal): void {
  if (signal.aborted) throw new KvError('KV_NOT_READY', 'record removal was interrupted');
}
