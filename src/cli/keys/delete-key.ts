import type { KvClient, WriteResult } from '../../client/client.js';
import type { DeleteOptions, ReadOptions } from '../../client/options.js';
import { KvError } from '../../core/errors.js';

/** Deletes a key. Reads a context only if the node asks for one, so other modes need one request. */
export async function deleteKey(
  client: KvClient,
  key: Uint8Array,
  options: DeleteOptions,
): Promise<WriteResult> {
  try {
    return await client.delete(key, options);
  } catch (error) {
    const needsContext = error instanceof KvError && error.code === 'KV_CONTEXT_INVALID';
    if (!needsContext || options.context !== undefined) throw error;
  }
  const read: ReadOptions = {
    namespace: options.namespace,
    level: options.level,
    signal: options.signal,
  };
  const { context } = await client.exists(key, read);
  return await client.delete(key, { ...options, context });
}
