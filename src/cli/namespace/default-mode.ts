import type { KvClient } from '../../client/client.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_REDIS_NAMESPACE, redisDatabases } from '../../core/redis-databases.js';

/**
 * Returns the mode of a new namespace for which nobody has chosen one. Redis clients rely on atomic
 * commands, so a database of the default name, or of any running listener, is serial.
 */
export async function defaultModeOf(client: KvClient, name: string): Promise<NamespaceMode> {
  if (redisDatabases(DEFAULT_REDIS_NAMESPACE).includes(name)) return 'serial';
  const { nodes, routers } = await client.status();
  const isDatabase = [...nodes, ...(routers?.rows ?? [])].some(({ report }) => {
    const first = report?.redis?.namespace;
    return first !== undefined && redisDatabases(first).includes(name);
  });
  return isDatabase ? 'serial' : 'lww';
}
