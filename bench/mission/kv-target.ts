import type { KvClient } from '../../src/client/client.js';
import { startRealCluster, type RealCluster } from '../real-cluster.js';
import type { DataSet } from '../steady-load.js';
import type { Target } from './rounds.js';

const TIMEOUT = { timeoutMs: 10_000 };
/** The record cache holds at most this share of the data, so that most reads miss it. */
const CACHED_SHARE = 3 / 16;
const CACHE_MAX_BYTES = 96 * 1024 * 1024;

/** Starts nodes with a record cache far smaller than the data, unless KV_NODE_CACHE_SIZE is set. */
export function startNodes(count: number, dataBytes: number): Promise<RealCluster> {
  const cacheBytes = Math.min(CACHE_MAX_BYTES, Math.floor(CACHED_SHARE * dataBytes));
  process.env['KV_NODE_CACHE_SIZE'] ??= String(cacheBytes);
  return startRealCluster(count);
}

/** Sends quorum operations through each of the clients in turn. */
export function kvTarget(
  { pids }: RealCluster,
  clients: readonly KvClient[],
  data: DataSet,
): Target {
  const clientOf = (n: number): KvClient => clients[n % clients.length]!;
  return {
    pids,
    write: (n) => clientOf(n).put(data.key(n), data.value(n), TIMEOUT),
    read: async (n) => {
      if (!(await clientOf(n).get(data.key(n), TIMEOUT)).found) throw new Error('a key is missing');
    },
  };
}
